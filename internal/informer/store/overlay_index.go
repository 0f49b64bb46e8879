package store

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// assumptionIndex finds assumptions by the values of their objects, as the
// buckets of the indexes do for records. It has no empty sets.
type assumptionIndex map[indexValue]*assumptionSet

// indexValue is a value of the index at a position in Store.indexes.
type indexValue struct {
	position int
	value    string
}

// indexValues iterates over the values of a in all indexes.
func (a *assumption) indexValues(yield func(indexValue) bool) {
	for position, values := range a.indexed {
		for _, value := range values {
			if !yield(indexValue{position, value}) {
				return
			}
		}
	}
}

func (x assumptionIndex) add(a *assumption) {
	for v := range a.indexValues {
		if x[v] == nil {
			// The value may point into the object, which the set may outlive.
			v.value = strings.Clone(v.value)
			x[v] = new(assumptionSet)
		}
		x[v].add(a)
	}
}

func (x assumptionIndex) remove(a *assumption) {
	for v := range a.indexValues {
		x[v].remove(a)
		if x[v].len() == 0 {
			delete(x, v)
		}
	}
}

// reindex fills byValue again, after an index was added or removed.
func (o *overlay) reindex() {
	clear(o.byValue)
	for _, a := range o.entries {
		o.byValue.add(a)
	}
}

// candidateAssumptions iterates over entries of the overlay, among which are all
// that match the terms. One that has several values of a term may come once for
// each. The indexes of the terms must exist.
func (s *Store) candidateAssumptions(terms []Term) iter.Seq[*assumption] {
	candidates := maps.Values(s.overlay.entries)
	fewest := len(s.overlay.entries)

	for _, t := range terms {
		// Looking up that many values would take longer than testing the candidates.
		if len(t.Values) >= fewest {
			continue
		}
		sets, count := s.overlay.byValue.find(s.indexPosition(t.Index), t.Values)
		if count < fewest {
			candidates = membersOf(sets)
			fewest = count
		}
	}
	return candidates
}

// find returns the sets for some values of one index, and the sum of their sizes.
func (x assumptionIndex) find(
	position int, values []string,
) (sets []*assumptionSet, count int) {
	for _, value := range values {
		if set := x[indexValue{position, value}]; set != nil {
			sets = append(sets, set)
			count += set.len()
		}
	}
	return sets, count
}

// membersOf iterates over the members of one set after the other.
func membersOf(sets []*assumptionSet) iter.Seq[*assumption] {
	return func(yield func(*assumption) bool) {
		for _, set := range sets {
			for a := range set.all {
				if !yield(a) {
					return
				}
			}
		}
	}
}

// assumptionSet holds the assumptions under one value. Most values have few,
// for which a slice takes less memory than a map. So the set begins as a
// slice, and becomes a map when it outgrows maxFew. At most one of the fields is
// set.
type assumptionSet struct {
	few  []*assumption // up to maxFew
	many map[*assumption]struct{}
}

// maxFew is the size above which an assumptionSet uses a map.
const maxFew = 64

func (s *assumptionSet) len() int { return len(s.few) + len(s.many) }

// all iterates over the members, in no particular order.
func (s *assumptionSet) all(yield func(*assumption) bool) {
	// One of the two is empty, so yield is never called again after it has returned
	// false.
	slices.Values(s.few)(yield)
	maps.Keys(s.many)(yield)
}

// add adds a member that the set lacks.
func (s *assumptionSet) add(m *assumption) {
	switch {
	case s.many != nil:
		s.many[m] = struct{}{}
	case len(s.few) < maxFew:
		s.few = append(s.few, m)
	default:
		s.many = map[*assumption]struct{}{m: {}}
		for _, member := range s.few {
			s.many[member] = struct{}{}
		}
		s.few = nil
	}
}

// remove removes a member, if the set has it.
func (s *assumptionSet) remove(m *assumption) {
	delete(s.many, m)
	s.few = slices.DeleteFunc(s.few, func(member *assumption) bool { return member == m })
}
