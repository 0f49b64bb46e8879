package hark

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
)

// NewCache returns a cache with copies of some objects, so that a test can call
// Reconcile without a server. The cache never changes, so it does not show the
// writes of Reconcile: package harktest has a server for such tests.
//
// Every type can be read. An object is found by its Go type, and by a kube.View
// of that. If it is a built-in kind, or has apiVersion and kind, it can also be
// read as an Unstructured or a PartialObjectMetadata of that kind. A kind is
// cluster-scoped if its objects have no namespace. indexes are those of
// Options.Indexes.
//
// NewCache returns an error if an object has no name or is given twice.
func NewCache(objects []runtime.Object, indexes ...Index) (*Cache, error) {
	given := &givenObjects{indexes: indexes}
	type identity struct {
		goType reflect.Type // only if the kind is unknown
		gvk    schema.GroupVersionKind
		key    Key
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

		given.objects = append(given.objects, givenObject{goType, gvk, raw})
	}
	return &Cache{stores: &stores{decodes: new(decoded.Cache), given: given}}, nil
}

// givenObjects has the arguments of NewCache.
type givenObjects struct {
	objects []givenObject
	indexes []Index
}

type givenObject struct {
	goType reflect.Type
	gvk    schema.GroupVersionKind // may be empty
	raw    *wire.Object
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

// kindOf returns the objects that a read of the Go type t finds. only is the
// argument of Cache.OfKind, or empty.
func (g *givenObjects) kindOf(
	of *stores, t reflect.Type, only schema.GroupVersionKind,
) (*cachedKind, error) {
	// A view finds the objects of the type that it is a view of.
	wholeType := cmp.Or(view.KindType(t), t)
	wanted := cmp.Or(only, builtInKindOf(wholeType))

	// Match by kind if both sides know theirs, and by Go type otherwise. All
	// matches must be of one kind.
	gvk := wanted
	found := &givenKind{}
	for _, o := range g.objects {
		bothHaveKinds := !wanted.Empty() && !o.gvk.Empty()
		switch {
		case bothHaveKinds && o.gvk != wanted, !bothHaveKinds && o.goType != wholeType:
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
	named := cmp.Or(gvk, schema.GroupVersionKind{Kind: wholeType.Name()})
	found.resource = listwatch.GuessKind(named).GVR

	k := &cachedKind{goType: t, kind: kube.Kind{GVK: gvk, GVR: found.resource}, objects: found}
	for _, index := range g.indexes {
		if index.goType == t {
			k.indexes = append(k.indexes, index.forKind(of, k))
		}
	}
	return k, nil
}

// givenKind implements objectReader.
type givenKind struct {
	resource schema.GroupVersionResource
	objects  []*wire.Object // sorted by key
}

// Namespaced guesses the scope from the objects, since there is no server to ask.
func (k *givenKind) Namespaced() bool {
	return len(k.objects) == 0 || slices.ContainsFunc(k.objects, func(o *wire.Object) bool {
		return o.Key().Namespace != ""
	})
}

func (k *givenKind) Get(_ context.Context, _ cached.Reader, name Key) (*wire.Object, error) {
	at := slices.IndexFunc(k.objects, func(o *wire.Object) bool { return o.Key() == name })
	if at < 0 {
		return nil, apierrors.NewNotFound(k.resource.GroupResource(), name.Name)
	}
	return k.objects[at], nil
}

func (k *givenKind) List(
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
