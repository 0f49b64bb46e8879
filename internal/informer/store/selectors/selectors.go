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
	// MaxLabels is the default for the number of label keys that get an index in
	// one informer: see Indexes.Limit. An index takes 30 to 150 bytes for each
	// object, the most if all values differ.
	MaxLabels = 8
	// fewCandidates is the number of objects up to which checking each one is
	// better than a further index.
	fewCandidates = 64
	// maxTerms is the number of a read's conditions that are considered for an index.
	// A tenant's selector may have thousands, which every informer that the read
	// asks would have to go through.
	maxTerms = 32
)

// These names are chosen so that no user's index has them by chance.
const (
	ownerIndex       = "hark owner"
	labelIndexPrefix = "hark label "
)

// Indexes holds the indexes that reads have added to one informer. They stay
// until it stops. The zero value is ready to use.
type Indexes struct {
	// Limit is the number of label keys that may get an index. 0 means MaxLabels.
	// Lowering it removes no index.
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

// term is a condition of a read that an index can answer, together with what is
// needed to build that index.
type term struct {
	informer.Term
	label string // the key of the label, or "" if the term selects by owner
}

// Query is what one read selects by. The read may pass it to the Indexes of several
// informers, one after another, and its selectors are still taken apart only once.
type Query struct {
	OwnerUID  string // of the controlling owner; "" selects all
	Selectors []labels.Selector

	// terms holds the conditions that an index can answer, at most one for each
	// index. It is valid once hasTerms is set.
	terms    []term
	hasTerms bool
}

// indexTerms returns the conditions that an index can answer: the owner, and the
// label requirements with =, == or in. It leaves out the other operators, selectors
// that are not standard, and what comes after maxTerms. For those the caller must look
// at each object.
func (q *Query) indexTerms() []term {
	if q.hasTerms {
		return q.terms
	}
	q.hasTerms = true

	if q.OwnerUID != "" {
		byOwner := informer.Term{Index: ownerIndex, Values: []string{q.OwnerUID}}
		q.terms = append(q.terms, term{Term: byOwner})
	}
	for _, selector := range q.Selectors {
		if !IsStandard(selector) {
			continue
		}

		// A selector that matches nothing has no requirements. It needs no term,
		// because the caller applies the selector anyway.
		requirements, _ := selector.Requirements()
		for _, r := range requirements {
			if len(q.terms) == maxTerms {
				return q.terms
			}
			switch r.Operator() {
			case selection.Equals, selection.DoubleEquals, selection.In:
				q.requireLabel(r.Key(), r.ValuesUnsorted())
			}
		}
	}
	return q.terms
}

// requireLabel adds the condition that a label has one of some values. It takes
// over the slice.
func (q *Query) requireLabel(label string, values []string) {
	slices.Sort(values)
	values = slices.Compact(values)

	at := slices.IndexFunc(q.terms, func(t term) bool { return t.Index != ownerIndex && t.label == label })
	if at < 0 {
		byLabel := informer.Term{Index: labelIndexPrefix + label, Values: values}
		q.terms = append(q.terms, term{Term: byLabel, label: label})
		return
	}

	// An object has only one value for the label, which both conditions must accept.
	q.terms[at].Values = slices.DeleteFunc(q.terms[at].Values, func(value string) bool {
		_, isAccepted := slices.BinarySearch(values, value)
		return !isAccepted
	})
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

// Narrow prepares a read of the informer's store that selects by controlling
// owner or by labels. It appends index terms for q to terms, and returns the
// result, which the caller passes to Store.Select. An empty namespace means any.
//
// Narrow builds a missing index if it can, which blocks while all objects are
// indexed. It adds no further terms once few candidates remain. So the result
// may match more than the wanted objects, and the caller must still filter by
// owner and labels.
func (s *Indexes) Narrow(
	i *informer.Informer, namespace string, terms []informer.Term, q *Query,
) []informer.Term {
	if q.OwnerUID == "" && len(q.Selectors) == 0 {
		return terms
	}

	// Taking a long selector apart may cost more than to test a few objects.
	store := i.Store().ForNamespace(namespace)
	candidates := store.Count(terms)
	if candidates <= fewCandidates {
		return terms
	}

	// Only the new term is counted, because an earlier one may have many values.
	add := func(t term) {
		terms = append(terms, t.Term)
		candidates = min(candidates, store.Count(terms[len(terms)-1:]))
	}

	// Use the existing indexes first, because they may make a new one unnecessary.
	existing := s.names()
	for _, t := range q.indexTerms() {
		if candidates > fewCandidates && existing[t.Index] {
			add(t)
		}
	}
	for _, t := range q.indexTerms() {
		if candidates <= fewCandidates || existing[t.Index] {
			continue
		}
		if exists := s.ensureIndex(i, t); exists {
			add(t)
		}
	}
	return terms
}

// Len returns the number of indexes.
func (s *Indexes) Len() int { return len(s.names()) }

// ensureIndex builds the index of a term unless it exists. It returns false if
// the limit of label indexes is reached, or if the informer is busy storing a
// change. In the latter case, a later read tries again.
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
