package forms_test

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	untyped "github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/rig"
)

// cache is the informer or controller of a user. It returns objects as the text
// of describe.
type cache struct {
	get      func(hark.Key) (string, error)
	list     func(query) ([]string, error)
	isSynced func() bool
	status   func() untyped.Status
}

// query selects objects for a list. The zero value selects all.
type query struct {
	namespace string
	labels    labels.Set
	// value is looked up in an index. It excludes the other fields.
	value string
	// owner is only for controllers.
	owner metav1.Object
}

// goType hides the type parameter of informers and controllers from the tests.
type goType interface {
	// start runs the user of a world until the test ends.
	start(*world) cache
}

type typed[T any] struct {
	gvk schema.GroupVersionKind // if T does not tell it
}

func (v *view[K]) GetNamespace() string              { return v.Metadata.Namespace }
func (v *view[K]) GetName() string                   { return v.Metadata.Name }
func (v *view[K]) GetAnnotations() map[string]string { return v.Metadata.Annotations }

// object is what all forms have.
type object interface {
	GetNamespace() string
	GetName() string
	GetAnnotations() map[string]string
}

func keyOf(o any) hark.Key {
	return hark.Key{Namespace: o.(object).GetNamespace(), Name: o.(object).GetName()}
}

// valueOf returns the value of an object. It is an annotation because every
// form has annotations, while the watch of a kind that is read on demand drops
// them.
func valueOf(o any) string { return o.(object).GetAnnotations()["value"] }

// describe returns "namespace/name=value", or "" for nil.
func describe[T any](o *T) string {
	if o == nil {
		return ""
	}
	return keyOf(o).String() + "=" + valueOf(o)
}

func describeAll[T any](objects []*T) (all []string) {
	for _, o := range objects {
		all = append(all, describe(o))
	}
	return all
}

func indexByValue[T any](o *T) []string { return []string{valueOf(o)} }

func (k typed[T]) start(w *world) cache {
	switch w.user {
	case handler:
		return k.startInformer(w)
	case reconciler:
		return k.startReconciler(w)
	default:
		return k.startReader(w)
	}
}

func (k typed[T]) startInformer(w *world) cache {
	factory := informer.NewFactory(w.client, informer.Options{
		Logger:     rig.Quiet,
		Namespaces: w.namespaces,
	})
	i, err := informer.Select[T](w.t.Context(), factory, k.gvk,
		informer.SelectOptions{AllowStale: w.allowStale})
	rig.Must(w.t, err)
	index, err := i.AddIndex("value", indexByValue[T])
	rig.Must(w.t, err)
	_, err = i.AddHandler(newHandler[T](w))
	rig.Must(w.t, err)

	w.run(factory.Run)
	synced := make(chan struct{})
	go func() {
		if factory.WaitSync(w.t.Context()) == nil {
			close(synced)
		}
	}()

	return cache{
		get: func(key hark.Key) (string, error) {
			o, err := i.Get(w.t.Context(), key)
			return describe(o), err
		},
		list: func(q query) ([]string, error) {
			if q.value != "" {
				objects, err := index.List(w.t.Context(), q.value)
				return describeAll(objects), err
			}
			objects, err := i.List(w.t.Context(), q.namespace, q.labels.AsSelector())
			return describeAll(objects), err
		},
		isSynced: func() bool { return chans.IsClosed(synced) },
		status:   opaque.Unwrap(i).Informer.Status,
	}
}

// newHandler returns a handler that records its calls. It checks that the old
// object of each event is the new object of the previous one.
func newHandler[T any](w *world) informer.Handler[T] {
	known := map[hark.Key]string{}
	change := func(key hark.Key, old, new *T) {
		if known[key] != describe(old) {
			w.t.Errorf("the handler has %q, and gets a change from %q to %q",
				known[key], describe(old), describe(new))
		}
		known[key] = describe(new)
	}

	return informer.Handler[T]{
		OnAdd: func(o *T) {
			change(keyOf(o), nil, o)
			w.record(describe(o))
		},
		OnUpdate: func(old, new *T) {
			change(keyOf(new), old, new)
			w.record(describe(new))
		},
		OnDelete: func(o *T) {
			change(keyOf(o), o, nil)
			w.record(keyOf(o).String() + " gone")
		},
		OnLeave: func(o *T) {
			change(keyOf(o), o, nil)
			w.record(keyOf(o).String() + " left")
		},
	}
}

func (w *world) newManager() *hark.Manager {
	return hark.NewManager(w.client, hark.ManagerOptions{
		Namespaces: w.namespaces,
		Replicas:   w.elector,
		Logger:     rig.Quiet,
		Cache:      hark.CacheOptions{AllowStale: w.allowStale},
	})
}

// controllerOptions returns what both controllers have in common. With one try,
// any failure parks its key.
func controllerOptions[P, T any](w *world) hark.Options[P] {
	o := hark.Options[P]{Queue: hark.QueueOptions{MaxTries: 1}}
	if !w.form.onDemand {
		o.Indexes = []hark.Index{hark.IndexField("value", indexByValue[T])}
	}
	return o
}

func (k typed[T]) startReconciler(w *world) cache {
	o := controllerOptions[T, T](w)
	o.GVK = k.gvk
	o.Reconcile = func(_ context.Context, _ *hark.Cache, key hark.Key, object *T) (hark.Result, error) {
		w.recordState(key, describe(object))
		return hark.Result{}, nil
	}

	if w.finalizer != "" {
		o.Finalizer.Name = w.finalizer
		o.Finalizer.Cleanup = func(
			_ context.Context, _ *hark.Cache, key hark.Key, _ *T,
		) (hark.Result, error) {
			w.record(key.String() + " cleaned up")
			return hark.Result{}, nil
		}
	}
	return startController[T](w, hark.New(w.newManager(), o))
}

func (k typed[T]) startReader(w *world) cache {
	reads := hark.Reads[T]().OfKind(k.gvk)
	if w.form.onDemand {
		reads = reads.OnDemand()
	}

	o := controllerOptions[corev1.ConfigMap, T](w)
	o.Watches = []hark.Watch{reads}
	o.Reconcile = func(
		ctx context.Context, c *hark.Cache, key hark.Key, m *corev1.ConfigMap,
	) (hark.Result, error) {
		if m == nil {
			return hark.Result{}, errors.New("no test deletes a ConfigMap")
		}

		if w.readerLists != nil {
			objects, err := hark.List[T](ctx, c, listOptions(w.readerLists(m))...)
			if err == nil {
				w.record(key.String() + " lists [" + join(describeAll(objects)) + "]")
			}
			return hark.Result{}, err
		}

		if w.resource == "nodes" {
			key.Namespace = ""
		}
		object, err := hark.Get[T](ctx, c, key)
		if err != nil && !apierrors.IsNotFound(err) {
			return hark.Result{}, err
		}
		w.recordState(key, describe(object))
		return hark.Result{}, nil
	}
	return startController[T](w, hark.New(w.newManager(), o))
}

// startController runs a controller of P, and returns its cache of T. No
// reconcile may fail.
func startController[T, P any](w *world, c *hark.Controller[P]) cache {
	w.run(c.Run)
	w.t.Cleanup(func() {
		if n := opaque.Unwrap(c).Status().Counts.Failures; n > 0 {
			w.t.Errorf("%d reconciles have failed: %+v", n, c.Parked())
		}
	})

	return cache{
		get: func(key hark.Key) (string, error) {
			o, err := hark.Get[T](w.t.Context(), c.Cache(), key)
			return describe(o), err
		},
		list: func(q query) ([]string, error) {
			objects, err := hark.List[T](w.t.Context(), c.Cache(), listOptions(q)...)

			// A divided cache says that a list of all namespaces has only a part.
			if w.scope.choice == byShard && q.namespace == "" && q.owner == nil && w.resource != "nodes" {
				if err == nil {
					w.t.Errorf("List(%+v) of a divided cache returns no error", q)
				} else if errors.Is(err, hark.ErrOutsideSelection) {
					err = nil
				}
			}
			return describeAll(objects), err
		},
		isSynced: func() bool { return chans.IsClosed(c.Synced()) },
		status:   func() untyped.Status { return w.informerStatus(opaque.Unwrap(c).Status()) },
	}
}

// informerStatus returns the status of the objects' informer, from that of a
// controller.
func (w *world) informerStatus(s telemetry.Status) untyped.Status {
	for _, i := range s.Informers {
		if i.Kind.GVR.Resource == w.resource {
			return i.Status
		}
	}
	w.t.Fatalf("the status has no informer of %s", w.resource)
	return untyped.Status{}
}

func listOptions(q query) []hark.ListOption {
	options := []hark.ListOption{hark.InNamespace(q.namespace), hark.MatchingLabels(q.labels)}
	if q.value != "" {
		options = append(options, hark.MatchingField("value", q.value))
	}
	if q.owner != nil {
		options = append(options, hark.ControlledBy(q.owner))
	}
	return options
}
