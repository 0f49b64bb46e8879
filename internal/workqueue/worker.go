package workqueue

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/workqueue/stuck"
)

// worker is one goroutine of a Pool. It runs the usual loop of a controller: get
// an item, call the pool's function, schedule a retry if that failed, and call
// Done.
type worker[T comparable] struct {
	pool *Pool[T]

	// name is the worker's label in profiles, by which the stack of a stuck run
	// is found.
	name  string
	group *sync.WaitGroup // of all workers
}

// loop runs items of the queue until ctx ends, or the queue is shut down and
// empty. One call of the pool's function is a "run", and an Attempt describes
// it. The contexts of the runs derive from runCtx, which outlives ctx so that
// the last runs can finish.
func (w worker[T]) loop(ctx, runCtx context.Context) {
	ended := false
	defer func() {
		if !ended {
			// A run has called runtime.Goexit, which ends this goroutine.
			// Replace it, so that the pool keeps its size.
			w.group.Go(func() { w.loop(ctx, runCtx) })
		}
	}()

	labelled := stuck.LabelWorker(runCtx, w.name)
	for {
		item, err := w.pool.queue.GetContext(ctx)
		if err != nil {
			ended = true
			return
		}
		w.pool.runAttempt(labelled, item, w.name)
	}
}

// runAttempt calls the pool's function for one item, and then finishAttempt,
// even after a panic or runtime.Goexit. It does neither if another worker is
// still running the item: see beginAttempt.
//
// The detector of stuck runs finds a worker's stack by the name of this method,
// so newDetector has to follow if it is renamed.
func (p *Pool[T]) runAttempt(runCtx context.Context, item T, worker string) {
	attempt := p.queue.newAttempt(item)

	// This error remains if the function neither returns nor panics.
	attempt.Err = errGoexit

	if !p.beginAttempt(item, worker, attempt.Started) {
		// The worker that is running the item will call Done for it.
		return
	}

	ctx, cancel := runCtx, context.CancelFunc(func() {})
	if p.options.Timeout > 0 {
		ctx, cancel = context.WithTimeoutCause(runCtx, p.options.Timeout, p.errTimeout)
	}
	defer func() {
		if value := recover(); value != nil {
			attempt.Err = &PanicError{Value: value, Stack: debug.Stack()}
		}
		drainTimedOut := errors.Is(context.Cause(ctx), ErrDrainTimeout)
		cancel()
		p.finishAttempt(&attempt, drainTimedOut)
	}()

	attempt.Result, attempt.Err = p.fn(context.WithValue(ctx, attemptKey{}, attempt), item)
	if attempt.Err == nil {
		return
	}

	// The function may return a bare ctx.Err(), which does not say whose timeout
	// has passed.
	cause := context.Cause(ctx)
	if errors.Is(cause, ErrTimeout) && !errors.Is(attempt.Err, ErrTimeout) {
		attempt.Err = fmt.Errorf("%w: %w", cause, attempt.Err)
	}

	// If Err holds a nil pointer, its Error method may panic. Let that happen
	// here, where the panic is recovered, and not later in a log call.
	_ = attempt.Err.Error()
}

// finishAttempt decides whether the item runs again. It changes the queue before
// it calls Done, because after Done another worker may have the item.
// drainTimedOut says that DrainTimeout ended the context of the run.
func (p *Pool[T]) finishAttempt(attempt *Attempt[T], drainTimedOut bool) {
	attempt.Duration = time.Since(attempt.Started)
	p.queue.conclude(attempt, judge(attempt.Result, attempt.Err, drainTimedOut), p.options.MaxTries)
	redelivered := p.recordAttempt(attempt, drainTimedOut)
	if redelivered {
		p.queue.Add(attempt.Item)
	}

	p.logAttempt(attempt)
	if p.options.OnEnd != nil {
		p.options.OnEnd(*attempt)
	}

	p.queue.Done(attempt.Item)
}

// beginAttempt records the start of a run, and returns true.
//
// If the pool's function calls Done itself, the queue may hand the item to a
// second worker while the first is still running it. beginAttempt then returns
// false, because an item must not run twice at the same time. It notes the item
// in Pool.redelivered, so that the first worker queues it again after its run.
func (p *Pool[T]) beginAttempt(item T, worker string, started time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	hasBegun := p.detector.Begin(item, worker, started)
	if !hasBegun {
		p.redelivered[item] = true
	}
	return hasBegun
}

// recordAttempt tells the detector that a run has ended, and updates the pool's
// counts. It returns true if the item must be queued again, because
// beginAttempt has refused it to another worker during the run.
func (p *Pool[T]) recordAttempt(attempt *Attempt[T], drainTimedOut bool) (redelivered bool) {
	// The methods of the error are the user's code, so they run outside the lock.
	failed := attempt.Err != nil && !errors.Is(attempt.Err, ErrAgain)
	_, panicked := errors.AsType[*PanicError](attempt.Err)

	p.mu.Lock()
	defer p.mu.Unlock()

	redelivered = p.redelivered[attempt.Item]
	delete(p.redelivered, attempt.Item)

	if !attempt.Outcome.IsCounted() {
		// Skipped and waiting runs appear in no count. The duration 0 keeps
		// them out of the detector's count of timeouts too.
		p.detector.End(attempt.Item, 0, attempt.Err)
		return redelivered
	}
	p.detector.End(attempt.Item, attempt.Duration, attempt.Err)

	p.counts.addRun(attempt.Outcome)
	if failed {
		p.counts.Failures++
	}
	if panicked {
		p.counts.Panics++
	}
	if drainTimedOut && attempt.Outcome == Interrupted {
		p.interrupted = append(p.interrupted, attempt.Item)
	}
	return redelivered
}

// logAttempt logs a run that has ended with an error, unless the error only
// stands for the outcome Skipped or Waiting.
func (p *Pool[T]) logAttempt(attempt *Attempt[T]) {
	log := p.options.Logger
	if attempt.Err == nil || !attempt.Outcome.IsCounted() {
		return
	}

	attributes := []any{
		"item", attempt.Item,
		"tries", attempt.Tries,
		"outcome", attempt.Outcome,
		"error", attempt.Err,
	}
	if panicked, ok := errors.AsType[*PanicError](attempt.Err); ok {
		log.Error("work panicked", append(attributes, "stack", string(panicked.Stack))...)
		return
	}
	log.Error("work failed", attributes...)
}
