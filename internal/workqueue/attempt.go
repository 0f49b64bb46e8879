package workqueue

import (
	"context"
	"time"
)

// Result is the result of a successful run. With the zero Result the item runs
// again only when it is added.
type Result struct {
	// RequeueAfter makes the item run again after exactly that time, or earlier
	// if it is added earlier. To a Pool, 0 or less means that it does not, but
	// the finalizer refuses a negative value from a cleanup. RequeueAfter is
	// ignored when the run returns an error.
	RequeueAfter time.Duration
}

// Attempt describes a "run": one call of a Pool's function for an item. The
// function itself can see how its run began, through AttemptOf. The complete
// Attempt goes to PoolOptions.OnEnd, and is kept for an item that failed.
type Attempt[T comparable] struct {
	Item T

	Class    Class         // the class with which the item was queued
	Priority int           // see AddOptions.Priority; only Queue.Attempt sets it
	Lane     string        // the item's group: see Options.Lane
	Waited   time.Duration // how long the item was queued before the run

	Started  time.Time
	Duration time.Duration

	// Tries is the number of runs since the item last succeeded, including this
	// one, but without earlier ones that ended as Interrupted or Waiting. A
	// parked item, which is no longer retried, starts again at 1, unless a
	// change of its own has woken it.
	Tries int

	// Failures is the number of these tries that count towards
	// PoolOptions.MaxTries. Failures within one pause of the backoff count
	// once.
	Failures int

	// Result and Err are what the function returned, and Outcome is what the
	// pool made of them.
	Result  Result
	Err     error
	Outcome Outcome

	// Next is the pause before the next run, for the outcomes Requeued, Retried
	// and Waiting. The item runs earlier if it is added meanwhile, and a retry
	// may run later because of Options.RetryLimit.
	Next time.Duration

	// Loop counts the runs in a row that the item has triggered by its own
	// writes, including this one: see Pace.
	Loop Loop
}

func (a *Attempt[T]) endTime() time.Time { return a.Started.Add(a.Duration) }

// attemptKey is the context key for the Attempt of a run.
type attemptKey struct{}

// AttemptOf returns the run to which ctx belongs, or false if ctx does not come
// from a Pool. Only the fields that are known at the start are set: Item, Class,
// Lane, Waited, Started, Tries and Loop.
func AttemptOf[T comparable](ctx context.Context) (Attempt[T], bool) {
	attempt, ok := ctx.Value(attemptKey{}).(Attempt[T])

	// Hide the error that runAttempt presets in case of runtime.Goexit.
	attempt.Err = nil
	return attempt, ok
}

// newAttempt returns the Attempt for an item that a Pool's worker just got,
// with the fields that AttemptOf lists. Each entry has a history, because
// NewPool has called keepTimes.
func (q *Queue[T]) newAttempt(item T) Attempt[T] {
	q.mu.Lock()
	defer q.mu.Unlock()

	a := Attempt[T]{Item: item, Started: time.Now(), Tries: 1}
	if e := q.entries.get(item); e != nil {
		// After a stray call of Done, this may be a new entry that has never run.
		e.history.ensureRun()
		a.Class = e.history.class
		a.Lane = e.history.laneName
		a.Waited = e.history.run.waited
		a.Tries += e.failureToContinue().last.Tries
		a.Loop = q.loopOf(e)
	}
	return a
}

// Attempt returns the current run of an item, for workers that use no Pool. Only
// Item, Started, Class, Priority, Lane, Waited and Loop are set. It returns false
// if the item is not being processed, or if the queue keeps no times: see
// "Resources" in the package's documentation.
func (q *Queue[T]) Attempt(item T) (Attempt[T], bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	e := q.entries.get(item)
	isProcessing := e != nil && e.processing
	if !isProcessing || !q.timed {
		return Attempt[T]{}, false
	}

	h := e.history
	return Attempt[T]{
		Item:     item,
		Started:  q.toTime(h.run.started),
		Class:    h.class,
		Priority: h.run.priority,
		Lane:     h.laneName,
		Waited:   h.run.waited,
		Loop:     q.loopOf(e),
	}, true
}
