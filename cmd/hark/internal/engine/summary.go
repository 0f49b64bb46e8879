package engine

import (
	"maps"
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
)

// Summary counts the objects by the result of their last run. Each object
// counts once. "hark run" prints it at its end, and derives its exit code from
// it.
type Summary struct {
	// Runs is the number of runs, including retries.
	Runs int

	// Done counts objects whose last run succeeded, Interrupted those whose
	// last one was interrupted, and NotRun those with a change that none has
	// handled. Objects that other processes work on do not count.
	Done, Interrupted, NotRun int

	// ParkedKeys are not retried, and FailingKeys wait for a retry. Both are
	// sorted.
	ParkedKeys, FailingKeys []Failure

	// UnnamedParked counts the parked objects that ParkedKeys lacks, because the
	// engine remembers only the newest maxAbandoned pieces of abandoned work.
	UnnamedParked int

	// WaitingCleanups holds the keys among NotRun whose finalizers stay, sorted.
	WaitingCleanups []controller.Key

	// ParkedRemovals is the number of ParkedKeys whose work was given up, because
	// the object, its namespace or its Lease is no longer with this process.
	ParkedRemovals int

	// UnlistedNamespaces holds the namespaces of the scope whose objects could
	// not run at the end, sorted.
	UnlistedNamespaces []string

	// Complete is set if the engine has seen all objects.
	Complete bool
}

// Parked returns the number of objects that are not retried, named or not.
func (s *Summary) Parked() int { return len(s.ParkedKeys) + s.UnnamedParked }

// Undone returns the number of objects that are not done.
func (s *Summary) Undone() int {
	return s.Parked() + len(s.FailingKeys) + s.Interrupted + s.NotRun
}

// HasFailures reports whether an object is parked or has failed. A request for
// a retry is no failure.
func (s *Summary) HasFailures() bool {
	return s.Parked() > 0 || slices.ContainsFunc(s.FailingKeys, func(f Failure) bool {
		return f.Failures > 0
	})
}

// Clean reports whether everything is done.
func (s *Summary) Clean() bool { return s.Complete && s.Undone() == 0 }

// Summary returns the results so far.
func (e *Engine) Summary() Summary {
	e.mu.Lock()
	defer e.mu.Unlock()

	s := Summary{
		Runs:           int(e.core.Status().Counts.Runs),
		Done:           e.finished,
		ParkedKeys:     slices.Clone(e.abandoned),
		UnnamedParked:  e.olderAbandoned,
		ParkedRemovals: len(e.abandoned) + e.olderAbandoned,
		Complete:       e.Synced() && len(e.unlisted) == 0,

		UnlistedNamespaces: slices.Clone(e.unlisted),
	}

	e.summarizeMailboxes(&s)
	slices.SortFunc(s.ParkedKeys, compareFailures)
	slices.SortFunc(s.FailingKeys, compareFailures)
	return s
}

// summarizeMailboxes adds the objects in the mailboxes and the waiting cleanups
// to a summary. The caller holds mu.
func (e *Engine) summarizeMailboxes(s *Summary) {
	// A key leaves this set if it is counted under another result.
	waiting := maps.Clone(e.waitingCleanups)
	for k, box := range e.mailboxes.All() {
		for _, inst := range box.instances() {
			switch {
			case box.isRunning(inst) && e.isStopping():
				// A run that has not ended by now is stuck.
				delete(waiting, k)
				s.Interrupted++
			case inst.hasFailed() || inst.result == interrupted:
				// The failure says more than that the cleanup is waiting.
				delete(waiting, k)
				s.add(box, inst)
			case !e.waitingCleanups[k]:
				s.add(box, inst)
			}
		}
	}

	s.WaitingCleanups = slices.SortedFunc(maps.Keys(waiting), resourcekey.Compare)
	s.NotRun += len(waiting)
}

// add counts an instance under at most one result.
func (s *Summary) add(box *mailbox, inst *instance) {
	// Requeues, resyncs and what may be the program's own writes are not
	// counted as work that is left.
	isUnhandled := func(cause telemetry.Cause) bool {
		if cause.Kind == nil || cause.Reason == telemetry.ReasonResync {
			return false
		}
		return inst.changedBy == changedByOther || !box.lastRun.mayHaveCaused(&cause)
	}
	hasUnhandledChange := inst.changedBy != changedByNobody &&
		slices.ContainsFunc(inst.causes, isUnhandled)

	switch {
	case inst.result == parked:
		s.ParkedKeys = append(s.ParkedKeys, inst.failure)
	case inst.result == interrupted:
		s.Interrupted++
	case inst.result == failing && inst.failure.Tries > 0:
		// A failure without tries only marks a key of Options.State that is owed a
		// fresh run, as after --retry-parked. The cases below count it.
		s.FailingKeys = append(s.FailingKeys, inst.failure)
	case inst.awaitsRemovalRun(), hasUnhandledChange:
		s.NotRun++
	case inst.result == done:
		s.Done++
	}
}
