package dash

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// keyEntry is the state of one key (the namespace and name of an object that a
// controller reconciles), as a row in the dashboard's list of keys shows it.
//
// A search visits the entries of all keys, but displays only one page of them.
// So the embedded dashapi.Key lacks the fields that are costly to compute: ID,
// Absent, Terminating and Cause. recorder.keyDocument adds them to the displayed rows.
type keyEntry struct {
	name watch.Key
	dashapi.Key

	// These are copied from telemetry.KeyStatus.
	cause *telemetry.Cause // the newest cause of the current or next run, or nil
	loop  *workqueue.Loop  // nil unless the queue slows the key down
	stack string           // of a reconcile that hangs or has panicked

	// ahead is the number of queued keys that are expected to run before this
	// one. It is 0 if the key is not queued, or the queue does not reveal its
	// order.
	ahead int
	// failingSince is meaningful only if Failing is set. It starts as the time at
	// which the current State began. If the key is being retried,
	// addRuns moves it back to the first remembered failure since the
	// last success.
	failingSince time.Time
}

// The values of dashapi.Key.State. Most are explained at telemetry.State. The
// last three are the dashboard's own.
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
	abandoned    = string(telemetry.Abandoned)
	unfinished   = string(telemetry.Unfinished)
	filterFailed = string(telemetry.FilterFailed)
	done         = "done"      // the last run has succeeded, and no other is due
	dryRun       = "dry-run"   // the same, but the run has done no work
	notReady     = "not-ready" // the last run has asked for a retry, which is not due yet
)

// These are not states, but a request can filter keys by them as if they were.
// See the fields of the same names in dashapi.KeyCounts.
const (
	failing       = "failing"
	stuck         = "stuck"
	missingObject = "missing-object"
)

// newKeyEntry converts the status that a controller reports for a key. kind is
// the kind of the controller's objects, such as "Deployment".
func newKeyEntry(k *telemetry.KeyStatus, kind string) keyEntry {
	e := keyEntry{
		name:         k.Key,
		cause:        k.Cause,
		loop:         k.Loop,
		stack:        k.Stack,
		failingSince: k.Since,
		Kind:         kind,
		State:        string(k.State),
		Since:        k.Since,
		Tries:        k.Tries,
		Error:        shortenError(k.Error),
		Next:         k.Next,
		Holder:       k.Holder,
		Failing:      k.Failing,
		Stuck:        k.Stuck,
		Wait:         k.Wait.Seconds(),
		Limited:      k.Limited,
	}

	switch {
	case k.State == telemetry.Waiting:
		// Waiting for a cache is no failure, although Error says what the key waits
		// for. Next is only the latest time of the next run, so it is not shown.
		e.Failing = false
		e.Next = time.Time{}
	case k.NotReady:
		// The error only says that the run has asked for a retry.
		e.Error = ""
		if k.State == telemetry.Retrying {
			e.State = notReady
		}
	case k.State == telemetry.Retrying, k.State == telemetry.Parked, k.State == telemetry.Abandoned,
		k.State == telemetry.FilterFailed:
		e.Failing = true
	}

	// The class and the lane determine a key's place in the queue, so they
	// matter only for a key that is running or is going to run.
	switch k.State {
	case telemetry.Running, telemetry.Queued, telemetry.Retrying, telemetry.Scheduled:
		e.Class = k.Class.String()
		e.Lane = k.Lane
	}
	return e
}

// statesWhileStopping corrects the keys of a controller that is stopping. Those in
// its queue are not going to run, whatever the queue says. It modifies keys, and
// leaves the idle ones out of the result.
func statesWhileStopping(keys []telemetry.KeyStatus) []telemetry.KeyStatus {
	// Such a key has succeeded, and has only asked to be looked at again later.
	keys = slices.DeleteFunc(keys, func(k telemetry.KeyStatus) bool {
		return k.State == telemetry.Scheduled && k.Cause == nil
	})

	for i, k := range keys {
		switch k.State {
		case telemetry.Queued, telemetry.Retrying, telemetry.Scheduled, telemetry.Waiting:
			keys[i] = telemetry.KeyStatus{
				Key:      k.Key,
				State:    telemetry.Unfinished,
				Failing:  k.Failing,
				NotReady: k.NotReady,
				Tries:    k.Tries,
				Error:    k.Error,
				Cause:    k.Cause,
			}
		}
	}
	return keys
}

// addRuns completes an entry with what only the history knows: how long the last run
// took, and since when the key has been waiting or failing.
func (k *keyEntry) addRuns(runs runSummary) {
	if k.State == waiting {
		k.Since = runs.waitingSince
	}
	if runs.last == nil {
		return
	}
	k.Duration = runs.last.Duration

	// The tries of a key that has left the queue may have been requests for a retry.
	if k.State == unfinished && runs.last.Outcome == notReady {
		k.Failing = false
		k.Error = ""
	}

	// The queue knows only the last failure, and the history also the first.
	if k.isRetried() && runs.last.failed {
		k.failingSince = runs.firstTry.Ended
	}

	// Date a retrying key from its first failure, and a scheduled key from the
	// run that asked for the next one.
	switch k.State {
	case retrying:
		k.Since = k.failingSince
	case scheduled:
		k.Since = runs.last.Ended
	}
}

// isRetried reports whether a key has failed since its last success, and is going
// to be tried again, if only by the next process. A parked key has failed too, but
// is not retried until its object changes, and an abandoned one is not retried at
// all. If a filter has failed, there was no try.
func (k *keyEntry) isRetried() bool {
	getsNoRetry := k.State == parked || k.State == abandoned || k.State == filterFailed
	return k.Failing && !getsNoRetry
}

// isPending reports whether the key has a run that has not ended, or is still owed.
func (k *keyEntry) isPending() bool {
	return k.State == queued || k.State == running || k.State == unfinished
}

// idleEntry returns the entry of a key that is not in s.keys, which means that the
// controller has no work for it. That alone does not prove that any was done, so
// the state follows from the result of the key's last run.
func (s *controllerSnapshot) idleEntry(name watch.Key) keyEntry {
	k := keyEntry{
		name:          name,
		Kind:          s.status.ObjectKind,
		MissingObject: s.missingObjectOf(name),
	}
	last := s.lastRuns[name]
	if last != nil {
		k.Since = last.Ended
		k.Duration = last.Duration
	}

	// The history is forgotten for most objects, and the success for a deleted one.
	hasSucceeded := s.succeeded.has(name)
	if last != nil {
		hasSucceeded = last.hasSucceeded()
	}

	switch {
	case hasSucceeded && s.isDryRun:
		k.State = dryRun
	case hasSucceeded:
		k.State = done
	case last != nil:
		k.State = abandoned
		k.Error = last.errorText()
	case s.status.State == notStarted:
		k.State = queued // its first run is still to come
	default:
		k.State = unreconciled
	}
	return k
}

// keyDocument returns the document of a key that is to be displayed. It adds
// ID, Absent, Terminating and Cause to the entry.
func (r *recorder) keyDocument(k keyEntry) dashapi.Key {
	k.ID = r.keyID(k.name)
	object, exists := r.controller.Object(k.name)
	k.Absent = !exists
	k.Terminating = exists && object.Deleting()

	// Show the cause of the next run or, if none is due, that of the last one.
	history := r.copyHistory(k.name)
	isDue := k.isPending()
	switch last := history.lastRun(); {
	case k.State == elsewhere, k.State == unreconciled, k.State == outdated, k.State == filterFailed:
		// In these states, the object may have changed without a run, so neither
		// cause would be reliable.
	case k.cause != nil && (isDue || !k.cause.WasTried):
		// A cause is WasTried if a failed run had it too, and is then shown as
		// "retry". Until that retry is due, the next case shows why the failed run
		// took place.
		k.Cause = new(r.causeDocument(history.newRunCause(*k.cause, k.Since)))
	case !isDue && last != nil && len(last.causes) > 0:
		k.Cause = new(r.mainCause(last))
	}
	return k.Key
}

// mainCause returns the newest edit among the causes of a run, or else the newest
// cause. The run must have one.
func (r *recorder) mainCause(run *finishedRun) dashapi.Cause {
	for _, c := range slices.Backward(run.causes) {
		if shown := r.causeDocument(c); shown.Edit {
			return shown
		}
	}
	return r.causeDocument(run.causes[len(run.causes)-1])
}

// countKey adds a key to the count of its state, and to Failing, Stuck and
// MissingObject if they apply.
func countKey(c *dashapi.KeyCounts, k *keyEntry) {
	if k.isRetried() {
		c.Failing++
	}
	if k.Stuck {
		c.Stuck++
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
	case abandoned:
		c.Abandoned++
	case notReady:
		c.NotReady++
	case scheduled:
		c.Scheduled++
	case waiting:
		c.Waiting++
	case done:
		c.Done++
	case dryRun:
		c.DryRun++
	case unfinished:
		c.Unfinished++
	case filterFailed:
		c.FilterFailed++
	case skipped:
		c.Skipped++
	case elsewhere:
		c.Elsewhere++
	}
}
