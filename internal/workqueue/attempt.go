package workqueue

import (
	"context"
	"errors"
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

// beginAttempt records the start of a run. It returns false for an item that is
// running already: the queue hands it out if the function has called Done
// itself. The item is then queued after its run.
func (p *Pool[T]) beginAttempt(item T, worker string, started time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	hasBegun := p.runs.Begin(item, worker, started)
	if !hasBegun {
		p.again[item] = true
	}
	return hasBegun
}

// logAttempt logs a run that has ended with an error.
func (p *Pool[T]) logAttempt(r *Attempt[T]) {
	log := p.options.Logger
	if r.Err == nil || !r.Outcome.IsCounted() {
		return
	}

	attributes := []any{"item", r.Item, "tries", r.Tries, "outcome", r.Outcome, "error", r.Err}
	if panicked, ok := errors.AsType[*PanicError](r.Err); ok {
		log.Error("work panicked", append(attributes, "stack", string(panicked.Stack))...)
		return
	}
	log.Error("work failed", attributes...)
}

func (r *Attempt[T]) endTime() time.Time { return r.Started.Add(r.Duration) }

// recordAttempt counts a run that has ended. It returns true if the item must be
// queued again, because the queue has handed it out during the run. drained says
// that DrainTimeout has ended the run's context.
func (p *Pool[T]) recordAttempt(r *Attempt[T], drained bool) (again bool) {
	failed := r.Err != nil && !errors.Is(r.Err, ErrAgain)
	_, panicked := errors.AsType[*PanicError](r.Err)

	p.mu.Lock()
	defer p.mu.Unlock()

	again = p.again[r.Item]
	delete(p.again, r.Item)

	s := &p.counts
	switch r.Outcome {
	case Skipped, Waiting:
		// These runs are not counted. Passing no duration keeps them out of the
		// count of timeouts too.
		const hasSucceeded = false
		p.runs.End(r.Item, 0, hasSucceeded)
		return again
	case Succeeded:
		s.Succeeded++
	case Requeued:
		s.Requeued++
	case Retried:
		s.Retried++
	case Parked:
		s.Parked++
	case Interrupted:
		s.Interrupted++
		if drained {
			p.interrupted = append(p.interrupted, r.Item)
		}
	}

	s.Runs++
	p.runs.End(r.Item, r.Duration, r.Err == nil)
	if failed {
		s.Failures++
	}
	if panicked {
		s.Panics++
	}
	return again
}
