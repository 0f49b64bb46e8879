package store

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// An assumption is the result of a write of this process, which readers see
// ahead of the watch: see overlay. Usually an event soon confirms it. This file
// removes the confirmed assumptions, and deals with those that the watch does
// not deliver. There are two reasons why it may not:
//
// A relist may skip the state. It is then returned as a Skipped, so that the
// informer can still pass it to the handlers.
//
// Or the assumption is wrong, for example because a proxy has sent the write to
// another cluster. NoteProgress eventually reports it as overdue.

// Skipped is an assumed state that has left the overlay without an event of the
// watch. Readers may have seen it.
type Skipped struct {
	Key watch.Key
	// Object is nil if the key was assumed to have no object.
	Object *wire.Object
	// Version is the resourceVersion of the state, which orders the states of all
	// keys. It is math.MaxUint64 for a deletion whose version is unknown.
	Version uint64
}

// Confirm is called after an event of the watch has been stored. It drops the
// assumptions of the event's key up to the event's version, and returns those
// that are older than the event, because the watch has skipped them.
func (w *Writer) Confirm(k watch.Key, version wire.Version) []Skipped {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	return w.store.overlay.confirm(k, version.Number())
}

// confirm implements Writer.Confirm. The caller holds Store.mu.
func (o *overlay) confirm(k watch.Key, version uint64) []Skipped {
	// A version that is not an integer cannot be compared with the assumptions.
	if version == 0 {
		return nil
	}

	// The state at exactly this version has just been delivered, so it is dropped
	// without counting as skipped.
	skipped := o.takeUpTo(k, version-1)
	o.takeUpTo(k, version)
	return skipped
}

// takeUpTo removes and returns the assumptions of a key up to a version.
func (o *overlay) takeUpTo(k watch.Key, version uint64) (taken []Skipped) {
	// Begin with the oldest, because the newest of a key must be the last to go.
	a := o.entries[k]
	for a != nil && a.older != nil {
		a = a.older
	}

	for ; a != nil && a.version <= version; a = a.newer {
		taken = append(taken, Skipped{Key: a.key, Object: a.object, Version: a.version})
		o.remove(a)
	}
	return taken
}

// takeAllUpTo is takeUpTo for all keys.
func (o *overlay) takeAllUpTo(version uint64) (taken []Skipped) {
	for len(o.byVersion) > 0 && o.byVersion[0].version <= version {
		first := o.byVersion[0]
		taken = append(taken, o.takeUpTo(first.key, first.version)...)
	}
	return taken
}

// These bounds keep a long outage of the watch from filling the overlay with
// the history of a few objects.
const (
	// maxStatesOfKey is the number of assumed objects that a key keeps. Absences
	// do not count.
	maxStatesOfKey = 16

	// maxHistoryBytes is the size of all assumed objects above which a key that
	// is written again keeps only its last object.
	maxHistoryBytes = 1 << 20
)

// limitHistory forgets the oldest states of a key after newest was added, if
// the key exceeds the bounds above. It notes that in o.forgotten, so that
// handlers can be told that they have missed changes.
func (o *overlay) limitHistory(newest *assumption) {
	limit := maxStatesOfKey
	if o.bytes > maxHistoryBytes {
		limit = 1
	}

	// The last state with an object always stays, even if an absence follows it.
	// A controller that has created the object may be waiting for its event.
	kept := 0
	for a := newest; a != nil; a = a.older {
		if kept == limit {
			o.forgotten = max(o.forgotten, a.version)
			o.takeUpTo(a.key, a.version)
			return
		}
		if a.object != nil {
			kept++
		}
	}
}

// The age of an assumption is measured in periods, so that time in which the
// watch is down does not count. A new period begins with the first event or
// bookmark that comes at least minPeriod after the start of the previous one,
// so a whole outage is a single period.
//
// An assumption is overdue when it is more than overduePeriods old. That takes
// about five minutes on a busy watch, and ten on a quiet one, which gets a
// bookmark each minute.
const (
	minPeriod      = 30 * time.Second
	overduePeriods = 10
)

// NoteProgress records that the watch has delivered an event or a bookmark, and
// begins a new period if minPeriod has passed. At the start of a period, it
// returns true if an overdue assumption or tombstone changes what readers see.
// The caller should then make a consistent list, because only that can tell
// whether the assumption is wrong or the watch is slow.
func (w *Writer) NoteProgress(now time.Time) (hasOverdue bool) {
	s := w.store
	if now.Sub(s.periodBegan) < minPeriod {
		return false
	}
	s.periodBegan = now

	s.mu.Lock()
	defer s.mu.Unlock()
	s.period++
	return s.hasOverdue()
}

// hasOverdue reports whether an overdue assumption or tombstone changes what
// readers see. The caller holds mu.
func (s *Store) hasOverdue() bool {
	for k, a := range s.overlay.entries {
		if s.period-a.period > overduePeriods && s.newestObject(k) != s.recordedObject(k) {
			return true
		}
	}
	for k, t := range s.overlay.tombstones {
		if s.period-t.period > overduePeriods && t.hides(s.recordedObject(k)) {
			return true
		}
	}
	return false
}
