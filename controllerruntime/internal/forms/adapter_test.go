package forms_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	ctrlcache "sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	ctrlhandler "sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

func TestMain(m *testing.M) {
	utilruntime.ErrorHandlers = nil // one of them mixes real and virtual time
	ctrl.SetLogger(logr.Discard())
	m.Run()
}

// adapted is a kind in a manager of harkctrl. Its users are written as for controller-runtime.
type adapted struct {
	kind   string
	object client.Object
	list   client.ObjectList
}

var (
	adaptedSecrets = adapted{"Secret", &corev1.Secret{}, &corev1.SecretList{}}
	adaptedNodes   = adapted{"Node", &corev1.Node{}, &corev1.NodeList{}}
)

func (k adapted) unstructured() adapted {
	return adapted{k.kind, &unstructured.Unstructured{}, &unstructured.UnstructuredList{}}
}

func (k adapted) metadata() adapted {
	return adapted{k.kind, &metav1.PartialObjectMetadata{}, &metav1.PartialObjectMetadataList{}}
}

func (k adapted) newObject() client.Object { return copyOfKind(k.object, k.kind) }

func copyOfKind[T runtime.Object](example T, kind string) T {
	o := example.DeepCopyObject()
	o.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind))
	return o.(T)
}

// skipOnAdapter ends a test that cannot apply to the adapter. go test -v shows the reason.
func (w *world) skipOnAdapter(reason string) {
	w.t.Helper()
	if w.form.isAdapter() {
		w.t.Skip(reason)
	}
}

// adapterUser is a manager with the controller of a user. It is also the manager's observer.
type adapterUser struct {
	adapted
	*world
	manager    ctrl.Manager
	controller observe.Controller
	wasSynced  bool
}

const userName = "user"

// Attach implements observe.Observer.
func (u *adapterUser) Attach(c observe.Controller) observe.Hooks {
	if c.Status().Name == userName {
		u.controller = c
	}
	return observe.Hooks{}
}

func (k adapted) start(w *world) cache {
	u := &adapterUser{adapted: k, world: w}
	u.createManager()
	b := harkctrl.NewControllerManagedBy(u.manager).Named(userName)
	read := u.readDirectly
	switch w.user {
	case handler:
		u.addHandler()
		idle := func(context.Context, ctrl.Request) (ctrl.Result, error) { return ctrl.Result{}, nil }
		rig.Must(w.t, b.For(k.newObject()).Complete(reconcile.Func(idle))) // only a controller shows the status of an informer
	case reconciler:
		rig.Must(w.t, b.For(k.newObject()).Complete(reconcile.Func(u.recordObject)))
		read = u.addReadingController()
	case reader:
		if w.form.onDemand {
			b.ReadsOnDemand(k.newObject())
		} else {
			b.Reads(k.newObject())
		}
		rig.Must(w.t, b.For(&corev1.ConfigMap{}).Complete(reconcile.Func(u.reconcileConfigMap)))
		read = u.addReadingController()
	}
	w.run(u.manager.Start)
	w.t.Cleanup(func() {
		if n := u.controller.Status().Counts.Failures; n > 0 {
			w.t.Errorf("%d reconciles have failed: %+v", n, u.controller.Keys())
		}
	})
	return cache{
		get: func(key hark.Key) (state string, err error) {
			read(func(ctx context.Context) { state, err = u.getObject(ctx, key) })
			return state, asHarkError(err)
		},
		list: func(q query) (states []string, err error) {
			read(func(ctx context.Context) { states, err = u.listObjects(ctx, q) })
			return states, asHarkError(err)
		},
		isSynced: u.hasSynced,
		status:   func() watch.InformerStatus { return w.informerStatus(u.controller.Status()) },
	}
}

func (u *adapterUser) createManager() {
	var o ctrl.Options
	o.Metrics.BindAddress = "0"
	o.Controller.SkipNameValidation = new(true)
	o.Client.Cache = &client.CacheOptions{Unstructured: true}
	if u.names != nil {
		o.Cache.DefaultNamespaces = map[string]ctrlcache.Config{}
		for _, name := range u.names {
			o.Cache.DefaultNamespaces[name] = ctrlcache.Config{}
		}
	}
	var err error
	u.manager, err = harkctrl.NewManager(u.config, o, u)
	rig.Must(u.t, err)
	u.writeConfig = rest.CopyConfig(u.manager.GetConfig())
	if _, isUnstructured := u.object.(runtime.Unstructured); isUnstructured {
		// The manager's client writes these objects in JSON too. After a write in protobuf they wait for the watch: see docs/reads.md.
		u.writeConfig.ContentType = runtime.ContentTypeJSON
	}
	if !u.form.onDemand {
		index := func(o client.Object) []string { return []string{valueOf(o)} }
		rig.Must(u.t, u.manager.GetFieldIndexer().IndexField(u.t.Context(), u.newObject(), "value", index))
	}
}

// hasSynced remembers the answer, because Status allocates for each namespace, and a test counts the allocations of a read.
func (u *adapterUser) hasSynced() bool {
	u.wasSynced = u.wasSynced || u.controller.Status().Synced
	return u.wasSynced
}

func (u *adapterUser) addHandler() {
	i, err := u.manager.GetCache().GetInformer(u.t.Context(), u.newObject())
	rig.Must(u.t, err)
	h := newHandler[metav1.PartialObjectMetadata](u.world)
	metadata := func(o any) *metav1.PartialObjectMetadata {
		if deleted, isTombstone := o.(toolscache.DeletedFinalStateUnknown); isTombstone {
			o = deleted.Obj
		}
		return apimeta.AsPartialObjectMetadata(o.(metav1.Object))
	}
	_, err = i.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { h.OnAdd(metadata(o)) },
		UpdateFunc: func(old, new any) { h.OnUpdate(metadata(old), metadata(new)) },
		DeleteFunc: func(o any) { h.OnDelete(metadata(o)) },
	})
	rig.Must(u.t, err)
}

// recordObject is the Reconcile of the user reconciler.
func (u *adapterUser) recordObject(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
	key := hark.Key{Namespace: r.Namespace, Name: r.Name}
	state, err := u.getObject(ctx, key)
	if client.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, err
	}
	u.recordState(key, state)
	return ctrl.Result{}, nil
}

// reconcileConfigMap is the Reconcile of the user reader.
func (u *adapterUser) reconcileConfigMap(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
	var m corev1.ConfigMap
	if err := u.manager.GetClient().Get(ctx, r.NamespacedName, &m); err != nil {
		return ctrl.Result{}, err // no test deletes a ConfigMap
	}
	if u.readerLists != nil {
		states, err := u.listObjects(ctx, u.readerLists(&m))
		if err == nil {
			u.record(r.String() + " lists [" + join(states) + "]")
		}
		return ctrl.Result{}, err
	}
	if u.resource == "nodes" {
		r.Namespace = ""
	}
	return u.recordObject(ctx, r)
}

// readDirectly reads as a webhook does. Such a read waits for the first list, so it needs a timeout.
func (u *adapterUser) readDirectly(read func(context.Context)) {
	ctx, cancel := context.WithTimeout(u.t.Context(), time.Second)
	defer cancel()
	read(ctx)
}

// addReadingController returns a function that reads within a reconcile, because only such a read fails while the cache is
// stale. Until the user is synced, the manager may run no controller, so it reads directly.
func (u *adapterUser) addReadingController() func(read func(context.Context)) {
	events := make(chan event.GenericEvent)
	reads := make(chan func(context.Context), 1)
	done := make(chan struct{})
	b := harkctrl.NewControllerManagedBy(u.manager).Named("reads")
	b.WatchesRawSource(source.Channel(events, &ctrlhandler.EnqueueRequestForObject{}))
	rig.Must(u.t, b.Complete(reconcile.Func(func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
		select {
		case read := <-reads:
			read(ctx)
			done <- struct{}{}
		default: // the controller repeats a reconcile whose read was refused
		}
		return ctrl.Result{}, nil
	})))
	count := 0
	return func(read func(context.Context)) {
		if !u.hasSynced() {
			u.readDirectly(read)
			return
		}
		count++ // an earlier request may wait for the cache
		reads <- read
		events <- event.GenericEvent{Object: secret(shop, fmt.Sprint("read-", count), "")}
		<-done
	}
}

func (u *adapterUser) getObject(ctx context.Context, key hark.Key) (string, error) {
	o := u.newObject()
	if err := u.manager.GetClient().Get(ctx, client.ObjectKey{Namespace: key.Namespace, Name: key.Name}, o); err != nil {
		return "", err
	}
	return describeObject(o), nil
}

func (u *adapterUser) listObjects(ctx context.Context, q query) (states []string, err error) {
	options := []client.ListOption{client.InNamespace(q.namespace), client.MatchingLabels(q.labels)}
	if q.value != "" {
		options = append(options, client.MatchingFields{"value": q.value})
	}
	list := copyOfKind(u.adapted.list, u.kind+"List")
	if err := u.manager.GetClient().List(ctx, list, options...); err != nil {
		return nil, err
	}
	err = apimeta.EachListItem(list, func(o runtime.Object) error {
		states = append(states, describeObject(o))
		return nil
	})
	return states, err
}

// asHarkError adds Hark's error to those that the adapter returns in the words of the stock cache.
func asHarkError(err error) error {
	switch {
	case apierrors.IsTimeout(err):
		return errors.Join(err, hark.ErrNotSynced)
	case err != nil && strings.Contains(err.Error(), "unknown namespace for the cache"):
		return errors.Join(err, hark.ErrOutsideSelection)
	}
	return err
}
