package store

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file answers queries by index. An index has a bucket of records for each
// of its values. To find the pods with app=web on the node n1, Select walks
// through the smaller of those two buckets, and keeps the records that also have
// the other value.
//
// The buckets hold only what lists and watches have delivered. So Select also
// adds the matching results of this process's writes, which are called
// assumptions, and leaves out the records that those writes replace or hide:
// see overlay.
//
// The callers of the unexported methods hold Store.mu.

// Term selects the objects that an index has under any of some values.
type Term struct {
	Index string
	// Values is sorted, and has no repeats. It may be very long, because it may
	// come from a tenant's selector.
	Values []string
}

// Select returns a snapshot of the objects that match all terms, in no
// particular order. Without terms it returns all objects, and a term of an
// unknown index matches nothing. It returns at most limit objects, unless limit
// is 0. An object that has several of the values of one term may be returned
// once for each.
//
// Its cost depends on the number of records of the rarest term (see Count), and
// likewise on that of assumptions. A term with many values never multiplies the cost
// by their number.
func (s *Store) Select(terms []Term, limit int) []*wire.Object {
	s.mu.RLock()
	defer s.mu.RUnlock()

	if slices.ContainsFunc(terms, func(t Term) bool { return s.indexPosition(t.Index) < 0 }) {
		return nil
	}

	rarest, count := s.rarestTerm(terms)
	limit = cmp.Or(limit, math.MaxInt)
	objects := make([]*wire.Object, 0, min(count, limit))
	add := func(object *wire.Object) (wantsMore bool) {
		objects = append(objects, object)
		return len(objects) < limit
	}

	// The terms are tested before the visibility, because they need no lookup of
	// the key.
	for a := range s.candidateAssumptions(terms) {
		isMatch := a.object != nil && s.assumptionMatches(a, terms) && s.showsInsteadOfRecord(a)
		if isMatch && !add(a.object) {
			return objects
		}
	}

	// The records are those of the rarest term, so only the others need a test.
	type test struct {
		index  *index
		values []string
	}
	var tests []test
	for at := range terms {
		if t := &terms[at]; t != rarest {
			tests = append(tests, test{s.indexes[s.indexPosition(t.Index)], t.Values})
		}
	}

	s.eachRecord(rarest, func(i recordID) (wantsMore bool) {
		fails := func(t test) bool { return !t.index.hasAnyOf(i, t.values) }
		r := s.records.at(i)
		if slices.ContainsFunc(tests, fails) || s.isOverlaid(r) {
			return true
		}
		return add(r.object)
	})
	return objects
}

// Count estimates the cost of Select. It returns the number of records that
// match the rarest of the terms, or of all records if there are no terms.
func (s *Store) Count(terms []Term) int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, count := s.rarestTerm(terms)
	return count
}

// IndexValues returns the values under which an index has objects that readers
// see, sorted and without Unindexed. It returns nil for an unknown index.
func (s *Store) IndexValues(name string) (values []string) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	position := s.indexPosition(name)
	if position < 0 {
		return nil
	}

	// A value counts only if readers see at least one of its records.
	x := s.indexes[position]
	isOverlaid := func(i recordID) bool { return s.isOverlaid(s.records.at(i)) }
	for value, b := range x.all {
		if areAllOverlaid := x.eachRecord(b, isOverlaid); !areAllOverlaid {
			values = append(values, strings.Clone(value))
		}
	}

	for a := range s.visibleAssumptions {
		values = append(values, a.indexed[position]...)
	}

	slices.Sort(values)
	return slices.DeleteFunc(slices.Compact(values), func(value string) bool {
		return value == Unindexed
	})
}

// rarestTerm returns the term with the fewest records, and their number.
// Without terms it returns nil, and counts all.
func (s *Store) rarestTerm(terms []Term) (rarest *Term, fewest int) {
	fewest = s.records.len()
	for at := range terms {
		count := 0
		s.eachBucket(&terms[at], func(_ *index, b *bucket) bool {
			count += int(b.count)
			return true
		})
		if rarest == nil || count < fewest {
			rarest = &terms[at]
			fewest = count
		}
	}
	return rarest, fewest
}

// eachBucket iterates over the buckets that a term's index has for its values.
func (s *Store) eachBucket(t *Term, yield func(*index, *bucket) bool) {
	position := s.indexPosition(t.Index)
	if position < 0 {
		return
	}
	x := s.indexes[position]

	// Walk through whichever are fewer. An informer may have a small store for each of
	// hundreds of namespaces, and each of them would otherwise look up all values.
	if len(x.buckets.elements) < len(t.Values) {
		for value, b := range x.all {
			if hasSorted(t.Values, value) && !yield(x, b) {
				return
			}
		}
		return
	}
	for _, value := range t.Values {
		if i := x.find(value); i != 0 && !yield(x, x.buckets.at(i)) {
			return
		}
	}
}

// eachRecord iterates over the records of a term, or over all if that is nil.
func (s *Store) eachRecord(t *Term, yield func(recordID) bool) {
	if t == nil {
		s.records.all(func(i recordID, _ *record) bool { return yield(i) })
		return
	}
	s.eachBucket(t, func(x *index, b *bucket) bool { return x.eachRecord(b, yield) })
}

// assumptionMatches reports whether an assumed object matches all terms. Their
// indexes must exist.
func (s *Store) assumptionMatches(a *assumption, terms []Term) bool {
	for _, t := range terms {
		if !overlap(t.Values, a.indexed[s.indexPosition(t.Index)]) {
			return false
		}
	}
	return true
}

// overlap reports whether two sorted slices have a value in common. Either or both
// may be long.
func overlap(a, b []string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	return slices.ContainsFunc(a, func(value string) bool { return hasSorted(b, value) })
}

// hasSorted reports whether a sorted slice has a value.
func hasSorted(sorted []string, value string) bool {
	_, isFound := slices.BinarySearch(sorted, value)
	return isFound
}
