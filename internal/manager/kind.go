package manager

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// watchedKind is one kind that a controller watches with one Go type. It joins
// all Watches of that kind and type, so that a read finds the objects of each.
type watchedKind struct {
	goType   reflect.Type
	gvk      schema.GroupVersionKind // if empty, Controller.prepare fills it in
	watches  []Watch
	onDemand bool // one of the watches is on demand
	indexes  []*reads.Index

	// Set before Cache.connected is closed.
	kind      kube.Kind         // only its GVK is certain if the kind is optional
	informers []*factory.Shared // their selections may overlap
	objects   objectReader
}

// objectReader reads the objects of one kind: see cached.Kind, which reads them
// from informers.
type objectReader interface {
	Namespaced() bool
	Get(context.Context, cached.Reader, watch.Key) (*wire.Object, error)
	List(context.Context, cached.Reader, *reads.Query) ([]*wire.Object, error)
}

// isOptional reports whether all watches of the kind are optional.
func (k *watchedKind) isOptional() bool {
	return !slices.ContainsFunc(k.watches, func(w Watch) bool { return !w.Optional })
}

// isTracked reports whether the reads of the kind are recorded for each key.
func (k *watchedKind) isTracked() bool {
	return k.onDemand || slices.ContainsFunc(k.watches, func(w Watch) bool { return w.Reads })
}

// normalizeKey removes the namespace from a key of a cluster-scoped kind, as
// controller-runtime does.
func (k *watchedKind) normalizeKey(name watch.Key) watch.Key {
	if !k.objects.Namespaced() {
		name.Namespace = ""
	}
	return name
}

// indexNamed returns an index of the kind, or nil.
func (k *watchedKind) indexNamed(name string) *reads.Index {
	for _, index := range k.indexes {
		if index.Name == name {
			return index
		}
	}
	return nil
}

// checkOnDemand panics if a kind on demand has a function that needs whole objects.
func (k *watchedKind) checkOnDemand() {
	if !k.onDemand {
		return
	}

	refuse := func(what, instead string) {
		panic(fmt.Sprintf("hark: %s is watched on demand, but %s needs whole objects: remove OnDemand, or %s",
			k.goType, what, instead))
	}

	if len(k.indexes) > 0 {
		refuse(fmt.Sprintf("the index %q", k.indexes[0].Name), "list by labels or by the owner")
	}
	for _, w := range k.watches {
		switch {
		case w.primary:
			// The controller's own Watch is never on demand.
		case w.Filter != nil:
			refuse("a filter", "remove the filter")
		case w.Mapper != nil && !w.Owns:
			refuse("the mapping of Watches", "use Reads, or map metav1.PartialObjectMetadata")
		}
	}
}

// checkAnyOwner panics if a Watch with AnyOwner cannot work.
func (k *watchedKind) checkAnyOwner() {
	for _, w := range k.watches {
		switch {
		case !w.AnyOwner:
		case !w.Owns:
			panic(fmt.Sprintf("hark: the Watch of %s has AnyOwner, but is not made by Owns",
				k.goType))
		case k.onDemand, view.KindType(k.goType) != nil:
			panic(fmt.Sprintf("hark: AnyOwner needs all owners of %s, but views and OnDemand follow only the controlling one: "+
				"use Owns[metav1.PartialObjectMetadata] for AnyOwner, and Reads for the content",
				k.goType))
		}
	}
}
