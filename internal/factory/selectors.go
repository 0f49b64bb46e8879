package factory

import (
	"iter"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/store/selectors"
)

// Candidates iterates over the objects that a list from the cache must
// consider: those of a namespace that match the terms, each of which names an
// index and its wanted values. The namespace "" means all.
//
// It uses indexes to leave out most objects that do not match byLabels, or
// whose controlling owner is not ownerUID (unless that is ""). Some may remain,
// so the caller must still check both.
func (s *Shared) Candidates(
	namespace, ownerUID string, terms []informer.Term, byLabels ...labels.Selector,
) iter.Seq[*wire.Object] {
	// The namespace needs a term of its own. Store.ForNamespace, which is used
	// below, only picks the objects of the watch that serves the namespace, and
	// that watch may serve other namespaces too.
	if namespace != "" {
		inNamespace := informer.Term{Index: informer.NamespaceIndex, Values: []string{namespace}}
		terms = append(slices.Clip(terms), inNamespace)
	}

	// Narrow appends to terms each time the iterator is used. Without spare
	// capacity it must copy them, so it changes neither the caller's slice nor that
	// of another iteration.
	terms = slices.Clip(terms)

	return func(yield func(*wire.Object) bool) {
		q := selectors.Query{OwnerUID: ownerUID, Selectors: byLabels}
		narrowed := s.selectorIndexes.Narrow(s.Informer, namespace, terms, &q)
		store := s.Informer.Store().ForNamespace(namespace)

		const noLimit = 0
		for _, object := range store.Select(narrowed, noLimit) {
			if !yield(object) {
				return
			}
		}
	}
}

// SortByKey sorts the result of a read by namespace, and then by name.
func SortByKey(objects []*wire.Object) {
	slices.SortFunc(objects, func(a, b *wire.Object) int { return a.Key().Compare(b.Key()) })
}
