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
