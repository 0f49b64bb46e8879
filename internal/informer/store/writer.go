package store

import (
	"bytes"
	"math"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// shrinkFrom is the size from which shrink copies the maps.
const shrinkFrom = 1024

// Writer is the write side of a Store. Only one goroutine may use it, but any
// may call Assume, AssumeAbsence, AssumeRemoval, GetStored and AllStored.
type Writer struct {
	store     *Store
	compactor wire.Compactor
	// round counts the calls of BeginList. A record with a lower round has not
	// been seen since the last list began.
	round uint64
	// consistent says whether that list is a consistent read.
	consistent bool
	// scratch and errs hold the results of the index functions for the current
	// object. scratch has one element for each index.
	scratch [][]string
	errs    []error
}

// Outcome says whether an object is stored.
type Outcome uint8

const (
	// Stored means that the object is the newest version.
	Stored Outcome = iota
	// Known means that the store already has this version.
	Known
	// Stale means that the store has a newer version.
	Stale
)

// Plan is a prepared change of one object.
type Plan struct {
	Outcome Outcome
	// Old is the version in the store, or nil.
	Old *wire.Object
	// New is the object, or the copy that Store will keep.
	New *wire.Object

	record *record
	// indexed and indexFailures are the results of the index functions. They are
	// the Writer's scratch memory, except in the plans of PrepareAll.
	indexed       [][]string
	indexFailures []error
}

// Prepare compares an object with the store, and calls the index functions. These
// are the user's code, so the caller should not hold a lock. Store must follow
// before any other change.
//
// Versions are compared as integers. Other versions count as newer if they
// differ. The same version with other content counts as newer: some servers use
// versions again.
//
// listed says that the object comes from a list. It then also replaces a newer
// version, unless the key has changed since BeginList.
func (w *Writer) Prepare(object *wire.Object, listed bool) Plan {
	p := w.compare(object, listed)
	if p.Outcome != Stored {
		return p
	}
	return w.complete(p)
}

// NoteListed is the first half of Prepare, for an object of a list that will be
// stored later. If the Outcome is Stored, keep the plan's New for PrepareAll.
func (w *Writer) NoteListed(object *wire.Object) Plan {
	const listed = true
	p := w.compare(object, listed)
	if p.Outcome == Stored {
		p.New = w.compactor.Compact(p.New, p.Old)
	}
	return p
}

// compare sets the Outcome of a plan, and marks a record that stays as listed.
func (w *Writer) compare(object *wire.Object, listed bool) Plan {
	// Only this goroutine changes the records, so it reads them without the lock.
	p := Plan{New: object, record: w.store.records[object.Key()]}
	if p.record != nil {
		p.Old = p.record.object

		// A list may take an object back to an older version, as after a restore, but
		// must not undo a change that has arrived since it began.
		mayGoBack := listed && p.record.round != w.round
		switch order := compareVersions(p.Old, object); {
		case order == 0 && sameContent(p.Old, object):
			p.Outcome = Known
		case order > 0 && !mayGoBack:
			p.Outcome = Stale
		}

		// The record stays, so Unlisted must not report it.
		if p.Outcome != Stored {
			p.record.round = w.round
		}
	}
	return p
}

// PrepareOverwrite is like Prepare, but stores the object whatever its version.
func (w *Writer) PrepareOverwrite(object *wire.Object) Plan {
	k := object.Key()
	return w.complete(Plan{Old: w.store.recordedObject(k), New: object, record: w.store.records[k]})
}

// PrepareAll is PrepareOverwrite for objects that are stored in one step. Their
// keys must differ.
func (w *Writer) PrepareAll(objects []*wire.Object) []Plan {
	plans := make([]Plan, len(objects))
	for at, object := range objects {
		plans[at] = w.PrepareOverwrite(object)

		// The plan keeps the scratch memory, so the next one needs its own.
		w.scratch = make([][]string, len(w.scratch))
		w.errs = nil
	}
	return plans
}

// complete compacts the new object of a plan, and computes its index values.
func (w *Writer) complete(p Plan) Plan {
	p.New = w.compactor.Compact(p.New, p.Old)
	w.computeIndexes(p.New)
	p.indexed = w.scratch
	p.indexFailures = w.errs
	return p
}

// HasFixedVersion reports whether the store has objects, and a sample of them
// all have the version of object. Some aggregated APIs never change it.
func (w *Writer) HasFixedVersion(object *wire.Object) bool {
	const sampleSize = 8

	n := 0
	for _, r := range w.store.records {
		n++
		if n > sampleSize || r.object.Version() != object.Version() {
			return n > sampleSize
		}
	}
	return n > 0
}

// Store carries out a plan. It changes nothing unless the Outcome is Stored.
// It may replace the plan's New by an equal object, as EndList does too.
func (w *Writer) Store(p *Plan) {
	if p.Outcome != Stored {
		return
	}

	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	p.New = w.store.overlay.reuse(p.New)
	w.storeLocked(*p)
}

// storeLocked updates the record and the indexes. The caller holds Store.mu.
func (w *Writer) storeLocked(p Plan) {
	s := w.store
	r := p.record
	if r == nil {
		r = new(record)
		s.records[p.New.Key()] = r
		s.peak = max(s.peak, len(s.records))
	}

	r.object = p.New
	r.round = w.round
	s.bytes += p.New.Size() - sizeOf(p.Old)

	if !r.hasIndexValues(s.indexes, p.indexed) {
		r.setIndexValues(s.indexes, p.indexed)
	}
	s.countIndexFailures(p.indexFailures)
}

// Overwrite deletes keys and carries out plans, in one step for readers. It also
// drops what was assumed of these keys, so that readers see exactly the result.
func (w *Writer) Overwrite(deleted []watch.Key, plans []Plan) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()

	forget := func(k watch.Key) {
		s.overlay.takeUpTo(k, math.MaxUint64)
		delete(s.overlay.tombstones, k)
	}
	for _, k := range deleted {
		s.deleteLocked(k)
		forget(k)
	}
	for _, p := range plans {
		w.storeLocked(p)
		forget(p.New.Key())
	}
}

// Put calls Prepare and Store.
func (w *Writer) Put(object *wire.Object, listed bool) Plan {
	p := w.Prepare(object, listed)
	w.Store(&p)
	return p
}

// compareVersions returns 0 for the same version of one object, and 1 if a is
// newer. In all other cases it returns -1, so that b counts as newer if the
// versions cannot be ordered.
func compareVersions(a, b *wire.Object) int {
	x, y := a.Version(), b.Version()
	switch {
	case y.Older(x):
		return 1
	case x == y && x != (wire.Version{}) && a.UID() == b.UID():
		return 0
	}
	return -1
}

// sameContent compares two objects of one version. In JSON, objects of a watch
// have kind and apiVersion, and those of a list do not.
func sameContent(a, b *wire.Object) bool {
	switch {
	case a.Equal(b):
		return true
	case a.Encoding() != wire.JSON || b.Encoding() != wire.JSON:
		return false
	case a.Size() < b.Size():
		a, b = b, a
	}

	// The longer one must be the shorter one with its type in front:
	//
	//	{"kind":"Pod","apiVersion":"v1","metadata":{...}}
	//	                               {"metadata":{...}}
	long, short := a.AppendBytes(nil), b.AppendBytes(nil)
	more, ok := bytes.CutSuffix(long, short[1:])
	beginsWithType := bytes.HasPrefix(more, []byte(`{"kind":`)) ||
		bytes.HasPrefix(more, []byte(`{"apiVersion":`))
	return ok && beginsWithType
}

// computeIndexes calls the index functions, and leaves their results in
// w.scratch and w.errs.
func (w *Writer) computeIndexes(object *wire.Object) {
	w.errs = w.errs[:0]
	for i, x := range w.store.indexes {
		values, err := x.computeValues(w.scratch[i], object)
		if err != nil {
			w.errs = append(w.errs, err)
		}
		w.scratch[i] = values
	}
}

// countIndexFailures counts failures of index functions. The caller holds mu.
func (s *Store) countIndexFailures(errs []error) {
	s.failed += uint64(len(errs))
	if len(errs) > 0 {
		s.lastErr = errs[len(errs)-1]
	}
}

// GetStored returns the stored version of a key, or nil, without responses from
// Assume.
func (w *Writer) GetStored(k watch.Key) *wire.Object {
	s := w.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	if r := s.records[k]; r != nil {
		return r.object
	}
	return nil
}

// AllStored returns all stored versions, without responses from Assume.
func (w *Writer) AllStored() []*wire.Object {
	s := w.store
	s.mu.RLock()
	defer s.mu.RUnlock()

	objects := make([]*wire.Object, 0, len(s.records))
	for _, r := range s.records {
		objects = append(objects, r.object)
	}
	return objects
}

// IndexedStored is like AllStored for the objects that an index has under some
// values. The index must exist.
func (w *Writer) IndexedStored(name string, values ...string) (objects []*wire.Object) {
	s := w.store
	s.mu.RLock()
	defer s.mu.RUnlock()

	for _, value := range values {
		for r := range s.members(name, value).all {
			objects = append(objects, r.object)
		}
	}
	return objects
}

// Delete removes a key and returns its object, or nil.
func (w *Writer) Delete(k watch.Key) *wire.Object {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	return w.store.deleteLocked(k)
}

// DeleteAt is Delete and Confirm for an event of the watch.
func (w *Writer) DeleteAt(k watch.Key, version wire.Version) (old *wire.Object, skipped []Skipped) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()

	// No record is left to compare a late response with, and that response must
	// not bring the object back before the caller gets to Advance.
	s.overlay.reached = max(s.overlay.reached, version.Number())
	return s.deleteLocked(k), s.overlay.confirm(k, version.Number())
}

func (s *Store) deleteLocked(k watch.Key) *wire.Object {
	r := s.records[k]
	if r == nil {
		return nil
	}

	delete(s.records, k)
	s.bytes -= r.object.Size()
	for under := range r.buckets.all {
		under.remove(r)
	}
	s.shrink(s.peak / 4)
	return r.object
}

// Shrink frees memory sooner than Delete does. It is for objects that are not
// expected to return.
func (w *Writer) Shrink() {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shrink(s.peak * 7 / 8)
}

// shrink copies the maps if at most limit objects are left, because a Go map
// never gives memory back. The caller holds mu.
func (s *Store) shrink(limit int) {
	if s.peak < shrinkFrom || len(s.records) > limit {
		return
	}

	records := make(map[watch.Key]*record, len(s.records))
	for k, r := range s.records {
		records[k] = r
	}
	s.records = records
	s.peak = len(records)

	for _, x := range s.indexes {
		x.shrink()
	}
}

// BeginList starts a list. The store keeps its content until EndList. A
// consistent list shows the server's state after this call.
func (w *Writer) BeginList(consistent bool) {
	w.round++
	w.consistent = consistent
	if consistent {
		w.store.mu.Lock()
		defer w.store.mu.Unlock()
		w.store.overlay.lists++
	}
}

// EndList deletes keys, carries out plans and advances to the version of a list,
// all in one step for readers. It returns the assumed states that the list has
// skipped. hasForgotten says that there were more than the overlay could keep.
func (w *Writer) EndList(
	version wire.Version, deleted []watch.Key, plans []Plan,
) (skipped []Skipped, hasForgotten bool) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	hasForgotten = s.overlay.forgotten > s.version.Number()

	for _, k := range deleted {
		s.deleteLocked(k)
	}
	for at := range plans {
		plans[at].New = s.overlay.reuse(plans[at].New)
		w.storeLocked(plans[at])
	}

	if w.consistent {
		skipped = w.dropContradicted(version.Number())
	}
	skipped = append(skipped, s.advance(version)...)

	// A state that the list itself has delivered was not skipped.
	isListed := func(state Skipped) bool {
		listed := s.recordedObject(state.Key)
		return state.Object != nil && listed != nil && compareVersions(state.Object, listed) == 0
	}
	return slices.DeleteFunc(skipped, isListed), hasForgotten
}

// HasObjects reports whether any object is stored.
func (w *Writer) HasObjects() bool { return len(w.store.records) > 0 }

// HasAssumptions reports whether any assumed state waits for the watch.
func (w *Writer) HasAssumptions() bool {
	w.store.mu.RLock()
	defer w.store.mu.RUnlock()
	return len(w.store.overlay.entries) > 0
}

// Unlisted returns the keys that have not been stored or confirmed since
// BeginList.
func (w *Writer) Unlisted() []watch.Key {
	var keys []watch.Key
	for k, r := range w.store.records {
		if r.round != w.round {
			keys = append(keys, k)
		}
	}
	return keys
}

// Advance sets the version up to which the store has every change. It drops and
// returns the assumptions up to that version, which no event has confirmed. The
// version may become lower, because a server may be restored from a backup.
func (w *Writer) Advance(version wire.Version) []Skipped {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	return w.store.advance(version)
}
