package workqueue

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/stuck"
)

// worker is one goroutine of a Pool.
type worker[T comparable] struct {
	pool *Pool[T]

	// name is the worker's label in profiles, by which the stack of a stuck run
	// is found.
	name  string
	group *sync.WaitGroup // of all workers
}

// run takes items from the queue until ctx ends or the queue is shut down. The
// contexts of the runs come from runs.
func (w worker[T]) run(ctx, runs context.Context) {
	ended := false
	defer func() {
		if !ended {
			// A run has called runtime.Goexit, which ends this goroutine.
			// Replace it, so that the pool keeps its size.
			w.group.Go(func() { w.run(ctx, runs) })
		}
	}()

	labelled := stuck.LabelWorker(runs, w.name)
	for {
		item, err := w.pool.queue.GetContext(ctx)
		if err != nil {
			ended = true
			return
		}
		w.pool.runAttempt(labelled, item, w.name)
	}
}

// runAttempt calls the function for one item, and then finishAttempt, also after
// a panic.
func (p *Pool[T]) runAttempt(runs context.Context, item T, worker string) {
	r := p.queue.newAttempt(item)

	// This error remains if the function neither returns nor panics.
	r.Err = errGoexit
	if !p.beginAttempt(item, worker, r.Started) {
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
		drained := errors.Is(context.Cause(ctx), ErrDrainTimeout)
		cancel()
		p.finishAttempt(&r, drained)
	}()

	r.Result, r.Err = p.fn(context.WithValue(ctx, attemptKey{}, r), item)
	if r.Err == nil {
		return
	}

	// The function may return a bare ctx.Err(), which does not say whose timeout
	// has passed.
	if cause := context.Cause(ctx); errors.Is(cause, ErrTimeout) && !errors.Is(r.Err, ErrTimeout) {
		r.Err = fmt.Errorf("%w: %w", cause, r.Err)
	}

	// If Err holds a nil pointer, let it panic here, where that is recovered,
	// and not later in a log call.
	_ = r.Err.Error()
}

// finishAttempt decides whether the item runs again. It changes the queue before
// it calls Done, because after Done another worker may have the item.
func (p *Pool[T]) finishAttempt(r *Attempt[T], drained bool) {
	r.Duration = time.Since(r.Started)
	p.queue.conclude(r, judge(r.Result, r.Err, drained), p.options.MaxTries)
	if again := p.recordAttempt(r, drained); again {
		p.queue.Add(r.Item)
	}

	p.logAttempt(r)
	if p.options.OnEnd != nil {
		p.options.OnEnd(*r)
	}

	p.queue.Done(r.Item)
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
