package workqueue

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/gocampus/hark/internal/outcome"
)

// Result is the result of a successful run. With the zero Result the item runs again only when
// it is added.
type Result struct {
	// RequeueAfter makes the item run again after that time, or earlier if it is
	// added earlier; 0 or less means that it does not. It is ignored when the run
	// returns an error.
	RequeueAfter time.Duration
}

// Attempt is one call of a pool's function for an item.
type Attempt[T comparable] struct {
	Item T
	// Waited is how long the item was queued; 0 if the queue keeps no times.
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
	// Next is the pause before the next run, for Requeued and Retried.
	Next time.Duration
}

// Outcome says what happens to an item after a run.
type Outcome uint8

const (
	// Succeeded: done, its failures are forgotten.
	Succeeded Outcome = iota + 1
	// Requeued: succeeded, and runs again after Result.RequeueAfter.
	Requeued
	// Retried: failed, and runs again after the queue's backoff.
	Retried
	// Parked: failed, and is not retried.
	Parked
	// Interrupted: failed after ErrDrainTimeout, or after a controller lost its Lease. The item is queued
	// again, and the try does not count.
	Interrupted
	// Skipped: a controller had nothing to do for the item. The run is not counted.
	Skipped
)

var outcomeNames = [...]string{"unknown", "succeeded", "requeued", "retried", "parked", "interrupted", "skipped"}

// String returns the outcome in one lower-case word.
func (o Outcome) String() string {
	if int(o) >= len(outcomeNames) {
		o = 0
	}
	return outcomeNames[o]
}

// MarshalText implements encoding.TextMarshaler. It never fails.
func (o Outcome) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// runAttempt calls the function for one item, and then finishAttempt, also after a panic.
func (p *Pool[T]) runAttempt(runs context.Context, item T) {
	r := Attempt[T]{Item: item, Waited: p.queue.waited(item), Started: time.Now(), Err: errGoexit}
	if !p.beginAttempt(item, r.Started) {
		return
	}
	ctx, cancel := runs, context.CancelFunc(func() {})
	if p.options.Timeout > 0 {
		ctx, cancel = context.WithTimeoutCause(runs, p.options.Timeout, p.timeout)
	}
	defer func() {
		if value := recover(); value != nil {
			r.Err = &PanicError{Value: value, Stack: debug.Stack()}
		}
		interrupted := errors.Is(context.Cause(ctx), ErrDrainTimeout)
		cancel()
		p.finishAttempt(&r, interrupted)
	}()
	r.Result, r.Err = p.fn(ctx, item)
	if r.Err == nil {
		return
	}
	if cause := context.Cause(ctx); errors.Is(cause, ErrTimeout) && !errors.Is(r.Err, ErrTimeout) {
		r.Err = fmt.Errorf("%w: %w", cause, r.Err)
	}
	_ = r.Err.Error() // if Err holds a nil pointer, this panics here and not in a log call
}

// beginAttempt records the start of a run. It returns false for an item that is running already:
// the queue hands it out if the function has called Done itself. The item is then queued after its
// run.
func (p *Pool[T]) beginAttempt(item T, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.running[item]; r != nil {
		r.again = true
		return false
	}
	p.running[item] = &activeAttempt{started: now}
	return true
}

// finishAttempt decides whether the item runs again. It changes the queue before it calls
// Done, because after Done another worker may have the item.
func (p *Pool[T]) finishAttempt(r *Attempt[T], drained bool) {
	r.Duration = time.Since(r.Started)
	p.decideOutcome(r, drained)
	switch r.Outcome {
	case Succeeded, Parked, Skipped:
		p.queue.Forget(r.Item)
	case Requeued:
		r.Next = r.Result.RequeueAfter
		p.queue.Forget(r.Item)
		p.queue.AddAfter(r.Item, r.Next)
	case Retried:
		r.Next = p.queue.retryDelay(r.Item)
		p.queue.recordError(r.Item, r.Err)
		p.queue.AddRateLimited(r.Item)
	}
	again := p.recordAttempt(r, drained)
	if again || r.Outcome == Interrupted {
		p.queue.Add(r.Item)
	}
	if restored, ok := errors.AsType[*outcome.Restored](r.Err); ok {
		p.restore(r.Item, restored)
	}
	p.logFailure(r)
	if p.options.OnEnd != nil {
		p.options.OnEnd(*r)
	}
	p.queue.Done(r.Item)
}

// logFailure logs a run that has ended with an error.
func (p *Pool[T]) logFailure(r *Attempt[T]) {
	if r.Err == nil || r.Outcome == Skipped {
		return
	}
	log := p.options.Logger
	attributes := []any{"item", r.Item, "tries", r.Tries, "outcome", r.Outcome, "error", r.Err}
	if panicked, ok := errors.AsType[*PanicError](r.Err); ok {
		log.Error("work panicked", append(attributes, "stack", string(panicked.Stack))...)
		return
	}
	log.Error("work failed", attributes...)
}

// decideOutcome sets Tries, Failures and Outcome.
func (p *Pool[T]) decideOutcome(r *Attempt[T], drained bool) {
	last, _ := p.Failure(r.Item)
	if last.Outcome == Parked {
		last = Attempt[T]{}
	}
	r.Tries = last.Tries + 1
	r.Failures = last.Failures
	_, permanent := errors.AsType[*permanentError](r.Err)
	switch {
	case r.Err == nil && r.Result.RequeueAfter > 0:
		r.Outcome = Requeued
	case r.Err == nil:
		r.Outcome = Succeeded
	case errors.Is(r.Err, outcome.ErrSkipped):
		r.Outcome = Skipped
	case drained && !permanent, errors.Is(r.Err, outcome.ErrInterrupted):
		r.Outcome = Interrupted
	case errors.Is(r.Err, outcome.ErrAgain) && !permanent:
		r.Outcome = Retried
	default:
		if last.Failures == 0 || !r.endTime().Before(last.endTime().Add(last.Next)) {
			r.Failures++
		}
		exhausted := p.options.MaxTries > 0 && r.Failures >= p.options.MaxTries
		r.Outcome = Retried
		if permanent || exhausted {
			r.Outcome = Parked
		}
	}
}

func (r *Attempt[T]) endTime() time.Time { return r.Started.Add(r.Duration) }

// recordAttempt counts a run that has ended, and reports whether the item is to be queued again
// because the queue has handed it out meanwhile.
func (p *Pool[T]) recordAttempt(r *Attempt[T], drained bool) (again bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	again = p.running[r.Item].again
	delete(p.running, r.Item)
	s := &p.counts
	switch r.Outcome {
	case Skipped:
		p.setLastAttempt(*r)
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
	p.setLastAttempt(*r)
	s.Runs++
	s.Durations.add(r.Duration)
	s.Waits.add(r.Waited)
	if p.options.Timeout > 0 && r.Duration >= p.options.Timeout {
		s.Timeouts++
	}
	if r.Err != nil && !errors.Is(r.Err, outcome.ErrAgain) {
		s.Failures++
	}
	if _, panicked := errors.AsType[*PanicError](r.Err); panicked {
		s.Panics++
	}
	return again
}

// setLastAttempt keeps the last run of an item if it has failed. The caller holds mu.
func (p *Pool[T]) setLastAttempt(r Attempt[T]) {
	delete(p.parked, r.Item)
	switch r.Outcome {
	case Interrupted:
	case Retried:
		p.retried[r.Item] = r
	case Parked:
		p.parked[r.Item] = r
		fallthrough
	default:
		delete(p.retried, r.Item)
	}
}
