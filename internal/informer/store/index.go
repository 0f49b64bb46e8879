package store

import (
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// IndexFunc appends to dst the values under which an index keeps the object,
// and returns the result. It is called without the store's lock. If it fails or
// panics, the object is kept under Unindexed, and Stats counts the failure.
type IndexFunc func(dst []string, object *wire.Object) ([]string, error)

// Unindexed is the index value under which the objects are kept for which an
// IndexFunc has failed. The NUL byte keeps it apart from ordinary values.
const Unindexed = "\x00unindexed"

// index maps each value of an IndexFunc to a bucket of the records that have
// it. An index of pods by node, for example, has a bucket for each node. No
// bucket is empty.
//
// Each record also lists its buckets. So an update or deletion finds them
// without calling the function for the old object again.
type index struct {
	name      string
	indexFunc IndexFunc
	buckets   map[string]*indexBucket

	passesPanics bool // see Options.PassesPanics
}

// newIndex returns an index without records.
func (s *Store) newIndex(name string, indexFunc IndexFunc) *index {
	return &index{
		name:         name,
		indexFunc:    indexFunc,
		buckets:      map[string]*indexBucket{},
		passesPanics: s.passesPanics,
	}
}

// indexBucket holds the records under one value of an index.
type indexBucket struct {
	index *index
	// value is the bucket's key in index.buckets. It is a copy, because the
	// string from the IndexFunc may point into an object, and would keep all its
	// bytes in memory.
	value   string
	members recordSet
	// alone is the bucketList that holds only this bucket. All records that have
	// this bucket as their first share it, which saves each of them an
	// allocation.
	alone bucketList
}

// bucketList is a linked list of the buckets of a record, which begins with the
// bucket that was added last. It is immutable, so records can share its nodes.
// nil is the empty list.
type bucketList struct {
	bucket   *indexBucket
	previous *bucketList
}

// all iterates over the buckets, beginning with the one that was added last.
func (l *bucketList) all(yield func(*indexBucket) bool) {
	for l != nil && yield(l.bucket) {
		l = l.previous
	}
}

// without returns the list without the buckets of an index. It shares the parts
// that stay the same.
func (l *bucketList) without(x *index) *bucketList {
	if l == nil {
		return nil
	}

	previous := l.previous.without(x)
	switch {
	case l.bucket.index == x:
		return previous
	case previous == l.previous:
		return l
	}
	return &bucketList{bucket: l.bucket, previous: previous}
}

// computeValues calls the index function, and returns its values sorted and
// without repeats. It reuses the memory of dst. If the function fails or
// panics, the only value is Unindexed, and err says why.
func (x *index) computeValues(dst []string, object *wire.Object) (values []string, err error) {
	defer func() {
		if x.passesPanics {
			return
		}
		if r := recover(); r != nil {
			values = []string{Unindexed}
			err = fmt.Errorf("store: index %q panicked at %s: %v\n%s",
				x.name, object.Key(), r, debug.Stack())
		}
	}()

	values, err = x.indexFunc(dst[:0], object)
	if err != nil {
		err = fmt.Errorf("store: index %q at %s: %w", x.name, object.Key(), err)
		return []string{Unindexed}, err
	}

	slices.Sort(values)
	return slices.Compact(values), nil
}

// addTo puts r under a value of an index.
func (r *record) addTo(x *index, value string) {
	bucket, ok := x.buckets[value]
	if !ok {
		value = strings.Clone(value)
		bucket = &indexBucket{index: x, value: value}
		x.buckets[value] = bucket
		bucket.alone.bucket = bucket
	}

	bucket.members.add(r)
	if r.buckets == nil {
		r.buckets = &bucket.alone
	} else {
		r.buckets = &bucketList{bucket: bucket, previous: r.buckets}
	}
}

// remove takes r out of the bucket, and drops the bucket if it is then empty.
func (b *indexBucket) remove(r *record) {
	b.members.remove(r)
	if b.members.len() == 0 {
		delete(b.index.buckets, b.value)
	}
}

// shrink copies the maps, because a Go map never becomes smaller.
func (x *index) shrink() {
	buckets := make(map[string]*indexBucket, len(x.buckets))
	for value, bucket := range x.buckets {
		var smaller recordSet
		for r := range bucket.members.all {
			smaller.add(r)
		}
		bucket.members = smaller
		buckets[value] = bucket
	}
	x.buckets = buckets
}

// hasIndexValues reports whether r is in exactly the buckets of values, which
// has one sorted list for each index.
func (r *record) hasIndexValues(indexes []*index, values [][]string) bool {
	// The list has the last bucket first, so compare from the end.
	rest := r.buckets
	for i, x := range slices.Backward(indexes) {
		for _, value := range slices.Backward(values[i]) {
			isNext := rest != nil && rest.bucket.index == x && rest.bucket.value == value
			if !isNext {
				return false
			}
			rest = rest.previous
		}
	}
	return rest == nil
}

// setIndexValues moves r from its present buckets to those of values.
func (r *record) setIndexValues(indexes []*index, values [][]string) {
	for bucket := range r.buckets.all {
		bucket.remove(r)
	}
	r.buckets = nil

	for i, x := range indexes {
		for _, value := range values[i] {
			r.addTo(x, value)
		}
	}
}

// AddIndex adds an index of the present and all later objects. It fails if the
// name is taken.
//
// Reads may go on meanwhile, but nothing else may change the store, not even
// Assume. A Plan from before the call must not be stored after it, because it
// lacks the values of the new index.
func (w *Writer) AddIndex(name string, indexFunc IndexFunc) error {
	s := w.store
	if s.indexPosition(name) >= 0 {
		return fmt.Errorf("there is an index %q already", name)
	}

	x := s.newIndex(name, indexFunc)
	var failures []error
	compute := func(object *wire.Object) []string {
		values, err := x.computeValues(nil, object)
		if err != nil {
			failures = append(failures, err)
		}
		return values
	}

	// Build the index without the lock, so that reads go on meanwhile. That is
	// safe because readers use neither x nor record.buckets.
	for _, r := range s.records {
		for _, value := range compute(r.object) {
			r.addTo(x, value)
		}
	}

	// Assumed objects (see overlay) are in no bucket, and carry their values
	// themselves. Readers use those, so they are attached only under the lock.
	assumed := map[*assumption][]string{}
	for _, a := range s.overlay.entries {
		if a.object != nil {
			assumed[a] = compute(a.object)
		}
	}

	// Publish the complete index in one step.
	s.mu.Lock()
	defer s.mu.Unlock()
	for a, values := range assumed {
		a.indexed = append(a.indexed, values)
	}
	s.overlay.reindex()
	s.indexes = append(s.indexes, x)
	w.scratch = append(w.scratch, nil)
	w.indexGeneration++
	s.countIndexFailures(failures)
	return nil
}

// RemoveIndex removes an index, under the conditions of AddIndex. It ignores an
// unknown name.
func (w *Writer) RemoveIndex(name string) {
	s := w.store
	position := s.indexPosition(name)
	if position < 0 {
		return
	}

	// This needs no lock, because readers do not use record.buckets.
	for _, r := range s.records {
		r.buckets = r.buckets.without(s.indexes[position])
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.overlay.entries {
		if a.object != nil {
			a.indexed = slices.Delete(a.indexed, position, position+1)
		}
	}
	s.overlay.reindex()
	s.indexes = slices.Delete(s.indexes, position, position+1)
	w.scratch = slices.Delete(w.scratch, position, position+1)
	w.indexGeneration++
}

// memberSet holds what an index has under one value. Most values have few
// objects, for which a slice takes less memory than a map. So the set begins as a
// slice, and becomes a map when it outgrows MaxFew. At most one of the fields is
// set.
type memberSet[T comparable] struct {
	few  []T // up to MaxFew
	many map[T]struct{}
}

type recordSet = memberSet[*record]

// MaxFew is the size above which a memberSet uses a map.
const MaxFew = 64

func (s memberSet[T]) len() int { return len(s.few) + len(s.many) }

func (s memberSet[T]) has(m T) bool {
	_, isInMany := s.many[m]
	return isInMany || slices.Contains(s.few, m)
}

// all iterates over the members, in no particular order.
func (s memberSet[T]) all(yield func(T) bool) {
	// One of the two is empty, so yield is never called again after it has returned
	// false.
	slices.Values(s.few)(yield)
	maps.Keys(s.many)(yield)
}

// add adds a member that the set lacks.
func (s *memberSet[T]) add(m T) {
	switch {
	case s.many != nil:
		s.many[m] = struct{}{}
	case len(s.few) < MaxFew:
		s.few = append(s.few, m)
	default:
		s.many = map[T]struct{}{m: {}}
		for _, member := range s.few {
			s.many[member] = struct{}{}
		}
		s.few = nil
	}
}

// remove removes a member, if the set has it.
func (s *memberSet[T]) remove(m T) {
	delete(s.many, m)
	s.few = slices.DeleteFunc(s.few, func(member T) bool { return member == m })
}
