package store

import (
	"maps"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// overlay has the server's responses to writes that the watch has not delivered yet. Readers see
// them instead of the records. An entry is dropped when the records reach its version: they
// then have the write, and any later change or deletion.
//
// Guarded by Store.mu.
type overlay struct {
	reached uint64 // the records have, or are getting, every change up to it; 0: unknown
	lists   uint64 // number of consistent lists that have begun
	entries map[watch.Key]*observedWrite
}

type observedWrite struct {
	object  *wire.Object
	version uint64
	lists   uint64     // overlay.lists at that time
	indexed [][]string // the values by index
}

// Observe adds the server's response to a write, so that reads see it before the watch delivers
// it. The response is dropped when the store reaches its version. Observe returns false if it
// ignores the response: before the first complete list, if the store is as new, or if the version
// is not an integer. It calls the index functions without a lock.
func (w *Writer) Observe(object *wire.Object) bool {
	version := object.Version().Number()
	if version == 0 {
		return false
	}
	object = object.Clone()
	s := w.store
	e := &observedWrite{object: object, version: version, indexed: make([][]string, len(s.indexes))}
	var failures []error
	for i, x := range s.indexes {
		values, err := x.computeValues(nil, object)
		if err != nil {
			failures = append(failures, err)
		}
		e.indexed[i] = values
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.overlay.reached == 0 || version <= s.overlay.reached || version <= versionOf(s.visibleObject(object.Key())) {
		return false
	}
	if s.overlay.entries == nil {
		s.overlay.entries = map[watch.Key]*observedWrite{}
	}
	e.lists = s.overlay.lists
	s.overlay.entries[object.Key()] = e
	s.countIndexFailures(failures)
	return true
}

// AnnounceVersion announces a change at a version. From now on Observe ignores responses up to it. Advance
// follows when the store has the change.
func (w *Writer) AnnounceVersion(version wire.Version) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overlay.reached = max(s.overlay.reached, version.Number())
}

// pruneOverlayAfterList handles the end of a list. A consistent list that began after a response includes that
// write. If its version is lower, the server was restored from a backup, and the response is
// dropped.
func (s *Store) pruneOverlayAfterList(version uint64, consistent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := &s.overlay
	o.reached = max(o.reached, version)
	maps.DeleteFunc(o.entries, func(_ watch.Key, e *observedWrite) bool {
		return consistent && e.lists < o.lists && e.version > version
	})
}

// pruneOverlay drops the responses up to a version. The caller holds mu.
func (s *Store) pruneOverlay(version uint64) {
	o := &s.overlay
	if version < o.reached {
		clear(o.entries) // the server was restored from a backup
	}
	maps.DeleteFunc(o.entries, func(_ watch.Key, e *observedWrite) bool { return e.version <= version })
	if len(o.entries) == 0 {
		o.entries = nil // a Go map never becomes smaller
	}
}

// visibleObject returns the version that readers see, or nil.
func (s *Store) visibleObject(k watch.Key) *wire.Object {
	var known *wire.Object
	if r := s.records[k]; r != nil {
		known = r.object
	}
	if e := s.overlay.entries[k]; e != nil && e.version > versionOf(known) {
		return e.object
	}
	return known
}

// isOverlaid reports whether readers see a response instead of the record.
func (s *Store) isOverlaid(r *record) bool {
	return len(s.overlay.entries) > 0 && s.visibleObject(r.object.Key()) != r.object
}

// visibleWrites iterates over the responses that readers see.
func (s *Store) visibleWrites(yield func(*observedWrite) bool) {
	for k, e := range s.overlay.entries {
		if s.visibleObject(k) == e.object && !yield(e) {
			return
		}
	}
}

// visibleCount returns the number of objects that readers see.
func (s *Store) visibleCount() int {
	n := len(s.records)
	for k := range s.overlay.entries {
		if s.records[k] == nil {
			n++
		}
	}
	return n
}

// versionOf returns 0 for nil, and for a version that is not an integer.
func versionOf(object *wire.Object) uint64 {
	if object == nil {
		return 0
	}
	return object.Version().Number()
}
