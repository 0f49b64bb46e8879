package manager

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/apiserver"
	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// This file implements the reads of a Cache that has neither a controller nor
// informers: see hark.NewCache. The files static_*.go let it reconcile and write.

// staticSource provides the kinds of such a Cache. It is an interface so that a
// program links the API server only if it calls NewStaticCache.
type staticSource interface {
	// kindOf returns the kind that c reads with the Go type t.
	kindOf(c *Cache, t reflect.Type) (*watchedKind, error)

	// writableKindOf is like kindOf, but the kind can be written. content is the
	// configuration or the object of the write, or nil for a deletion.
	writableKindOf(c *Cache, t reflect.Type, content any) (*watchedKind, error)

	// reconciledOwner returns the object with a UID if it has been reconciled, or else nil.
	reconciledOwner(uid string) *detachedOwner
}

// NewStaticCache returns a Cache that holds copies of the given objects. It fails
// if an object cannot be encoded, or is given twice.
func NewStaticCache(objects []runtime.Object, indexes []Index) (*Cache, error) {
	given := &staticObjects{
		indexes:    indexes,
		served:     map[schema.GroupVersionKind]*servedKind{},
		reconciled: map[string]*detachedOwner{},
	}
	type identity struct {
		goType reflect.Type // only if the kind is unknown
		gvk    schema.GroupVersionKind
		key    watch.Key
	}
	isGiven := map[identity]bool{}

	for _, object := range objects {
		raw, err := codec.Encode(object)
		if err != nil {
			return nil, fmt.Errorf("hark: NewCache: %w", err)
		}

		goType := reflect.TypeOf(object).Elem()
		gvk := cmp.Or(builtInKindOf(goType), object.GetObjectKind().GroupVersionKind())

		// One kind may be given with several Go types, so duplicates are found
		// by the kind wherever it is known.
		id := identity{gvk: gvk, key: raw.Key()}
		if gvk.Empty() {
			id.goType = goType
		}
		if isGiven[id] {
			return nil, fmt.Errorf("hark: NewCache: %s %s is given twice", goType, raw.Key())
		}
		isGiven[id] = true

		given.objects = append(given.objects, staticObject{goType: goType, gvk: gvk, raw: raw})
	}
	return &Cache{cacheState: given.newState(&staticReader{staticObjects: given})}, nil
}

// newState returns the state of a Cache that reads through r.
func (s *staticObjects) newState(r *staticReader) *cacheState {
	return &cacheState{
		decodes:      new(decoded.Cache),
		static:       r,
		writer:       s.writer,
		fieldManager: staticFieldManager,
		requeue:      func(controller.Key, time.Duration) {},
	}
}

// staticObjects holds the arguments of NewStaticCache. No Watch declares the
// types that will be read, so each read builds its kind.
//
// The objects of a kind are read just as they were given, until that kind is
// "served": then they move to a test server, which completes them and takes the
// writes. So a test that only reads needs no server, and no valid objects.
type staticObjects struct {
	indexes []Index

	mu      sync.Mutex
	objects []staticObject
	server  *apiserver.Server // nil until it is needed
	served  map[schema.GroupVersionKind]*servedKind

	// reconciled holds the objects of all reconciles so far, by their UIDs.
	reconciled map[string]*detachedOwner
}

// A staticReader is the staticSource of the Cache that NewStaticCache returns, or
// of one reconcile.
type staticReader struct {
	*staticObjects

	// watches are those of the reconcile. They matter only to Apply and Prune, because a test
	// need not pass the Watches that only add objects to read.
	watches []Watch

	// known is nil outside of a reconcile. It keeps the served kinds, by which
	// seenChildren recognizes what the reconcile has read. staticObjects.mu guards it.
	known map[staticForm]*watchedKind
}

// A staticForm is a kind with one Go type.
type staticForm struct {
	gvk    schema.GroupVersionKind
	goType reflect.Type
}

// staticObject is one of the given objects, encoded as an informer would store
// it. If raw is nil, it only records that a kind was written with a Go type.
type staticObject struct {
	goType reflect.Type
	gvk    schema.GroupVersionKind // empty for a custom type without TypeMeta
	raw    *wire.Object
}

// matches reports whether a read of the kind gvk with the Go type t finds the
// object. It compares the kinds if both are known, and otherwise the Go types.
func (o staticObject) matches(gvk schema.GroupVersionKind, t reflect.Type) bool {
	if gvk.Empty() || o.gvk.Empty() {
		return o.goType == t
	}
	return o.gvk == gvk
}

// builtInKindOf returns the kind that client-go has for a Go type. It is empty
// for other types.
func builtInKindOf(t reflect.Type) schema.GroupVersionKind {
	if object, isObject := reflect.New(t).Interface().(runtime.Object); isObject {
		if kinds, _, err := scheme.Scheme.ObjectKinds(object); err == nil {
			return kinds[0]
		}
	}
	return schema.GroupVersionKind{}
}

// find returns the kind that a read of the Go type t means, which is empty if it is
// unknown, and the given objects of that kind. chosenKind is the argument of
// Cache.OfKind, or empty. find fails if the objects are of several kinds, as
// unstructured ones may be. s.mu must be held.
func (s *staticObjects) find(
	t reflect.Type, chosenKind schema.GroupVersionKind,
) (gvk schema.GroupVersionKind, found []*wire.Object, err error) {
	wanted := cmp.Or(chosenKind, builtInKindOf(wholeTypeOf(t)))

	// All matches must be of one kind. If the Go type does not tell which, the
	// first match that knows its kind decides.
	gvk = wanted
	for _, o := range s.objects {
		switch {
		case !o.matches(wanted, wholeTypeOf(t)):
			continue
		case gvk.Empty():
			gvk = o.gvk
		case !o.gvk.Empty() && o.gvk != gvk:
			return gvk, nil, fmt.Errorf("hark: %s is given as %q and as %q: choose one with Cache.OfKind",
				t, gvk, o.gvk)
		}
		if o.raw != nil {
			found = append(found, o.raw)
		}
	}

	factory.SortByKey(found)
	return gvk, found, nil
}

// wholeTypeOf returns the Go type of the objects that a read of t finds. That differs for
// a view, which is a struct with only some fields of a kind: see kube.View.
func wholeTypeOf(t reflect.Type) reflect.Type { return cmp.Or(view.KindType(t), t) }

func (r *staticReader) kindOf(c *Cache, t reflect.Type) (*watchedKind, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gvk, given, err := r.find(t, c.chosenKind)
	if err != nil {
		return nil, err
	}

	// A reconcile may write what it reads, so it must read the server's objects. Without
	// any object, the scope of a custom kind is unknown until the first write.
	isInReconcile := r.known != nil
	canServe := !gvk.Empty() && (len(given) > 0 || isInReconcile && r.server.Has(gvk))
	if r.served[gvk] != nil || isInReconcile && canServe {
		return r.servedKindOf(c, t, gvk, hasNamespaces(given))
	}

	// A NotFound error names a resource. There is no server to ask, so guess it
	// from the kind, or else from the name of the Go type.
	resource := listwatch.GuessKind(cmp.Or(gvk, schema.GroupVersionKind{Kind: wholeTypeOf(t).Name()})).GVR
	objects := &staticKind{
		resource:   resource,
		namespaced: hasNamespaces(given),
		objects:    func() ([]*wire.Object, error) { return given, nil },
	}
	return r.newKind(c, t, kube.Kind{GVK: gvk, GVR: resource}, objects), nil
}

// hasNamespaces guesses from the objects of a kind whether it is namespaced. Without
// objects it says yes, as is true of most kinds.
func hasNamespaces(objects []*wire.Object) bool {
	return len(objects) == 0 || slices.ContainsFunc(objects, func(o *wire.Object) bool {
		return o.Key().Namespace != ""
	})
}

// newKind returns a kind that counts as watched with hark.Owns.
func (r *staticReader) newKind(c *Cache, t reflect.Type, kind kube.Kind, objects *staticKind) *watchedKind {
	watches := slices.DeleteFunc(slices.Clone(r.watches), func(w Watch) bool {
		return w.GoType != t || !w.GVK.Empty() && w.GVK != kind.GVK
	})
	if !slices.ContainsFunc(watches, func(w Watch) bool { return w.Owns }) {
		watches = append(watches, Watch{Owns: true})
	}

	watched := &watchedKind{
		goType:  t,
		kind:    kind,
		objects: objects,
		watches: watches,
		lastWrites: &apply.LastWrites{
			Manager:  staticFieldManager,
			GoType:   t,
			IsCached: func(watch.Key) bool { return true },
		},
	}
	for _, index := range r.indexes {
		if index.goType == t {
			watched.indexes = append(watched.indexes, index.forKind(c.cacheState, watched))
		}
	}
	return watched
}

// selectsStatically reports whether the informer of a Watch would have an object. A static Cache
// has no Manager, so a Watch that names no namespaces has all.
func (w *Watch) selectsStatically(kind kube.Kind, object *wire.Object) bool {
	namespace, watched := object.Key().Namespace, factory.NamesOf(w.Namespaces...).List()
	if namespace != "" && len(watched) > 0 && !slices.Contains(watched, namespace) {
		return false
	}

	options := listwatch.Options{LabelSelector: w.LabelSelector, FieldSelector: w.FieldSelector}
	isSelected, _ := listwatch.NewSelection(kind, options).Selects(object)
	return isSelected
}

// staticKind is an objectReader without informers.
type staticKind struct {
	resource   schema.GroupVersionResource
	namespaced bool
	objects    func() ([]*wire.Object, error) // sorted by key
}

func (k *staticKind) Namespaced() bool { return k.namespaced }

// Get returns the object with a key, or a NotFound error.
func (k *staticKind) Get(_ context.Context, _ cached.Reader, key watch.Key) (*wire.Object, error) {
	objects, err := k.objects()
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(objects, func(o *wire.Object) bool { return o.Key() == key })
	if at < 0 {
		return nil, apierrors.NewNotFound(k.resource.GroupResource(), key.Name)
	}
	return objects[at], nil
}

// List returns the objects that match q. If an index function fails for some
// objects, it returns the others with the first error.
func (k *staticKind) List(
	_ context.Context, _ cached.Reader, q *reads.Query,
) (found []*wire.Object, failure error) {
	objects, failure := k.objects()
	for _, object := range objects {
		matches, err := q.Matches(object)
		failure = cmp.Or(failure, err)
		if matches {
			found = append(found, object)
		}
	}
	return found, failure
}
