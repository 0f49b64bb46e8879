package engine

import (
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Author says who made a change. It is a guess from managedFields.
type Author uint8

// The authors of a change.
const (
	Unknown Author = iota
	Foreign
	Own
)

// fieldManager is the name under which the program writes. It is safe for
// concurrent use.
type fieldManager struct {
	name string

	// confirmed is set once the program is known to write under name. Until
	// then a change of another manager may be its own.
	confirmed atomic.Bool
}

// authorOf returns the author of a cause, for which it decodes the metadata of
// the change. The first change that only the program has written sets
// confirmed.
func (m *fieldManager) authorOf(cause *telemetry.Cause) Author {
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
		// The program may write under another name, or it is one of several
		// managers that may have made the change.
		return Unknown
	}
	return Foreign
}

// ownWriteWindow is how long after a run its own changes may arrive. It is much
// shorter than the pause between two runs of a hot loop. A busy writer that is
// mistaken for the program therefore also changes the object outside the
// window, which corrects the mistake.
const ownWriteWindow = 250 * time.Millisecond

// queueAuthor returns the author of a change for the work queue. It is never
// certain that a change is a key's own, because all runs and all replicas share
// the field manager.
func (b *mailbox) queueAuthor(cause *telemetry.Cause, author Author) workqueue.Author {
	if author == Own || author == Unknown && b.lastRun.mayHaveCaused(cause) {
		return workqueue.PerhapsSelf
	}
	return workqueue.Other
}

// span is the time of a run. ended is zero while it runs.
type span struct{ started, ended time.Time }

// mayHaveCaused reports whether a change came during the run, or shortly after it.
func (s span) mayHaveCaused(cause *telemetry.Cause) bool {
	if !cause.IsChange() || s.started.IsZero() {
		return false
	}
	if cause.Received.Before(s.started) {
		return false
	}
	return s.ended.IsZero() || cause.Received.Before(s.ended.Add(ownWriteWindow))
}
