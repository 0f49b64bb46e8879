package manager

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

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

// NewStaticCache returns a Cache that holds copies of the given objects, and
// has neither a controller nor informers. It serves unit tests of Reconcile:
// see hark.NewCache. It fails if an object cannot be encoded, or is given
// twice.
func NewStaticCache(objects []runtime.Object, indexes []Index) (*Cache, error) {
	given := &staticObjects{indexes: indexes}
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
	return &Cache{cacheState: &cacheState{decodes: new(decoded.Cache), static: given}}, nil
}

// staticObjects holds the arguments of NewStaticCache. No Watch declares the
// types that will be read, so each read builds its kind with kindOf.
type staticObjects struct {
	objects []staticObject
	indexes []Index
}

// staticObject is one of the given objects, encoded as an informer would store
// it.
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

// kindOf returns a watchedKind with the objects that a read of the Go type t
// finds. chosenKind is the argument of Cache.OfKind, or empty. kindOf fails if
// the objects are of several kinds, as unstructured ones may be.
func (s *staticObjects) kindOf(
	state *cacheState, t reflect.Type, chosenKind schema.GroupVersionKind,
) (*watchedKind, error) {
	// A view is a struct with only some fields of a kind: see kube.View.
	// Reading it finds the objects that were given with the kind's whole type.
	wholeType := cmp.Or(view.KindType(t), t)
	wanted := cmp.Or(chosenKind, builtInKindOf(wholeType))

	// All matches must be of one kind. If the Go type does not tell which, the
	// first match that knows its kind decides.
	gvk := wanted
	found := &staticKind{}
	for _, o := range s.objects {
		switch {
		case !o.matches(wanted, wholeType):
			continue
		case gvk.Empty():
			gvk = o.gvk
		case !o.gvk.Empty() && o.gvk != gvk:
			return nil, fmt.Errorf("hark: %s is given as %q and as %q: choose one with Cache.OfKind",
				t, gvk, o.gvk)
		}
		found.objects = append(found.objects, o.raw)
	}

	factory.SortByKey(found.objects)

	// A NotFound error names a resource. There is no server to ask, so guess it
	// from the kind, or else from the name of the Go type.
	named := cmp.Or(gvk, schema.GroupVersionKind{Kind: wholeType.Name()})
	found.resource = listwatch.GuessKind(named).GVR

	kind := kube.Kind{GVK: gvk, GVR: found.resource}
	watched := &watchedKind{goType: t, kind: kind, objects: found}
	for _, index := range s.indexes {
		if index.goType == t {
			watched.indexes = append(watched.indexes, index.forKind(state, watched))
		}
	}
	return watched, nil
}

// staticKind is an objectReader for a fixed list of objects.
type staticKind struct {
	resource schema.GroupVersionResource
	objects  []*wire.Object // sorted by key
}

// Namespaced guesses from the objects whether the kind is namespaced, since
// there is no server to ask. Without objects it says yes, as is true of most
// kinds.
func (k *staticKind) Namespaced() bool {
	return len(k.objects) == 0 || slices.ContainsFunc(k.objects, func(o *wire.Object) bool {
		return o.Key().Namespace != ""
	})
}

// Get returns the object with a key, or a NotFound error.
func (k *staticKind) Get(_ context.Context, _ cached.Reader, key watch.Key) (*wire.Object, error) {
	at := slices.IndexFunc(k.objects, func(o *wire.Object) bool { return o.Key() == key })
	if at < 0 {
		return nil, apierrors.NewNotFound(k.resource.GroupResource(), key.Name)
	}
	return k.objects[at], nil
}

// List returns the objects that match q. If an index function fails for some
// objects, it returns the others with the first error.
func (k *staticKind) List(
	_ context.Context, _ cached.Reader, q *reads.Query,
) (found []*wire.Object, failure error) {
	for _, object := range k.objects {
		matches, err := q.Matches(object)
		failure = cmp.Or(failure, err)
		if matches {
			found = append(found, object)
		}
	}
	return found, failure
}
