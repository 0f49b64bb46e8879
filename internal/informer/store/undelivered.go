package store

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// An assumption is the result of an own write, which readers see ahead of the
// watch: see overlay. Usually an event confirms it soon. This file finds those
// that the watch does not deliver. A relist may skip them, and handlers must
// then get them in another way. Or they are wrong, for example because a proxy
// has sent the write to another cluster.

// Skipped is an assumed state that has left the overlay without an event of the
// watch. Readers may have seen it.
type Skipped struct {
	Key watch.Key
	// Object is nil if the key was assumed to have no object.
	Object *wire.Object
	// Version orders the states of all keys.
	Version uint64
}

// Confirm drops the assumptions of a key after an event of the watch has been
// stored. It returns those that are older than the event.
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
	e := o.entries[k]
	for e != nil && e.older != nil {
		e = e.older
	}

	for ; e != nil && e.version <= version; e = e.newer {
		taken = append(taken, Skipped{Key: e.key, Object: e.object, Version: e.version})
		o.remove(e)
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

// These bounds keep a long outage from filling the overlay with the history of
// a few objects. Beyond maxHistoryBytes, a key keeps only its last state.
const (
	maxStatesOfKey  = 16
	maxHistoryBytes = 1 << 20
)

// limitHistory forgets the oldest states of a key after a new one was added.
func (o *overlay) limitHistory(newest *assumption) {
	limit := maxStatesOfKey
	if o.bytes > maxHistoryBytes {
		limit = 1
	}

	// The last state with an object always stays, even if an absence follows it.
	// A controller that has created the object may be waiting for its event.
	kept := 0
	for e := newest; e != nil; e = e.older {
		if kept == limit {
			o.forgotten = max(o.forgotten, e.version)
			o.takeUpTo(e.key, e.version)
			return
		}
		if e.object != nil {
			kept++
		}
	}
}

// An assumption is overdue when the watch has made progress in overduePeriods
// later periods. That takes five to ten minutes, since a quiet watch has a
// bookmark each minute. An outage counts as one period.
const (
	minPeriod      = 30 * time.Second
	overduePeriods = 10
)

// NoteProgress records an event or a bookmark of the watch, and begins a new
// period if minPeriod has passed. In that case it returns true if an overdue
// assumption changes what readers see. Only a consistent list can tell whether
// the assumption is wrong or the watch is slow.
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
	for k, e := range s.overlay.entries {
		if s.period-e.period > overduePeriods && s.newestObject(k) != s.recordedObject(k) {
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
