package engine

import (
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// Author says who made a change. It is a guess from managedFields.
type Author uint8

// The authors of a change.
const (
	Unknown Author = iota
	Foreign
	Own
)

// fieldManager is the name under which the program writes. It is safe for concurrent use.
type fieldManager struct {
	name string
	// confirmed is set once the program is known to write under name. Until then a change of another
	// manager may be its own.
	confirmed atomic.Bool
}

// authorOf returns the author of a cause. It decodes the metadata of a change.
func (m *fieldManager) authorOf(cause *observe.Cause) Author {
	if !cause.IsChange() {
		return Foreign
	}
	writers, certain := cause.Writers()
	own := 0
	for _, w := range writers {
		if w.Manager == m.name {
			own++
		}
	}
	switch {
	case len(writers) == 0:
		return Unknown
	case own == len(writers):
		m.confirmed.Store(true)
		return Own
	case !m.confirmed.Load(), own > 0 && !certain:
		return Unknown
	}
	return Foreign
}

// ownWriteWindow is how long after a run its own changes may arrive. It is much shorter than the rest of a hot loop. So
// a busy writer that is taken for the program also changes the object outside of the window, which ends that mistake.
const ownWriteWindow = 250 * time.Millisecond

// queueAuthor returns the author of a change for the work queue. It is never certain that a change is a key's own, because
// all runs and all replicas share the field manager.
func (b *mailbox) queueAuthor(cause *observe.Cause, author Author) workqueue.Author {
	if author == Own || author == Unknown && b.lastRun.mayHaveCaused(cause) {
		return workqueue.PerhapsSelf
	}
	return workqueue.Other
}

// span is the time of a run. ended is zero while it runs.
type span struct{ started, ended time.Time }

// mayHaveCaused reports whether a change came during the run, or shortly after it.
func (s span) mayHaveCaused(cause *observe.Cause) bool {
	if !cause.IsChange() || s.started.IsZero() {
		return false
	}
	if cause.Received.Before(s.started) {
		return false
	}
	return s.ended.IsZero() || cause.Received.Before(s.ended.Add(ownWriteWindow))
}
