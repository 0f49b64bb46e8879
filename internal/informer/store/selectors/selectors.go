// Package selectors speeds up reads that select by label or by controlling
// owner. The first such read of many objects adds an index to the informer, so
// users need not declare one. See
// contributing/decisions/0028-selectors-use-indexes.md.
package selectors

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
)

const (
	// MaxLabels bounds the labels with an index. An index takes 30 to 150 bytes
	// for each object, the most if all values differ.
	MaxLabels = 8
	// fewCandidates is the number of objects up to which checking each one is
	// better than a further index.
	fewCandidates = 64
)

// These names are chosen so that no user's index has them by chance.
const (
	ownerIndex       = "hark owner"
	labelIndexPrefix = "hark label "
)

// Indexes holds the indexes that reads have added to one informer. They stay
// until it stops. The zero value is ready to use.
type Indexes struct {
	// Limit takes the place of MaxLabels, unless it is 0. Lowering it removes no
	// index.
	Limit atomic.Int32

	// adding is held while an index is built. Reads of existing indexes do not
	// take it.
	adding sync.Mutex
	// complete holds the names of the fully built indexes. It is replaced, never
	// modified, and may be nil.
	complete atomic.Pointer[map[string]bool]
}

// names returns the set of complete indexes, which must not be modified.
func (s *Indexes) names() map[string]bool {
	if names := s.complete.Load(); names != nil {
		return *names
	}
	return nil
}

// term is a condition that an index can answer: an object has one of the values.
type term struct {
	informer.Term
	label string // "" for the owner
}

// termsOf returns the conditions of a read that an index can answer. Other
// operators need a look at each object.
func termsOf(ownerUID string, selectors []labels.Selector) (terms []term) {
	if ownerUID != "" {
		terms = append(terms, term{
			Term: informer.Term{Index: ownerIndex, Values: []string{ownerUID}},
		})
	}

	for _, selector := range selectors {
		requirements, _ := selector.Requirements()
		for _, r := range requirements {
			switch r.Operator() {
			case selection.Equals, selection.DoubleEquals, selection.In:
				// A repeated value would make the store return its objects twice.
				values := r.ValuesUnsorted()
				slices.Sort(values)
				byLabel := informer.Term{
					Index:  labelIndexPrefix + r.Key(),
					Values: slices.Compact(values),
				}
				terms = append(terms, term{Term: byLabel, label: r.Key()})
			}
		}
	}
	return terms
}

// indexFunc returns the function of the index that answers t.
func (t term) indexFunc() informer.IndexFunc {
	if t.Index == ownerIndex {
		return func(dst []string, o *wire.Object) ([]string, error) {
			if uid := o.Owner().UID; uid != "" {
				dst = append(dst, uid)
			}
			return dst, nil
		}
	}

	return func(dst []string, o *wire.Object) ([]string, error) {
		if value, exists := o.Label(t.label); exists {
			dst = append(dst, value)
		}
		return dst, nil
	}
}

// Narrow appends index terms for ownerUID and selectors to terms, until few
// candidates remain. It may first build a missing index. The result matches a
// superset of the wanted objects, so the caller must still filter by owner and
// labels. An empty ownerUID or namespace means any.
func (s *Indexes) Narrow(
	i *informer.Informer,
	namespace string,
	terms []informer.Term,
	ownerUID string,
	selectors ...labels.Selector,
) []informer.Term {
	store := i.Store().ForNamespace(namespace)

	// Use the existing indexes first, because they may make a new one unnecessary.
	var unindexed []term
	for _, t := range termsOf(ownerUID, selectors) {
		switch {
		case store.Count(terms) <= fewCandidates:
			return terms
		case s.names()[t.Index]:
			terms = append(terms, t.Term)
		default:
			unindexed = append(unindexed, t)
		}
	}

	for _, t := range unindexed {
		if store.Count(terms) <= fewCandidates {
			break
		}
		if exists := s.ensureIndex(i, t); exists {
			terms = append(terms, t.Term)
		}
	}
	return terms
}

// Len returns the number of indexes.
func (s *Indexes) Len() int { return len(s.names()) }

// ensureIndex builds the index of a term unless it exists. It returns false if
// the limit is reached, or if the informer is busy storing a change.
func (s *Indexes) ensureIndex(i *informer.Informer, t term) bool {
	if s.names()[t.Index] {
		return true
	}

	// Another read may build the index while this one waits for the lock.
	s.adding.Lock()
	defer s.adding.Unlock()
	names := s.names()
	if names[t.Index] {
		return true
	}

	if t.Index != ownerIndex && s.isAtLabelLimit() {
		return false
	}
	if isAdded := i.TryAddIndex(t.Index, t.indexFunc()); !isAdded {
		return false
	}

	// Publish a copy, because readers use the set without the lock.
	more := map[string]bool{t.Index: true}
	maps.Copy(more, names)
	s.complete.Store(&more)
	return true
}

// isAtLabelLimit reports whether no further label may be indexed. The index of
// owners does not count.
func (s *Indexes) isAtLabelLimit() bool {
	names := s.names()
	indexedLabels := len(names)
	if names[ownerIndex] {
		indexedLabels--
	}
	return indexedLabels >= cmp.Or(int(s.Limit.Load()), MaxLabels)
}
