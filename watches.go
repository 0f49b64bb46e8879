package hark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Watch is another kind that a controller watches. Reconcile reads its objects
// with List and Get. Make a Watch with Owns, Reads or Watches, and refine it
// with its methods, each of which returns a changed copy.
//
// Several Watches of one type may select different objects: the cache has them all.
type Watch struct {
	goType        reflect.Type
	gvk           schema.GroupVersionKind // empty if the client's scheme has it
	namespaces    []string
	labelSelector string
	fieldSelector string

	keys    mapFunc    // may be nil
	filter  filterFunc // may be nil
	owns    bool
	reads   bool
	primary bool // it stands for the controller's own objects

	anyOwner          bool
	onDemand          bool
	optional          bool
	dropManagedFields bool
	allowStale        bool
}

// InNamespaces returns a Watch of the given namespaces, in place of
// ManagerOptions.Namespaces. metav1.NamespaceAll means all. Each replica caches
// all their objects, even with replicas.Options.DivideCache.
func (w Watch) InNamespaces(names ...string) Watch {
	w.namespaces = slices.Clone(names)
	return w
}

// WithLabelSelector returns a Watch of the objects that match a selector in the
// API's text form, such as "app=web". Get reports other objects as not found.
func (w Watch) WithLabelSelector(selector string) Watch {
	w.labelSelector = selector
	return w
}

// WithFieldSelector is like WithLabelSelector for a field selector, such as
// "spec.nodeName=node-1".
func (w Watch) WithFieldSelector(selector string) Watch {
	w.fieldSelector = selector
	return w
}

// OfKind returns a Watch of a kind. It is needed for types that the client's
// scheme does not have, such as unstructured.Unstructured. One type may be
// watched with several kinds: see Cache.OfKind.
func (w Watch) OfKind(gvk schema.GroupVersionKind) Watch {
	w.gvk = gvk
	return w
}

// AnyOwner returns a Watch for Owns that reconciles every owner of the
// controller's kind, and not only the controlling one. It is
// controller-runtime's builder.MatchEveryOwner. New panics if the Watch is not
// made by Owns, is OnDemand, or is of a kube.View, because the last two follow
// only the controlling owner.
func (w Watch) AnyOwner() Watch {
	w.anyOwner = true
	w.keys = keysOfAllOwners
	return w
}

// checkAnyOwner panics if a Watch with AnyOwner cannot work.
func (k *cachedKind) checkAnyOwner() {
	for _, w := range k.watches {
		switch {
		case !w.anyOwner:
		case !w.owns:
			panic(fmt.Sprintf("hark: the Watch of %s has AnyOwner, but is not made by Owns",
				k.goType))
		case k.onDemand, view.KindType(k.goType) != nil:
			panic(fmt.Sprintf("hark: AnyOwner needs all owners of %s, but views and OnDemand follow only the controlling one: "+
				"use Owns[metav1.PartialObjectMetadata] for AnyOwner, and Reads for the content",
				k.goType))
		}
	}
}

// Optional returns a Watch for a kind whose CRD may not be installed, such as a
// PodMonitor. The controller starts without it, and Get and List return
// ErrKindMissing. If RBAC forbids the kind, they return ErrNotSynced with the
// reason. All objects are reconciled again when the CRD is installed or removed.
// See https://github.com/gocampus/hark/blob/main/docs/guide/namespaces.md.
func (w Watch) Optional() Watch {
	w.optional = true
	return w
}

// mapFunc returns the keys to reconcile for an object.
type mapFunc func(*Cache, kube.Kind, *wire.Object) ([]Key, error)

// filterFunc reports whether an event leads to reconciles.
type filterFunc func(*decoded.Cache, *kube.Kind, informer.Event) bool

// combineFilters returns a filter that passes an update if all functions do, or
// nil if there are none. Objects that cannot be decoded pass.
func combineFilters[T any](filters ...func(old, new *T) bool) filterFunc {
	if len(filters) == 0 {
		return nil
	}
	return func(decodes *decoded.Cache, kind *kube.Kind, e informer.Event) bool {
		if !mayBeFiltered(e) {
			return true
		}

		passes := true
		_ = decoded.Borrow(decodes, *kind, e.Old, func(before *T) error {
			return decoded.Borrow(decodes, *kind, e.New, func(after *T) error {
				passes = !slices.ContainsFunc(filters, func(f func(old, new *T) bool) bool {
					return !f(before, after)
				})
				return nil
			})
		})
		return passes
	}
}

// mayBeFiltered reports whether an event is an update, and neither a resync nor
// the start of a deletion.
func mayBeFiltered(e informer.Event) bool {
	isUpdate := e.Type == watch.EventModified && e.Cause != watch.CauseResync
	return isUpdate && e.New.Deleting() == e.Old.Deleting()
}

// keepsView reports whether an event is an update that the readers of a view
// cannot see.
func keepsView(e informer.Event) bool { return mayBeFiltered(e) && factory.KeepsView(e) }

// isDispensable reports whether the controller may start while the kind cannot
// be listed.
func (w *Watch) isDispensable() bool { return w.reads || w.optional }

// sourceOptions returns the options of its informer, without the namespaces.
func (w *Watch) sourceOptions() listwatch.Options {
	o := listwatch.Options{
		LabelSelector:     w.labelSelector,
		FieldSelector:     w.fieldSelector,
		DropManagedFields: w.dropManagedFields,
		Optional:          w.optional,
		AllowStale:        w.allowStale,
	}
	o.IdentityOnly = w.onDemand
	return listwatch.OptionsFor(o, w.goType)
}

// connectKind gives a kind its informers, and adds their sources to the core.
func (r *untypedController) connectKind(k *cachedKind) error {
	// own has the informer of each Watch. Watches that select the same objects
	// share one.
	own := make([]*factory.Shared, len(k.watches))
	for i, w := range k.watches {
		own[i] = r.cache.acquire(r.factory, k.kind, w.sourceOptions(), r.ruleFor(w))
		if slices.Contains(k.informers, own[i]) {
			continue
		}
		k.informers = append(k.informers, own[i])
		if err := r.cache.addIndexes(k, own[i]); err != nil {
			return err
		}
	}

	objects := &cached.Kind{Kind: &k.kind, Informers: k.informers, OnDemand: k.onDemand}
	k.objects = objects

	// Each Watch listens to every informer of the kind, because selections may
	// overlap.
	for i, w := range k.watches {
		for _, shared := range k.informers {
			source := &controller.Source{
				Informer:  shared.Informer,
				Selection: shared.Source,
				Form:      &k.kind,
			}
			source.Expect = shared.ExpectEvent
			source.IsDispensable = shared != own[i] || w.isDispensable()
			switch isOwn := shared == own[i]; {
			case isOwn && w.primary:
				source.Primary = true
				source.Map = r.mapPrimary(w)
				source.Resync = r.resync
			case isOwn:
				source.Map = r.mapRelated(k, w, nil)
			default:
				// Reconcile may read the objects of the Watch from this informer
				// too.
				source.Map = r.mapRelated(k, w, own[i])
			}

			r.core.AddSource(source)
			if source.Primary && r.finalizer != nil {
				if err := r.connectFinalizer(k.kind, shared); err != nil {
					return err
				}
			}
		}
	}

	if k.isTracked() {
		objects.Reads = r.connectReads(k, own)
	}
	return nil
}

// connectFinalizer gives the finalizer the controller's own selection, and a way
// to acquire a second informer for the objects outside of it.
func (r *untypedController) connectFinalizer(kind kube.Kind, primary *factory.Shared) error {
	acquire := func(o listwatch.Options) (*listwatch.Source, *informer.Informer) {
		shared := r.cache.acquire(r.factory, kind, o, primary.Rule())
		return shared.Source, shared.Informer
	}
	return r.finalizer.AddSource(primary.Source, acquire)
}

// acquire returns a running informer, which the controller uses until disconnect.
func (c *Cache) acquire(
	f *factory.Factory, kind kube.Kind, o listwatch.Options, rule factory.Rule,
) *factory.Shared {
	i := f.Acquire(kind, o, rule)
	c.undo = append(c.undo, i.Release)
	i.Start()
	return i
}

// disconnect makes reads fail, and undoes all that connectKind has done to the
// factory.
func (c *Cache) disconnect() {
	close(c.stopped)
	for _, undo := range slices.Backward(c.undo) {
		undo()
	}
}

// passesFilter asks the filter of a Watch. An event passes a filter that panics.
func (r *untypedController) passesFilter(w Watch, kind *kube.Kind, e informer.Event) bool {
	if w.filter == nil {
		return true
	}

	passes := true
	err := controller.Protect(kind, e.Key, func() error {
		passes = w.filter(r.cache.decodes, kind, e)
		return nil
	})
	if err != nil {
		r.log().Warn("filter failed", "error", err,
			"hint", "the update counts as accepted; fix the filter")
	}
	return passes
}

// mapPrimary returns the mapping of the controller's own objects to their keys.
func (r *untypedController) mapPrimary(w Watch) controller.MapFunc {
	resource := r.cache.kinds[0].kind.String()
	return func(kind *kube.Kind, e informer.Event) ([]controller.Key, error) {
		passes := !keepsView(e) && r.passesFilter(w, kind, e)
		if !passes && r.finalizer != nil {
			// A filter must not hide an event that the finalizer has to act on.
			passes = r.finalizer.Needs(e)
		}
		if !passes {
			return nil, nil
		}
		return []controller.Key{{Resource: resource, Key: e.Key}}, nil
	}
}

// mapRelated returns the mapping of a Watch, or nil if it has none. If only is
// not nil, the mapping ignores the objects which that informer does not select.
func (r *untypedController) mapRelated(
	k *cachedKind, w Watch, only *factory.Shared,
) controller.MapFunc {
	if w.keys == nil {
		return nil
	}

	cache := r.cache.forHandlers()
	return func(kind *kube.Kind, e informer.Event) ([]controller.Key, error) {
		if keepsItsKeys(w, e, only) || !r.passesFilter(w, kind, e) {
			return nil, nil
		}

		// Map both versions. If a child moves to another owner, for example,
		// both owners need a reconcile.
		var keys []controller.Key
		var failure error
		for _, state := range []*wire.Object{e.Old, e.New} {
			if state == nil || !isSelected(state, only) {
				continue
			}
			names, err := w.keys(cache, k.kind, state)
			failure = cmp.Or(failure, err)
			for _, name := range names {
				keys = append(keys, r.cache.queueKey(name))
			}
		}

		slices.SortFunc(keys, resourcekey.Compare)
		return slices.Compact(keys), failure
	}
}

// keepsItsKeys reports whether an update changes neither a view, nor the keys
// that the Watch maps its object to.
func keepsItsKeys(w Watch, e informer.Event, only *factory.Shared) bool {
	if !keepsView(e) || isSelected(e.Old, only) != isSelected(e.New, only) {
		return false
	}
	return !w.owns || e.Old.Owner().UID == e.New.Owner().UID
}

// isSelected reports whether an informer may select an object. Nil selects all.
func isSelected(object *wire.Object, i *factory.Shared) bool {
	if i == nil {
		return true
	}
	selected, _ := i.Source.Selects(object)
	return selected && i.Informer.InScope(object.Key().Namespace)
}

// watchOf returns a Watch of the type and kind of an example.
func watchOf(example runtime.Object) Watch {
	t := reflect.TypeOf(example)
	if t == nil || t.Kind() != reflect.Pointer {
		panic(fmt.Sprintf("hark: a pointer to an object is needed, such as &corev1.Pod{}, not %T",
			example))
	}
	return Watch{goType: t.Elem(), gvk: kindNamedBy(example)}
}

// Owns watches a kind of children, like Owns in controller-runtime. When a child
// changes, its controlling owner is reconciled, unless the owner does not match
// the selectors in Options. An update does so only if all filters return true:
// see Options.Filter. See also Watch.AnyOwner.
func Owns[T any](filters ...func(old, new *T) bool) Watch {
	return Watch{
		goType: reflect.TypeFor[T](),
		owns:   true,
		keys:   keyOfController,
		filter: combineFilters(filters...),
	}
}

// OwnsObject is like Owns for a type that is known only at run time: that of an
// example, such as &batchv1.Job{}. An Unstructured or PartialObjectMetadata
// names its kind by apiVersion and kind. It panics unless the example is a
// pointer.
func OwnsObject(example runtime.Object) Watch {
	w := watchOf(example)
	w.owns = true
	w.keys = keyOfController
	return w
}

// Watches watches a kind with a mapping function, like
// EnqueueRequestsFromMapFunc in controller-runtime. When an object changes, keys
// is called for its old and its new version, and returns the objects to
// reconcile. The kind may be the controller's own. An update is mapped only if
// all filters return true: see Options.Filter.
//
// keys must be safe for concurrent use, and must neither modify nor keep the
// object. Its context ends with that of Run. If it fails or panics, or the
// object cannot be decoded, the controller logs that and reconciles all objects.
// If that happens again, it pauses between these rounds: for 5 s at first, and
// for 2 minutes at most.
//
// Watches panics if keys is nil. To watch a kind without a mapping function, use
// Reads.
func Watches[T any](
	keys func(ctx context.Context, c *Cache, object *T) ([]Key, error),
	filters ...func(old, new *T) bool,
) Watch {
	if keys == nil {
		panic(fmt.Sprintf("hark: Watches needs a mapping: use hark.Reads[%s]() for a kind that Reconcile reads",
			nameInSource(reflect.TypeFor[T]())))
	}

	w := Watch{goType: reflect.TypeFor[T](), filter: combineFilters(filters...)}
	w.keys = func(c *Cache, kind kube.Kind, raw *wire.Object) ([]Key, error) {
		var mapped []Key
		err := decoded.Borrow(c.decodes, kind, raw, func(object *T) (err error) {
			mapped, err = keys(c.running, c, object)
			return err
		})
		return mapped, err
	}
	return w
}

// keyOfController is the mapping of Owns.
func keyOfController(c *Cache, _ kube.Kind, raw *wire.Object) ([]Key, error) {
	owner := raw.Owner()
	return c.appendOwner(nil, raw, metav1.OwnerReference{
		APIVersion: owner.APIVersion,
		Kind:       owner.Kind,
		Name:       owner.Name,
	}), nil
}

// keysOfAllOwners is the mapping of Watch.AnyOwner.
func keysOfAllOwners(c *Cache, _ kube.Kind, raw *wire.Object) (keys []Key, err error) {
	metadata, err := codec.As[metav1.PartialObjectMetadata](raw)
	if err != nil {
		return nil, err
	}

	for _, owner := range metadata.OwnerReferences {
		keys = c.appendOwner(keys, raw, owner)
	}
	return keys, nil
}

// appendOwner appends the key of an owner, if that has the controller's kind.
func (c *Cache) appendOwner(keys []Key, owned *wire.Object, owner metav1.OwnerReference) []Key {
	main := c.kinds[0]
	group, _, grouped := strings.Cut(owner.APIVersion, "/")
	if !grouped {
		group = "" // the core group: "v1"
	}
	if owner.Kind != main.kind.GVK.Kind || group != main.kind.GVK.Group {
		return keys
	}

	k := Key{Name: owner.Name}
	if main.kind.Namespaced {
		k.Namespace = owned.Key().Namespace
	}

	// An owner outside of the selection may well exist. Reconcile would get nil
	// for it, and take it for deleted.
	_, err := cached.Newest(c.running, main.informers, informer.Read{Key: k, AsIs: true})
	if errors.Is(err, ErrOutsideSelection) {
		return keys
	}
	return append(keys, k)
}

// GenerationChanged is a filter for Options, Owns, Reads and Watches. It ignores
// updates of the status and the metadata, which do not change
// metadata.generation. It does not ignore updates of objects without a
// generation, such as ConfigMaps. It panics unless *T is a metav1.Object, or T
// is a kube.View with the field metadata.generation.
func GenerationChanged[T any](old, new *T) bool {
	generation := generationOf(new)
	return generation == 0 || generation != generationOf(old)
}

// generationOf returns metadata.generation of an object or a view.
func generationOf(pointer any) int64 {
	if object, isObject := pointer.(metav1.Object); isObject {
		return object.GetGeneration()
	}
	generation, exists := view.Generation(pointer)
	if !exists {
		panic(fmt.Sprintf("hark: GenerationChanged needs the field metadata.generation, which %T lacks",
			pointer))
	}
	return generation
}
