package dash

import (
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// keyEntry is the state of one key, as a row of the dashboard shows it. A
// search visits the entries of all keys, so the embedded document lacks the
// fields that are costly to compute: ID, Terminating and Cause.
// recorder.keyDocument adds them.
type keyEntry struct {
	name watch.Key
	dashapi.Key

	// These are copied from telemetry.KeyStatus.
	cause *telemetry.Cause
	loop  *workqueue.Loop
	stack string

	// ahead is the number of keys that run before a queued one.
	ahead int
	// failingSince is the first remembered failure since the last success, for
	// a key that is Failing.
	failingSince time.Time
}

// The states of a key: see dashapi.Key.
const (
	running      = string(telemetry.Running)
	queued       = string(telemetry.Queued)
	retrying     = string(telemetry.Retrying)
	parked       = string(telemetry.Parked)
	scheduled    = string(telemetry.Scheduled)
	waiting      = string(telemetry.Waiting)
	skipped      = string(telemetry.Skipped)
	elsewhere    = string(telemetry.Elsewhere)
	unreconciled = string(telemetry.Unreconciled)
	outdated     = string(telemetry.Outdated)
	done         = "done"
	abandoned    = "abandoned" // its last run failed, and only its history is left
)

// These select keys like a state: see dashapi.KeyCounts.
const (
	failing       = "failing"
	missingObject = "missing-object"
)

// newKeyEntry converts the status of a key.
func newKeyEntry(k *telemetry.KeyStatus, kind string) keyEntry {
	e := keyEntry{
		name:         k.Key,
		cause:        k.Cause,
		loop:         k.Loop,
		stack:        k.Stack,
		failingSince: k.Since,
		Key: dashapi.Key{
			Kind:    kind,
			State:   string(k.State),
			Since:   k.Since,
			Tries:   k.Tries,
			Error:   truncate(k.Error),
			Next:    k.Next,
			Holder:  k.Holder,
			Failing: k.Failing,
			Stuck:   k.Stuck,
			Wait:    k.Wait.Seconds(),
			Limited: k.Limited,
		},
	}

	switch k.State {
	case telemetry.Retrying, telemetry.Parked:
		e.Failing = true
	case telemetry.Waiting: // Error has the reason of the wait, and Next is only its limit
		e.Failing = false
		e.Next = time.Time{}
	}

	switch k.State {
	case telemetry.Running, telemetry.Queued, telemetry.Retrying, telemetry.Scheduled:
		e.Class = k.Class.String()
		e.Lane = k.Lane
	}
	return e
}

// isRetried reports whether a key has failed since its last success, and is not
// parked.
func (k *keyEntry) isRetried() bool { return k.Failing && k.State != parked }

// idleEntry returns the state of an object whose key is not in the queue.
func (s *controllerSnapshot) idleEntry(name watch.Key) keyEntry {
	k := keyEntry{
		name: name,
		Key: dashapi.Key{
			Kind:          s.status.ObjectKind,
			State:         done,
			MissingObject: s.missingObjectOf(name),
		},
	}
	if s.status.State == notStarted {
		// The object is not done: its first run is still to come.
		k.State = queued
	}
	if last := s.lastRuns[name]; last != nil {
		k.Since = last.Ended
		k.Duration = last.Duration
	}
	return k
}

// historyOnlyEntry returns the state of a key that has only remembered runs. The
// key must be in lastRuns.
func (s *controllerSnapshot) historyOnlyEntry(name watch.Key) keyEntry {
	k := s.idleEntry(name)
	if last := s.lastRuns[name]; last.failed {
		k.State = abandoned
		k.Error = last.errorText()
	}
	return k
}

// keyDocument completes an entry with ID, Terminating and Cause, which only the
// keys on the page need.
func (r *recorder) keyDocument(k keyEntry) dashapi.Key {
	k.ID = r.keyID(k.name)
	object, exists := r.controller.Object(k.name)
	k.Terminating = exists && object.Deleting()

	// Show the cause of the next run or, if none is due, that of the last one.
	history := r.copyHistory(k.name)
	isDue := k.State == queued || k.State == running
	switch last := history.lastRun(); {
	case k.State == elsewhere, k.State == unreconciled, k.State == outdated:
		// It is not known whether a run is due.
	case k.cause != nil && (isDue || !k.cause.Tried):
		// A cause that was tried is shown as a retry, which only fits once that
		// retry is due.
		k.Cause = new(r.causeDocument(history.newRunCause(*k.cause, k.Since)))
	case !isDue && last != nil && len(last.causes) > 0:
		k.Cause = new(r.causeDocument(last.causes[len(last.causes)-1]))
	}
	return k.Key
}

// countKey counts a key in its state.
func countKey(c *dashapi.KeyCounts, k *keyEntry) {
	if k.isRetried() {
		c.Failing++
	}
	if k.MissingObject != "" {
		c.MissingObject++
	}

	switch k.State {
	case running:
		c.Running++
	case queued:
		c.Queued++
	case unreconciled:
		c.Unreconciled++
	case outdated:
		c.Outdated++
	case retrying:
		c.Retrying++
	case parked:
		c.Parked++
	case scheduled:
		c.Scheduled++
	case waiting:
		c.Waiting++
	case done:
		c.Done++
	case skipped:
		c.Skipped++
	case elsewhere:
		c.Elsewhere++
	}
}
