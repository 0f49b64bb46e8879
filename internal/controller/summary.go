package controller

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Failure is a key whose last reconcile has failed.
type Failure struct {
	Key Key
	// ResourceVersion of its object.
	ResourceVersion string
	// Tries and Failures are those of workqueue.Attempt.
	Tries, Failures int
	Error           string
	// Parked is when the key was parked, or zero if it is retried.
	Parked time.Time
}

func failureOf(run workqueue.Attempt[Key]) Failure {
	f := Failure{Key: run.Item, Tries: run.Tries, Failures: run.Failures}
	if run.Err != nil {
		f.Error = run.Err.Error()
	}
	if run.Outcome == workqueue.Parked {
		f.Parked = run.Started.Add(run.Duration)
	}
	return f
}

func compareFailures(a, b Failure) int { return compareKeys(a.Key, b.Key) }

// Failures returns the failures of existing objects, sorted by key, for Options.Restore of a later process.
func (c *Controller) Failures() []Failure {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := slices.Collect(maps.Values(c.options.Restore)) // their objects have not arrived yet
	for k, n := range c.entries {
		if run, failed := c.pool.Failure(k); failed && c.objectOf(k) != nil && len(n.removals) == 0 {
			f := failureOf(run)
			if !f.Parked.IsZero() && (n.woken || n.running != nil) { // it has changed since
				f = Failure{Key: k}
			}
			f.ResourceVersion = c.objectOf(k).ResourceVersion()
			all = append(all, f)
		}
	}
	slices.SortFunc(all, compareFailures)
	return all
}

// restoreFailure applies Options.Restore to an initial event, and reports whether the event leads to a reconcile.
// leads is the answer for a key without a failure. The caller holds mu.
func (c *Controller) restoreFailure(k Key, e *untyped.Event, leads bool) bool {
	f, ok := c.options.Restore[k]
	if !ok || e.Cause != watch.CauseInitial {
		return leads
	}
	delete(c.options.Restore, k)
	run := workqueue.Attempt[Key]{Item: k, Tries: f.Tries, Failures: f.Failures, Err: errors.New(f.Error), Outcome: workqueue.Retried}
	if !f.Parked.IsZero() {
		if (leads || c.options.EdgeTriggered) && e.New.ResourceVersion() != f.ResourceVersion {
			return true
		}
		if c.options.Finalizer != "" && (e.New.Deleting() || !c.hasFinalizer(e.New)) { // a parked key gets no patch and no clean-up
			return leads || c.options.EdgeTriggered
		}
		run.Outcome, run.Started = workqueue.Parked, f.Parked
	}
	c.ensureEntry(k)
	c.pool.Restore(run)
	return f.Parked.IsZero()
}

// Summary counts the objects by their result. Each object counts once.
type Summary struct {
	// Runs is the number of reconciles.
	Runs int
	// Done counts objects whose last reconcile succeeded, Interrupted those whose last one was
	// interrupted, and NotRun those with a change that none has handled. Objects that other processes
	// work on do not count.
	Done, Interrupted, NotRun int
	// ParkedKeys are not retried, and FailingKeys wait for a retry. Both are sorted.
	ParkedKeys, FailingKeys []Failure
	// ParkedRemovals is the number of ParkedKeys that have no object.
	ParkedRemovals int
	// Complete is set if the controller has seen all objects.
	Complete bool
}

// Undone returns the number of objects that are not done.
func (s *Summary) Undone() int {
	return len(s.ParkedKeys) + len(s.FailingKeys) + s.Interrupted + s.NotRun
}

// Clean reports whether everything is done.
func (s *Summary) Clean() bool { return s.Complete && s.Undone() == 0 }

// Summary returns the results so far.
func (c *Controller) Summary() Summary {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := Summary{Runs: int(c.pool.Stats().Runs), Done: c.finished, ParkedKeys: slices.Clone(c.abandoned), Complete: isClosed(c.synced) || c.inputEnded}
	s.ParkedRemovals = len(c.abandoned)
	undone := map[Key]bool{}
	for k, n := range c.entries {
		isNews := func(cause observe.Cause) bool {
			return cause.Kind != nil && cause.Reason != observe.ReasonResync && (n.foreign || !n.mayHaveCaused(&cause))
		}
		switch run, failed := c.pool.Failure(k); {
		case run.Outcome == workqueue.Parked:
			s.ParkedKeys = append(s.ParkedKeys, failureOf(run))
			s.ParkedRemovals += min(1, len(n.removals))
		case n.interrupted:
			s.Interrupted++
		case failed && run.Tries > 0:
			s.FailingKeys = append(s.FailingKeys, failureOf(run))
		case n.hasOurRemovals(), n.woken && slices.ContainsFunc(n.causes, isNews):
			s.NotRun++
		default:
			continue
		}
		undone[k] = true
	}
	for _, r := range c.resources {
		for k, o := range r.objects {
			if o.reconciled && !undone[Key{r.name, k}] {
				s.Done++
			}
		}
	}
	slices.SortFunc(s.ParkedKeys, compareFailures)
	slices.SortFunc(s.FailingKeys, compareFailures)
	return s
}
