package engine

import (
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Author says who made a change: the program that "hark run" runs, or somebody
// else. The queue needs that to slow down a hot loop, in which the program
// keeps triggering itself. The engine does not see the program's requests, so
// it takes the author from managedFields. If they prove none, the queue goes by
// the time of the change.
type Author uint8

// The authors of a change.
const (
	Unknown Author = iota // perhaps the program
	Foreign               // somebody else
	Own                   // the program, for certain
)

// fieldManager recognizes the program's writes by the manager name that they
// leave in managedFields. It is safe for concurrent use.
type fieldManager struct {
	// name is the manager name that the program is asked to use. A program is
	// free to ignore it.
	name string

	// confirmed is set once the program is known to write under name. Until then,
	// a change by any other manager may be the program's too.
	confirmed atomic.Bool
}

// learnAuthor returns the author of a change, for which it may decode both
// objects. If only the program's manager wrote the change, it also sets
// confirmed. A cause that is not a change, such as a resync, counts as Foreign.
func (m *fieldManager) learnAuthor(cause *telemetry.Cause) Author {
	if !cause.IsChange() {
		return Foreign
	}

	manager := cause.Author()
	switch {
	case m.learnIfOwn(manager):
		return Own
	case !m.confirmed.Load():
		// The program may write under another name.
		return Unknown
	case manager != "", cause.HasWriterBesides(m.name):
		return Foreign
	}
	return Unknown
}

// learnExactAuthor returns Own if the program has made a change, and otherwise
// Unknown. It is for the input of a run. A program may skip its own changes, so
// the answer must hold for objects of any size. That makes it too slow for an
// event handler.
func (m *fieldManager) learnExactAuthor(cause *telemetry.Cause) Author {
	if cause.IsChange() && m.learnIfOwn(cause.ExactAuthor()) {
		return Own
	}
	return Unknown
}

// learnIfOwn reports whether the author of a change is the program's manager, and
// then sets confirmed. author is "" if it is not known.
func (m *fieldManager) learnIfOwn(author string) bool {
	isOwn := author != "" && author == m.name
	if isOwn {
		m.confirmed.Store(true)
	}
	return isOwn
}

// ownWriteWindow is how long after the end of a run a change of unknown author
// is still attributed to that run.
//
// It is much shorter than the default pause that the queue puts between the
// runs of a hot loop. If another busy writer is mistaken for the program, some
// of its changes therefore fall outside the window, which corrects the mistake.
const ownWriteWindow = 250 * time.Millisecond

// queueAuthor converts the author of a change for the work queue, which asks
// whether a run of this very key made it. The answer is at most PerhapsSelf,
// even for Own, because the runs of all keys and all replicas share one field
// manager.
func (b *mailbox) queueAuthor(cause *telemetry.Cause, author Author) workqueue.Author {
	mayBeOwn := author == Unknown && b.lastRun.mayHaveCaused(cause)
	if author == Own || mayBeOwn {
		return workqueue.PerhapsSelf
	}
	return workqueue.Other
}

// span is the time of a run. ended is zero while it runs, and both times are
// zero if there has been no run.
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
