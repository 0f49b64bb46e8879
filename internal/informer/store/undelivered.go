package store

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// This file is about assumptions that the watch does not deliver. A relist may skip them. Or they are wrong, for example
// because a proxy has sent the write to another cluster.

// assumedState is an assumed state of a key. Its object is nil for an absence.
type assumedState struct {
	version uint64
	object  *wire.Object
}

// Withdrawn lists assumed states of a key that were dropped without a watch event, although readers may have seen them.
// A nil state means that the object was assumed absent.
type Withdrawn struct {
	Key    watch.Key
	States []*wire.Object
}

// TakeSkipped handles a change of a key that has just been stored, with its version. It returns the earlier states
// that readers may have seen and the watch has not delivered, the oldest first. nil stands for an absence.
func (w *Writer) TakeSkipped(k watch.Key, version uint64) []*wire.Object {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.overlay.entries[k]
	if e == nil || version == 0 {
		return nil
	}
	skipped := s.overlay.takeUndelivered(e, version-1)
	s.overlay.takeUndelivered(e, version)
	if e.version <= version { // a handler of the change must not read it
		s.dropEntry(e)
	}
	return skipped
}

// takeUndelivered removes and returns the states of an entry up to a version.
func (o *overlay) takeUndelivered(e *assumption, version uint64) (objects []*wire.Object) {
	for _, s := range e.undelivered {
		if s.version > version {
			break
		}
		objects = append(objects, s.object)
		o.bytes -= sizeOf(s.object)
	}
	e.undelivered = slices.Delete(e.undelivered, 0, len(objects))
	return objects
}

// TakeWithdrawn returns what EndList and Advance have withdrawn since its last call.
func (w *Writer) TakeWithdrawn() []Withdrawn {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	withdrawn := s.withdrawn
	s.withdrawn = nil
	return withdrawn
}

func (s *Store) noteWithdrawn(k watch.Key, states ...*wire.Object) {
	if s.keepsUndelivered && len(states) > 0 {
		s.withdrawn = append(s.withdrawn, Withdrawn{k, states})
	}
}

func (s *Store) withdrawTombstone(t *tombstone) {
	if t.hides(s.recordedObject(t.key)) {
		s.noteWithdrawn(t.key, nil)
	}
	delete(s.overlay.tombstones, t.key)
}

// An assumption is overdue when the watch has made progress in overduePeriods later periods. That takes five to ten
// minutes, since a quiet watch has a bookmark each minute. An outage counts as one period.
const (
	minPeriod      = 30 * time.Second
	overduePeriods = 10
)

// NoteProgress notes an event or a bookmark of the watch. Once in each period, it reports whether an overdue
// assumption changes what readers see. Only a consistent list can tell whether it is wrong, or the watch is slow.
func (w *Writer) NoteProgress(now time.Time) (hasOverdue bool) {
	s := w.store
	if now.Sub(s.periodBegan) < minPeriod {
		return false
	}
	s.periodBegan = now
	s.mu.Lock()
	defer s.mu.Unlock()
	s.period++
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
