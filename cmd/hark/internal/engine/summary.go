package engine

import (
	"maps"
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
)

// Summary counts the objects by the result of the program's last run for them.
// "hark run" prints it at its end, and derives its exit code from it.
//
// An object counts under at most one of five results: done, parked, failing,
// interrupted or not run. It does not count at all if the program had nothing
// to do for it, for example because --when selected none of its changes.
type Summary struct {
	// Runs is the number of runs, including retries.
	Runs int

	// Done counts the objects whose last run succeeded, and which have no
	// further change waiting.
	Done int

	// Interrupted counts the objects whose last run was canceled, or was still
	// going on when the engine stopped.
	Interrupted int

	// NotRun counts the objects with a change or a cleanup for which the program
	// has not run yet, and those that are still to get the finalizer.
	NotRun int

	// FailingKeys holds the objects that wait for a retry, sorted by key.
	FailingKeys []Failure

	// ParkedKeys holds the objects that are not retried, sorted by key. Their
	// last run has failed for good, or their work was abandoned.
	ParkedKeys []Failure

	// UnnamedParked counts the parked objects that ParkedKeys lacks, because the
	// engine remembers only the newest maxAbandoned pieces of abandoned work.
	// These objects stay counted even if they get another result later, and then
	// count twice.
	UnnamedParked int

	// WaitingCleanups holds the keys of the terminating objects that keep the
	// finalizer, because the engine stopped before their cleanup. They are
	// sorted, and are included in NotRun.
	WaitingCleanups []controller.Key

	// Abandoned is how many of the parked objects have work that this process
	// will not take up again. For example, the run for a deletion has failed for
	// good, or the process has lost its Lease with deletions still waiting.
	// tally.abandon lists all cases.
	Abandoned int

	// UnlistedNamespaces holds the watched namespaces that had not been listed
	// when the work ended, sorted. The program could not run for their objects.
	UnlistedNamespaces []string

	// Complete is set if all sources and all their namespaces have been listed,
	// so that no object is missing from the counts.
	Complete bool
}

// Parked returns the number of objects that are not retried, named or not.
func (s *Summary) Parked() int { return len(s.ParkedKeys) + s.UnnamedParked }

// Undone returns the number of objects that are not done.
func (s *Summary) Undone() int {
	return s.Parked() + len(s.FailingKeys) + s.Interrupted + s.NotRun
}

// HasFailures reports whether an object is parked or has failed. An object
// whose program has only asked for retries is among FailingKeys, but has not
// failed.
func (s *Summary) HasFailures() bool {
	return s.Parked() > 0 || slices.ContainsFunc(s.FailingKeys, func(f Failure) bool {
		return f.Failures > 0
	})
}

// Clean reports whether the summary is complete and all its objects are done.
func (s *Summary) Clean() bool { return s.Complete && s.Undone() == 0 }

// Summary returns the results so far.
func (e *Engine) Summary() Summary {
	// e.core.Status takes the controller's lock, which may be taken while mu is
	// held: see "Locks" in ARCHITECTURE.md.
	e.mu.Lock()
	defer e.mu.Unlock()

	s := Summary{
		Runs:          int(e.core.Status().Counts.Runs),
		Done:          e.tally.finished,
		ParkedKeys:    slices.Clone(e.tally.abandoned),
		UnnamedParked: e.tally.olderAbandoned,
		Abandoned:     len(e.tally.abandoned) + e.tally.olderAbandoned,
		Complete:      e.Synced() && len(e.tally.unlisted) == 0,

		UnlistedNamespaces: slices.Clone(e.tally.unlisted),
	}

	e.summarizeMailboxes(&s)
	slices.SortFunc(s.ParkedKeys, compareFailures)
	slices.SortFunc(s.FailingKeys, compareFailures)
	return s
}

// summarizeMailboxes adds the objects in the mailboxes and the waiting cleanups
// to a summary. The caller holds mu.
//
// An object that waits for its cleanup may also have a result from a run, but
// must count only once. A stuck, failed or interrupted run takes precedence,
// because it says what went wrong. Otherwise the object counts as not run, even
// if an earlier run succeeded.
func (e *Engine) summarizeMailboxes(s *Summary) {
	waiting := maps.Clone(e.tally.waitingCleanups)
	for k, box := range e.mailboxes.All() {
		for _, inst := range box.instances() {
			switch {
			case box.isRunning(inst) && e.isStopping():
				// A run that has not ended by now is stuck.
				delete(waiting, k)
				s.Interrupted++
			case inst.countsAsFailed() || inst.result == interrupted:
				delete(waiting, k)
				s.add(box, inst)
			case e.tally.waitingCleanups[k]:
				// The key is counted below, with the other waiting cleanups.
			case inst == box.present && e.owesFinalizer(inst):
				s.NotRun++
			default:
				s.add(box, inst)
			}
		}
	}

	s.WaitingCleanups = slices.SortedFunc(maps.Keys(waiting), resourcekey.Compare)
	s.NotRun += len(waiting)
}

// owesFinalizer reports whether a present object is still to get the finalizer. That
// is work even if --on and --when reject the object, because it would get no cleanup.
func (e *Engine) owesFinalizer(inst *instance) bool {
	return inst.awaitsFinalizer && !inst.object.Deleting() && !e.finalizer.IsCurrent(inst.object)
}

// add counts an instance, which is one of the objects in box, under the first
// result that applies to it. If none applies, the instance is not counted.
func (s *Summary) add(box *mailbox, inst *instance) {
	switch {
	case inst.result == parked:
		s.ParkedKeys = append(s.ParkedKeys, inst.failure)
	case inst.result == interrupted:
		s.Interrupted++
	case inst.result == failing && !inst.failure.onlyRequestsRun():
		s.FailingKeys = append(s.FailingKeys, inst.failure)
	case inst.awaitsRemovalRun(), inst.hasUnhandledChange(box.lastRun):
		s.NotRun++
	case inst.result == done:
		s.Done++
	}
}

// hasUnhandledChange reports whether the object has changed in a way that the
// program has yet to see. lastRun is the latest run for the object's key.
//
// It is stricter than hasChanges, because not every pending run is unfinished
// work. For example, a program that writes its object's status causes another
// run, and a stop before that run should not fail the command.
func (inst *instance) hasUnhandledChange(lastRun span) bool {
	if inst.changedBy == changedByNobody {
		// No cause has arrived since the last run began.
		return false
	}

	return slices.ContainsFunc(inst.causes, func(cause telemetry.Cause) bool {
		switch {
		case !namesObject(&cause), cause.Reason == telemetry.ReasonResync:
			// A requeue or a resync asks for a run, but changes nothing.
			return false
		case inst.changedBy == changedByOther:
			return true
		default:
			// The author is unknown, so go by the time. A change during or just
			// after the last run is taken for the program's own write.
			return !lastRun.mayHaveCaused(&cause)
		}
	})
}
