package engine

import (
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Author says who made a change: the program that "hark run" runs, or somebody
// else. The queue needs that to slow down a hot loop, in which the program
// keeps triggering itself. The engine does not see the program's requests, so
// it guesses the author from managedFields and from the time of the change.
type Author uint8

// The authors of a change.
const (
	Unknown Author = iota // perhaps the program
	Foreign               // somebody else
	Own                   // the program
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

// learnAuthor returns the author of a change, for which it decodes the
// metadata. If only the program's manager wrote the change, it also sets
// confirmed. A cause that is not a change, such as a resync, counts as Foreign.
func (m *fieldManager) learnAuthor(cause *telemetry.Cause) Author {
	if !cause.IsChange() {
		return Foreign
	}
	return m.learnFrom(cause.Writers())
}

// learnExactAuthor is learnAuthor for the input of a run. A program may skip its
// own changes, so the answer must hold for field sets of any size. That makes it
// too slow for an event handler.
func (m *fieldManager) learnExactAuthor(cause *telemetry.Cause) Author {
	if !cause.IsChange() {
		return Foreign
	}
	return m.learnFrom(cause.ExactWriters())
}

// learnFrom implements learnAuthor for the results of Cause.Writers.
func (m *fieldManager) learnFrom(writers []metav1.ManagedFieldsEntry, certain bool) Author {
	// The times in managedFields have whole seconds, so a write may leave no
	// trace there. certain is then false, and writers holds the latest managers
	// as candidates. A deletion has no writers at all.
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

// isCertainlyOwn reports whether author is Own because the change has left a trace
// in managedFields, and not just because the program was the last to leave one.
func isCertainlyOwn(cause *telemetry.Cause, author Author) bool {
	if author != Own {
		return false
	}
	_, certain := cause.Writers()
	return certain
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
