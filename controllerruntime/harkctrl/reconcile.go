package harkctrl

import (
	"context"
	"errors"
	"runtime/debug"
	"runtime/pprof"
	"sync/atomic"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/outcome"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// run is one reconcile. A worker of the core makes it, and waits while a worker of the stock controller carries it out.
type run struct {
	controller *harkController
	call       *controller.Reconcile
	reads      reads.Run
	// values is the core's context. It records the writes, and has the values of observers, such as a span.
	values context.Context

	// hasReturned is set when the Reconciler has returned. Later reads with its context are not its own.
	hasReturned atomic.Bool
	// expectsFollowUp is set until the stock worker has added the retry or requeue that result and err ask for.
	expectsFollowUp atomic.Bool
	// waits is set if the Reconciler has failed only because the cache could not answer.
	waits atomic.Bool

	done   chan struct{} // closed by the queue's Done, after result and err are set
	result workqueue.Result
	err    error
}

// reconcile is the function of the core.
func (c *harkController) reconcile(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
	if !c.takeRequest(call) {
		return workqueue.Result{}, outcome.ErrSkipped
	}
	if c.delayed != nil {
		c.delayed.take(call.Item)
		defer c.keepDelayed(call)
	}
	result, err := c.handOverRun(ctx, call)
	if c.delayed != nil && result.RequeueAfter > 0 {
		c.delayed.add(call.Item, workqueue.AddOptions{Class: call.Class, After: result.RequeueAfter})
	}
	isDone := err == nil && result.RequeueAfter <= 0 && !call.Refusals.Any()
	isGivenUp := call.Object == nil && errors.Is(err, reconcile.TerminalError(nil))
	if !isDone && !isGivenUp {
		c.requested.add(call.Item, workqueue.AddOptions{Class: call.Class})
	}
	return result, err
}

// keepDelayed repeats the delayed request of a key, which its reconcile has replaced in the core's queue.
func (c *harkController) keepDelayed(call *controller.Reconcile) {
	if wait, isDelayed := c.delayed.take(call.Item); isDelayed {
		o := workqueue.AddOptions{Class: call.Class, After: wait}
		c.requested.add(call.Item, o)
		_ = c.core.Enqueue(call.Key, observe.Cause{}, o)
	}
}

// takeRequest reports whether somebody has asked for a reconcile now: a handler, the previous reconcile, or a tracked read.
func (c *harkController) takeRequest(call *controller.Reconcile) bool {
	wait, isRequested := c.requested.take(call.Item)
	switch {
	case isRequested && wait == 0:
		return true
	case c.tracker != nil && c.tracker.HasReads(call.Key):
		c.requested.remove(call.Item)
		return true
	case isRequested:
		_ = c.core.Enqueue(call.Key, observe.Cause{}, workqueue.AddOptions{Class: call.Class, After: wait})
	}
	return false
}

// handOverRun lets a worker of the stock controller call the Reconciler, and returns the result for the core. It does so
// even if the cache does not know the object: the Reconciler may not read it, and otherwise its read is refused.
func (c *harkController) handOverRun(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
	r := &run{controller: c, call: call, values: context.WithoutCancel(ctx), done: make(chan struct{})}
	if c.tracker != nil {
		r.reads = c.tracker.Begin(call.Key)
	}
	select {
	case c.handOver <- r:
	case <-c.stopping:
		return workqueue.Result{}, outcome.ErrSkipped
	}
	c.metrics.waits.Observe(call.Waited.Seconds())
	<-r.done
	c.metrics.durations.Observe(time.Since(call.Started).Seconds())
	return r.result, r.err
}

// callReconciler is the Reconciler of the stock controller. That logs and counts its result, and recovers from its panics.
func (c *harkController) callReconciler(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	r := c.runningAs(request)
	if r == nil || r.hasReturned.Load() { // the program has called the controller's method itself
		return c.reconciler.Reconcile(ctx, request)
	}
	pprof.SetGoroutineLabels(r.values) // by these the core finds the stack of a stuck reconcile
	defer pprof.SetGoroutineLabels(ctx)
	defer func() {
		if value := recover(); value != nil {
			r.conclude(request, reconcile.Result{}, &workqueue.PanicError{Value: value, Stack: debug.Stack()}, true)
			panic(value)
		}
	}()
	result, err := c.reconciler.Reconcile(runContext{ctx, r}, request)

	if waitErr := c.core.WaitIfOutage(ctx, r.call, err); r.call.Waits(waitErr) {
		r.hasReturned.Store(true)
		r.waits.Store(true)
		r.expectsFollowUp.Store(true)
		r.err = waitErr
		return reconcile.Result{RequeueAfter: time.Second}, nil // it is no failure, and the core knows when to run it again
	}
	r.conclude(request, result, err, false)
	return result, err
}

// conclude translates the result of a Reconciler for the core. The pauses are those of the controller's RateLimiter.
func (r *run) conclude(request reconcile.Request, result reconcile.Result, err error, hasPanicked bool) {
	r.hasReturned.Store(true)
	nextPause := func() time.Duration { return max(r.controller.limiter.When(request), time.Nanosecond) }
	switch {
	case !hasPanicked && errors.Is(err, reconcile.TerminalError(nil)):
		r.err = workqueue.Permanent(err)
		return
	case err != nil:
		r.err = workqueue.RetryAfter(err, nextPause())
	case result.RequeueAfter > 0:
		r.result.RequeueAfter = result.RequeueAfter
	case result.Requeue: //nolint:staticcheck // existing reconcilers use it
		r.result.RequeueAfter = nextPause() // it is no failure, so the event of an own write ends the pause
	default:
		return
	}
	r.expectsFollowUp.Store(true)
}

// runContext is the context of the stock controller, with the run and the values of the core's context.
type runContext struct {
	context.Context
	run *run
}

// Value implements context.Context.
func (c runContext) Value(key any) any {
	if key == (runKey{c.run.controller.builder.cache}) {
		return c.run
	}
	if value := c.Context.Value(key); value != nil {
		return value
	}
	return c.run.values.Value(key)
}
