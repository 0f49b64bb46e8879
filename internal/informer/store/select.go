package store

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file answers queries by index. An index has a bucket of records for each
// of its values. To find the pods with app=web on the node n1, Select walks
// through the smaller of those two buckets, and keeps the records that are also
// in the other.
//
// The buckets hold only what lists and watches have delivered. So Select also
// adds the matching results of this process's writes, which are called
// assumptions, and leaves out the records that those writes replace or hide:
// see overlay.
//
// The callers of the unexported methods hold Store.mu.

// Term selects the objects that an index has under any of some values.
type Term struct {
	Index  string
	Values []string
}

// Select returns a snapshot of the objects that match all terms, in no
// particular order. Without terms it returns all objects, and a term of an
// unknown index matches nothing. It returns at most limit objects, unless limit
// is 0. An object that has several of the values of one term may be returned
// once for each.
//
// Its cost depends on the number of records of the rarest term (see Count), and
// on the number of assumptions.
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

	// Assumed objects are in no bucket, so each one must be tested. The terms are
	// tested before the visibility, because they need no lookup of the key.
	for _, a := range s.overlay.byVersion {
		if a.newer != nil {
			continue // readers see only the newest state of a key
		}
		isMatch := a.object != nil && s.assumptionMatches(a, terms) && s.showsInsteadOfRecord(a)
		if isMatch && !add(a.object) {
			return objects
		}
	}

	s.eachRecord(rarest, func(r *record) (wantsMore bool) {
		// The records are those of the rarest term, so a single term needs no test.
		matches := len(terms) < 2 || s.recordMatches(r, terms)
		if !matches || s.isOverlaid(r) {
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
	for value, bucket := range s.indexes[position].buckets {
		for r := range bucket.members.all {
			if !s.isOverlaid(r) {
				values = append(values, value)
				break
			}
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
	fewest = len(s.records)
	for at, t := range terms {
		count := 0
		for _, value := range t.Values {
			count += s.members(t.Index, value).len()
		}
		if rarest == nil || count < fewest {
			rarest = &terms[at]
			fewest = count
		}
	}
	return rarest, fewest
}

// members returns the records that an index has under a value.
func (s *Store) members(index, value string) recordSet {
	if position := s.indexPosition(index); position >= 0 {
		if bucket := s.indexes[position].buckets[value]; bucket != nil {
			return bucket.members
		}
	}
	return recordSet{}
}

// eachRecord iterates over the records of a term, or over all if that is nil.
func (s *Store) eachRecord(t *Term, yield func(*record) bool) {
	if t == nil {
		maps.Values(s.records)(yield)
		return
	}
	for _, value := range t.Values {
		for r := range s.members(t.Index, value).all {
			if !yield(r) {
				return
			}
		}
	}
}

// recordMatches reports whether a record matches all terms.
func (s *Store) recordMatches(r *record, terms []Term) bool {
	return matchesAll(terms, func(index, value string) bool {
		return s.members(index, value).has(r)
	})
}

// assumptionMatches reports whether an assumed object matches all terms. Their
// indexes must exist.
func (s *Store) assumptionMatches(a *assumption, terms []Term) bool {
	return matchesAll(terms, func(index, value string) bool {
		return slices.Contains(a.indexed[s.indexPosition(index)], value)
	})
}

// matchesAll reports whether has is true for at least one value of every term.
func matchesAll(terms []Term, has func(index, value string) bool) bool {
	for _, t := range terms {
		if !slices.ContainsFunc(t.Values, func(value string) bool { return has(t.Index, value) }) {
			return false
		}
	}
	return true
}
