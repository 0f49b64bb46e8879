package engine

import (
	"errors"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Failure describes a key whose last run failed. The key is either retried, or
// parked: it then gets no further run until its object changes.
//
// With --state, failures outlive the process. Engine.Failures collects them for
// saving, and Engine.restore applies them when the next process sees their
// objects.
type Failure struct {
	Key controller.Key

	// UID and ResourceVersion identify the state of the key's object. They are
	// set in the results of Engine.Failures, and may be empty elsewhere.
	UID, ResourceVersion string

	// Tries is the number of runs since the last success or parking. It is 0 if
	// the Failure does not come from a run: see onlyRequestsRun and
	// tally.abandon.
	Tries int

	// Failures is how many of the tries count for Options.MaxTries. A try in
	// which the program asked for a retry, for example, normally does not.
	Failures int

	// Error is the text of the last error.
	Error string

	// Parked is when the key was parked, or zero if it is retried.
	Parked time.Time
}

// onlyRequestsRun reports whether f is a placeholder that gives its key a fresh
// run in the next process. It is saved for an interrupted run, and for a parked
// key that has been woken and has not run yet. State.RetryParked turns each
// parked key into one.
func (f Failure) onlyRequestsRun() bool { return f.Tries == 0 && f.Parked.IsZero() }

// failureOf returns the failure of a reconcile whose Err is not nil.
func failureOf(r *controller.Reconcile) Failure {
	f := Failure{Key: r.Key, Tries: r.Tries, Failures: r.Failures, Error: r.Err.Error()}
	if r.Outcome == workqueue.Parked {
		f.Parked = r.Started.Add(r.Duration)
	}
	return f
}

// asRestored returns the error with which a reconcile tells the controller of a
// failure that happened earlier.
func (f Failure) asRestored() error {
	return &workqueue.Restored{
		Tries:    f.Tries,
		Failures: f.Failures,
		Err:      errors.New(f.Error),
		Parked:   f.Parked,
	}
}

func compareFailures(a, b Failure) int { return resourcekey.Compare(a.Key, b.Key) }

// Failures returns the failures and the interrupted runs of existing objects,
// sorted by key, for Options.State of a later process. Until all objects are
// listed, it includes the failures of Options.State whose objects have not
// arrived.
func (e *Engine) Failures() []Failure {
	e.mu.Lock()
	defer e.mu.Unlock()

	var all []Failure
	for k, saved := range e.restored {
		// Keep a saved failure as long as its object may still arrive.
		if !e.Synced() || e.awaitsNamespace(k) || e.isArriving(k) {
			all = append(all, saved)
		}
	}

	for k, box := range e.mailboxes.All() {
		inst := box.present
		isUndone := inst != nil && (inst.hasFailed() || inst.result == interrupted)
		if !isUndone {
			continue
		}

		isFinalizerWork := inst.requestFailed || inst.object.Deleting()
		if e.finalizer != nil && isFinalizerWork {
			// The finalizer finds this work again by itself, and it must not
			// turn into a run for a living object.
			continue
		}

		// A parked object that has changed since needs another run. If it were
		// saved as parked with its new version, the next process would see no
		// change. So save a placeholder instead: see onlyRequestsRun. An interrupted
		// run gets one too, because --on or --when may not select its object again.
		f := inst.failure
		hasChangedSince := inst.hasChanges() || inst.changedLate || box.isRunning(inst)
		isWoken := inst.result == parked && hasChangedSince
		if isWoken || inst.result == interrupted {
			f = Failure{Key: k}
		}
		f.UID = inst.object.UID()
		f.ResourceVersion = inst.object.ResourceVersion()
		all = append(all, f)
	}

	slices.SortFunc(all, compareFailures)
	return all
}

// isArriving reports whether an object is in its store, but has not reached its
// mailbox yet. The caller holds mu.
func (e *Engine) isArriving(k controller.Key) bool {
	return e.mailboxes.At(k) == nil && e.core.Object(k) != nil
}

// restore applies Options.State to an object that is new to this process, and
// returns whether the program should run for it. wanted is the answer for an
// object without a saved failure. The caller holds mu.
func (e *Engine) restore(k controller.Key, box *mailbox, wanted bool) bool {
	saved, exists := e.restored[k]
	if !exists {
		return wanted
	}
	delete(e.restored, k)

	inst := box.present

	// A saved failure can force a run that the filters would not select. That run
	// is not owed to a new object which only has the same name.
	isAnotherObject := saved.UID != "" && saved.UID != inst.object.UID()
	if isAnotherObject && !wanted {
		return false
	}

	// A key that was being retried goes on with its tries.
	if saved.Parked.IsZero() {
		inst.result = failing
		inst.failure = saved
		inst.restoring = true
		return true
	}

	// A parked key runs again if its object has changed in the meantime. With
	// Options.EdgeTriggered, --on and --when cannot judge that change, because a
	// list shows the object as added and without its old state. The key then runs
	// even if they reject it.
	mayRun := wanted || e.options.EdgeTriggered
	hasChanged := inst.object.ResourceVersion() != saved.ResourceVersion
	finalizerHasWork := e.finalizer != nil &&
		(inst.object.Deleting() || !e.finalizer.IsCurrent(inst.object))
	if mayRun && (hasChanged || finalizerHasWork) {
		// A stop may come before that run, so a placeholder keeps the key in the
		// state until then.
		inst.result = failing
		inst.failure = Failure{Key: k}
		return true
	}
	if finalizerHasWork {
		// If the key stayed parked, it would get neither its patch nor its cleanup.
		return false
	}

	// The key stays parked. It is queued only to let the controller know.
	inst.result = parked
	inst.failure = saved
	inst.restoring = true
	e.enqueue(k, telemetry.Cause{}, controller.ListedOptions(inst.object))
	return false
}
