package factory

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// An informer indexes a label, and the controlling owner, when a read first selects by it. See
// docs/decisions/0028-selectors-use-indexes.md.

const (
	// maxSelectorIndexes bounds the labels with an index. An index takes about 50 bytes for each object.
	maxSelectorIndexes = 8
	// fewCandidates are checked one by one. They are not worth a further index.
	fewCandidates = 64
)

// The names of these indexes. No user can guess them by chance.
const (
	ownerIndex       = "hark owner"
	labelIndexPrefix = "hark label "
)

// selectorIndexes has the indexes that reads have added. They stay until the informer ends.
type selectorIndexes struct {
	adding sync.Mutex
	// complete has the names of those that have all objects. It is replaced, never modified, and may be nil.
	complete atomic.Pointer[map[string]bool]
}

func (s *selectorIndexes) names() map[string]bool {
	if names := s.complete.Load(); names != nil {
		return *names
	}
	return nil
}

// term is a condition that an index can answer: an object has one of the values.
type term struct {
	index  string
	label  string // "" for the owner
	values []string
}

// termsOf returns the conditions of a read that an index can answer. Other operators need a look at each object.
func termsOf(ownerUID string, selectors []labels.Selector) (terms []term) {
	if ownerUID != "" {
		terms = append(terms, term{index: ownerIndex, values: []string{ownerUID}})
	}
	for _, selector := range selectors {
		requirements, _ := selector.Requirements()
		for _, r := range requirements {
			switch r.Operator() {
			case selection.Equals, selection.DoubleEquals, selection.In:
				values := r.ValuesUnsorted()
				slices.Sort(values)
				terms = append(terms, term{labelIndexPrefix + r.Key(), r.Key(), slices.Compact(values)})
			}
		}
	}
	return terms
}

func (t term) indexFunc() informer.IndexFunc {
	if t.index == ownerIndex {
		return func(dst []string, o *watch.Object) ([]string, error) {
			if uid := o.OwnerUID(); uid != "" {
				dst = append(dst, uid)
			}
			return dst, nil
		}
	}
	return func(dst []string, o *watch.Object) ([]string, error) {
		if value, exists := o.Label(t.label); exists {
			dst = append(dst, value)
		}
		return dst, nil
	}
}

// Candidates iterates over few objects, among which are all that have a namespace, a controlling owner and the labels of
// some selectors. "" selects all. The caller must check each of them. Candidates may first index the store, so an index
// function must not call it.
func (i *Informer) Candidates(namespace, ownerUID string, selectors ...labels.Selector) iter.Seq[*watch.Object] {
	store := new(i.Store().Near(namespace))
	best := term{index: informer.NamespaceIndex, values: []string{namespace}}
	fewest := store.Count(best.index, best.values...)
	if namespace == "" {
		best = term{}
		fewest = store.Count("")
	}
	terms := termsOf(ownerUID, selectors)
	for _, mayAdd := range []bool{false, true} { // an existing index may make a further one unnecessary
		for _, t := range terms {
			if fewest <= fewCandidates || !i.hasIndexFor(t, mayAdd) {
				continue
			}
			if count := store.Count(t.index, t.values...); count < fewest {
				best = t
				fewest = count
			}
		}
	}
	if best.index == "" {
		return store.All()
	}
	return store.Indexed(best.index, best.values...)
}

// hasIndexFor reports whether the store has the index of a term. With mayAdd it adds a missing one, within the bound.
func (i *Informer) hasIndexFor(t term, mayAdd bool) bool {
	s := &i.selectorIndexes
	if exists := s.names()[t.index]; exists || !mayAdd {
		return exists
	}
	s.adding.Lock()
	defer s.adding.Unlock()
	names := s.names()
	if names[t.index] {
		return true
	}
	indexedLabels := len(names)
	if names[ownerIndex] {
		indexedLabels--
	}
	isFull := t.index != ownerIndex && indexedLabels >= maxSelectorIndexes
	if isFull || i.AddIndex(t.index, t.indexFunc()) != nil {
		return false
	}
	more := map[string]bool{t.index: true}
	maps.Copy(more, names)
	s.complete.Store(&more)
	return true
}

// SortByKey gives the result of a read its order: by namespace, and then by name.
func SortByKey(objects []*watch.Object) {
	slices.SortFunc(objects, func(a, b *watch.Object) int { return a.Key().Compare(b.Key()) })
}
