package store

import (
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// This file decides what readers see of a key. There may be a record from the
// watch, an assumption from the response to a write, and a tombstone from a
// deletion. The newer of the record and the assumption wins, unless the
// tombstone hides it.
//
// The callers hold Store.mu. Only the Writer may call recordedObject without
// it.

// recordedObject returns the object of a key without regard to the overlay, or
// nil.
func (s *Store) recordedObject(k watch.Key) *wire.Object {
	if r := s.records.get(k); r != nil {
		return r.object
	}
	return nil
}

// newestObject returns the object of a key's record or assumption, whichever is
// newer, without regard to tombstones. It returns nil if there is neither, or
// if the newer one is an assumed absence.
func (s *Store) newestObject(k watch.Key) *wire.Object {
	recorded := s.recordedObject(k)
	if a := s.overlay.entries[k]; a != nil && a.version > versionOf(recorded) {
		return a.object
	}
	return recorded
}

// visibleObject returns the version that readers see, or nil.
func (s *Store) visibleObject(k watch.Key) *wire.Object {
	object := s.newestObject(k)
	if t := s.overlay.tombstones[k]; t != nil && t.hides(object) {
		return nil
	}
	return object
}

// isOverlaid reports whether readers see something other than the record.
func (s *Store) isOverlaid(r *record) bool { return r.mayBeOverlaid && s.isHidden(r.object) }

// isHidden reports whether the overlay hides or replaces a recorded object.
func (s *Store) isHidden(object *wire.Object) bool {
	k := object.Key()
	mayDiffer := s.overlay.entries[k] != nil || s.overlay.tombstones[k] != nil
	return mayDiffer && s.visibleObject(k) != object
}

// markOverlaid must be called when a key gets an assumption or a tombstone.
func (s *Store) markOverlaid(k watch.Key) {
	if r := s.records.get(k); r != nil {
		r.mayBeOverlaid = s.isHidden(r.object)
	}
}

// showsInsteadOfRecord reports whether readers see the object of an assumption,
// and would not find that object among the records. Between Writer.Store and
// Writer.Confirm, the record and the assumption may hold the same object, which
// a list must not return twice.
func (s *Store) showsInsteadOfRecord(a *assumption) bool {
	return s.visibleObject(a.key) == a.object && s.recordedObject(a.key) != a.object
}

// visibleAssumptions iterates over the assumed objects that readers see.
func (s *Store) visibleAssumptions(yield func(*assumption) bool) {
	for _, a := range s.overlay.entries {
		isVisible := a.object != nil && s.showsInsteadOfRecord(a)
		if isVisible && !yield(a) {
			return
		}
	}
}

// visibleCount returns the number of objects that readers see.
func (s *Store) visibleCount() int {
	n := s.records.len()

	// correct replaces the record of a key in n by what readers see of that key.
	correct := func(k watch.Key) {
		if s.records.get(k) != nil {
			n--
		}
		if s.visibleObject(k) != nil {
			n++
		}
	}

	// Correct the number once for each key that the overlay mentions.
	for k := range s.overlay.entries {
		correct(k)
	}
	for k := range s.overlay.tombstones {
		if s.overlay.entries[k] == nil {
			correct(k)
		}
	}
	return n
}
