package store

import (
	"bytes"

	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// shrinkFrom is the size from which shrink copies the maps.
const shrinkFrom = 1024

// Writer has the writing methods. It is for one goroutine, except for the methods that assume, GetStored
// and AllStored.
type Writer struct {
	store      *Store
	compactor  wire.Compactor
	round      uint64
	consistent bool       // the argument of BeginList
	scratch    [][]string // the index values of the current object
	errs       []error
}

// Outcome says whether an object is stored.
type Outcome uint8

const (
	// Stored: the object is the newest version.
	Stored Outcome = iota
	// Known: the store already has this version.
	Known
	// Stale: the store has a newer version.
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
}

// Prepare compares an object with the store, and calls the index functions. These
// are the user's code, so the caller should not hold a lock. Store must follow
// before any other change.
//
// Versions are compared as integers. Other versions count as newer if they differ.
// The same version with other content counts as newer: some servers use versions again.
//
// listed says that the object comes from a list. It then also replaces a newer
// version, unless the key has changed since BeginList.
func (w *Writer) Prepare(object *wire.Object, listed bool) Plan {
	p := Plan{New: object, record: w.store.records[object.Key()]} // only the writer writes: no lock to read
	if p.record != nil {
		p.Old = p.record.object
		listed = listed && p.record.round != w.round
		switch order := compareVersions(p.Old, object); {
		case order == 0 && sameContent(p.Old, object):
			p.Outcome = Known
		case order > 0 && !listed:
			p.Outcome = Stale
		}
		if p.Outcome != Stored {
			p.record.round = w.round
			return p
		}
	}
	return w.complete(p)
}

// PrepareOverwrite is like Prepare, but stores the object whatever its version.
func (w *Writer) PrepareOverwrite(object *wire.Object) Plan {
	k := object.Key()
	return w.complete(Plan{Old: w.store.recordedObject(k), New: object, record: w.store.records[k]})
}

func (w *Writer) complete(p Plan) Plan {
	p.New = w.compactor.Compact(p.New, p.Old)
	w.computeIndexes(p.New)
	return p
}

// HasFixedVersion reports whether the store has objects, and a sample of them all have the version
// of object. Some aggregated APIs never change it.
func (w *Writer) HasFixedVersion(object *wire.Object) bool {
	n := 0
	for _, r := range w.store.records {
		n++
		if n > 8 || r.object.Version() != object.Version() {
			return n > 8
		}
	}
	return n > 0
}

// Store carries out a plan. It changes nothing unless the Outcome is Stored.
func (w *Writer) Store(p Plan) {
	if p.Outcome != Stored {
		return
	}
	s, r := w.store, p.record
	if r == nil {
		r = new(record)
	}
	r.round = w.round
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.Old != nil {
		s.bytes -= p.Old.Size()
	}
	s.bytes += p.New.Size()
	r.object = p.New
	if p.record == nil {
		s.records[p.New.Key()] = r
		s.peak = max(s.peak, len(s.records))
	}
	if !r.hasIndexValues(s.indexes, w.scratch) {
		r.setIndexValues(s.indexes, w.scratch)
	}
	if len(w.errs) > 0 {
		s.countIndexFailures(w.errs)
	}
}

// Put calls Prepare and Store.
func (w *Writer) Put(object *wire.Object, listed bool) Plan {
	p := w.Prepare(object, listed)
	w.Store(p)
	return p
}

// compareVersions returns 0 for the same version of one object, and 1 if a is newer.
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

// sameContent compares two objects of one version. In JSON, objects of a watch have kind and
// apiVersion, and those of a list do not.
func sameContent(a, b *wire.Object) bool {
	switch {
	case a.Equal(b):
		return true
	case a.Encoding() != wire.JSON || b.Encoding() != wire.JSON:
		return false
	case a.Size() < b.Size():
		a, b = b, a
	}
	long, short := a.AppendBytes(nil), b.AppendBytes(nil)
	more, ok := bytes.CutSuffix(long, short[1:])
	return ok && (bytes.HasPrefix(more, []byte(`{"kind":`)) || bytes.HasPrefix(more, []byte(`{"apiVersion":`)))
}

// computeIndexes calls the index functions.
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

// GetStored returns the stored version of a key, or nil, without responses from Assume.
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

// IndexedStored is like AllStored for the objects that an index has under some values. The index must exist.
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

// Delete removes a key and returns its version, or nil.
func (w *Writer) Delete(k watch.Key) *wire.Object {
	s := w.store
	r := s.records[k]
	if r == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.records, k)
	s.bytes -= r.object.Size()
	for under := range r.buckets.all {
		under.remove(r)
	}
	s.shrink(s.peak / 4)
	return r.object
}

// Shrink frees memory sooner than Delete does. It is for objects that are not expected to return.
func (w *Writer) Shrink() {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shrink(s.peak * 7 / 8)
}

// shrink copies the maps if at most limit objects are left. The caller holds mu.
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

// BeginList starts a list. The store keeps its content until EndList. A consistent list shows the
// server's state after this call.
func (w *Writer) BeginList(consistent bool) {
	w.round++
	w.consistent = consistent
	if consistent {
		w.store.mu.Lock()
		defer w.store.mu.Unlock()
		w.store.overlay.lists++
	}
}

// EndList ends a list at a version. The caller also deletes the Unlisted keys, and then calls Advance.
func (w *Writer) EndList(version wire.Version) { w.pruneOverlayAfterList(version.Number()) }

// Unlisted returns the keys that have not been stored or confirmed since BeginList.
func (w *Writer) Unlisted() []watch.Key {
	var keys []watch.Key
	for k, r := range w.store.records {
		if r.round != w.round {
			keys = append(keys, k)
		}
	}
	return keys
}

// Advance sets the version up to which the store has every change, and drops the assumptions up to it. The version may
// become lower: a server may be restored from a backup.
func (w *Writer) Advance(version wire.Version) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version = version
	s.pruneOverlay(version.Number())
}
