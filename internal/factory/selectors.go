package factory

import (
	"iter"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
)

// Candidates iterates over the objects of a namespace that match the terms. The
// namespace "" means all.
//
// It uses indexes to leave out most objects that do not match the selectors, or
// whose controlling owner is not ownerUID (unless that is ""). Some may remain,
// so the caller must still check both.
func (s *Shared) Candidates(
	namespace, ownerUID string, terms []informer.Term, selectors ...labels.Selector,
) iter.Seq[*wire.Object] {
	if namespace != "" {
		inNamespace := informer.Term{Index: informer.NamespaceIndex, Values: []string{namespace}}
		terms = append(slices.Clip(terms), inNamespace)
	}

	return func(yield func(*wire.Object) bool) {
		narrow := s.selectorIndexes.Narrow(
			s.Informer, namespace, slices.Clip(terms), ownerUID, selectors...)
		store := s.Informer.Store().ForNamespace(namespace)
		slices.Values(store.Select(narrow, 0))(yield)
	}
}

// SortByKey gives the result of a read its order: by namespace, and then by name.
func SortByKey(objects []*wire.Object) {
	slices.SortFunc(objects, func(a, b *wire.Object) int { return a.Key().Compare(b.Key()) })
}
