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

// Attempt is one call of a pool's function for an item.
type Attempt[T comparable] struct {
	Item T

	// Class and Lane are those with which the item was queued, and Waited is how
	// long it was queued.
	Class    Class
	Lane     string
	Waited   time.Duration
	Started  time.Time
	Duration time.Duration

	// Tries is the number of runs since the last success or parking, with this one.
	Tries int

	// Failures is the number of them that count for PoolOptions.MaxTries.
	Failures int
	Result   Result
	Err      error
	Outcome  Outcome

	// Next is the pause before the next run, for Requeued and Retried. The
	// queue's RetryLimit may add to it.
	Next time.Duration

	// Loop counts the runs in a row that the item has triggered by its own
	// writes, including this one: see Pace.
	Loop Loop
}

func (r *Attempt[T]) endTime() time.Time { return r.Started.Add(r.Duration) }

// attemptKey is the context key for the Attempt of a run.
type attemptKey struct{}

// AttemptOf returns the beginning of the run that a Pool has made ctx for: Item,
// Class, Lane, Waited, Started, Tries and Loop. It returns false for other
// contexts.
func AttemptOf[T comparable](ctx context.Context) (Attempt[T], bool) {
	attempt, ok := ctx.Value(attemptKey{}).(Attempt[T])

	// Hide the placeholder that runAttempt has set.
	attempt.Err = nil
	return attempt, ok
}

// newAttempt returns the beginning of the run of an item that was handed out.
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

// Attempt returns the beginning of an item's current run, for workers that use
// no Pool: Item, Started, Class, Lane, Waited and Loop. It returns false if the
// item is not being processed, or if no option makes the queue keep times, as
// Fair does.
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
