package store

import (
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// IndexFunc appends to dst the values under which an index keeps the object,
// and returns the result. It is called without the store's lock. If it fails or
// panics, the object is kept under Unindexed, and Stats counts the failure.
type IndexFunc func(dst []string, object *wire.Object) ([]string, error)

// Unindexed is the index value under which the objects are kept for which an
// IndexFunc has failed. The NUL byte keeps it apart from ordinary values.
const Unindexed = "\x00unindexed"

// index keeps the records under the values of an IndexFunc.
type index struct {
	name      string
	indexFunc IndexFunc
	*bucketTable

	passesPanics bool // see Options.PassesPanics
}

// newIndex returns an index without records.
func (s *Store) newIndex(name string, indexFunc IndexFunc) *index {
	return &index{
		name:         name,
		indexFunc:    indexFunc,
		bucketTable:  new(bucketTable),
		passesPanics: s.passesPanics,
	}
}

// put moves a record to the buckets of values, which come from computeValues.
func (x *index) put(r recordID, values []string) {
	x.setValues(r, values)
	if x.isWasteful() {
		x.bucketTable = x.copied(func(same recordID) recordID { return same })
	}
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

	// Build the index without the lock, so that reads go on meanwhile. They do not
	// know x yet.
	for i, r := range s.records.all {
		x.put(i, compute(r.object))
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
