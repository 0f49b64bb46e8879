package workqueue

import (
	"context"
	"time"
)

// Result is the result of a successful run. With the zero Result the item runs
// again only when it is added.
type Result struct {
	// RequeueAfter makes the item run again after exactly that time, or earlier
	// if it is added earlier; 0 or less means that it does not. It is ignored
	// when the run returns an error.
	RequeueAfter time.Duration
}

// Attempt describes a "run": one call of a Pool's function for an item. The
// function itself can see how its run began, through AttemptOf. The complete
// Attempt goes to PoolOptions.OnEnd, and is kept for an item that failed.
type Attempt[T comparable] struct {
	Item T

	// Class and Lane are those with which the item was queued, and Waited is how
	// long it was queued.
	Class  Class
	Lane   string
	Waited time.Duration

	Started  time.Time
	Duration time.Duration

	// Tries is the number of runs since the last success or parking, including
	// this one.
	Tries int

	// Failures is the number of them that count for PoolOptions.MaxTries.
	Failures int

	// Result and Err are what the function returned, and Outcome is what the
	// pool made of them.
	Result  Result
	Err     error
	Outcome Outcome

	// Next is the pause before the next run, for Requeued and Retried. The
	// queue's RetryLimit may add to it.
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

// newAttempt returns the Attempt for an item that a worker just got, with the
// fields that AttemptOf lists.
func (q *Queue[T]) newAttempt(item T) Attempt[T] {
	q.mu.Lock()
	defer q.mu.Unlock()

	a := Attempt[T]{Item: item, Started: time.Now(), Tries: 1}
	if e := q.entries[item]; e != nil {
		a.Class = e.history.class
		a.Lane = e.history.laneName
		a.Waited = e.history.waited
		a.Tries += e.unparkedFailure().last.Tries
		a.Loop = q.loopOf(e)
	}
	return a
}

// Attempt returns the current run of an item, for workers that use no Pool. Only
// Item, Started, Class, Lane, Waited and Loop are set. It returns false if the
// item is not being processed, or if the queue keeps no times: see "Resources"
// in the package's documentation.
func (q *Queue[T]) Attempt(item T) (Attempt[T], bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	e := q.entries[item]
	isProcessing := e != nil && e.processing
	if !isProcessing || !q.timed {
		return Attempt[T]{}, false
	}

	h := e.history
	return Attempt[T]{
		Item:    item,
		Started: q.toTime(h.started),
		Class:   h.class,
		Lane:    h.laneName,
		Waited:  h.waited,
		Loop:    q.loopOf(e),
	}, true
}
