package engine

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/outcome"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// A stale cache and a refused request of the engine are no failures of the program. So the key waits, and no try is
// counted. The controller queues a key when its cache is back, and this file sets the time after a request. With
// Options.Once both are failures, because Run must end.

// CheckFailed is the first argument of Options.OnProblem if the requests that prepare a run keep failing.
const CheckFailed = "runs wait, because a request to the server keeps failing"

const (
	// quietRefusals is the number of failed requests of a key that are not reported. Healthy servers refuse single ones.
	quietRefusals = 2
	// refusalReportInterval is the least time between two reports of CheckFailed, because an outage concerns all keys.
	refusalReportInterval = 10 * time.Minute
)

// refusalBackoff has the pauses after failed requests. The program's backoff could hold a key long after an outage.
var refusalBackoff = workqueue.Backoff{Base: 250 * time.Millisecond, Max: 30 * time.Second}

// waitAtBarrier returns the error of a reconcile whose input is not known.
func (e *Engine) waitAtBarrier(ctx context.Context, r *controller.Reconcile, reason error) error {
	_, waitsForCache := errors.AsType[*untyped.UnknownError](reason)
	if !waitsForCache && !errors.Is(reason, errUnknownRelated) {
		return e.waitForServer(ctx, r, fmt.Errorf("not started: cannot check that the input has the writes of the previous run: %w", reason))
	}
	if e.options.Once {
		return errors.New("not started: " + reason.Error()) // without its wait
	}
	return fmt.Errorf("not started: %w", reason)
}

// waitForServer queues a key for another try of a request that has failed. It returns the error of the reconcile.
func (e *Engine) waitForServer(ctx context.Context, r *controller.Reconcile, err error) error {
	isInterrupted := ctx.Err() != nil && !errors.Is(context.Cause(ctx), workqueue.ErrTimeout)
	if e.options.Once || isInterrupted {
		return err
	}
	refusals, _ := e.refusals.Get(r.Key)
	refusals++
	e.refusals.Set(r.Key, refusals)
	if refusals > quietRefusals && e.mayReportRefusal() {
		e.options.OnProblem(CheckFailed, err)
	}
	pause := max(refusalBackoff.Delay(refusals), retryAfterOf(err))
	e.enqueue(r.Key, observe.Cause{}, workqueue.AddOptions{After: pause})
	return &markedError{err, outcome.ErrWaiting}
}

func (e *Engine) mayReportRefusal() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.refusalReported) < refusalReportInterval {
		return false
	}
	e.refusalReported = time.Now()
	return true
}

// retryAfterOf returns the pause that the server asks for with an error, or 0.
func retryAfterOf(err error) time.Duration {
	if refusal, ok := errors.AsType[*watch.Error](err); ok {
		return refusal.RetryAfter
	}
	seconds, _ := apierrors.SuggestsClientDelay(err)
	return time.Duration(seconds) * time.Second
}

// runFinalizer passes a reconcile to the finalizer. The key waits if the server cannot serve one of its requests.
func (e *Engine) runFinalizer(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
	result, err := e.finalizer.Reconcile(ctx, r)
	if errors.Is(err, outcome.ErrWaiting) || !isOutage(err) {
		return result, err
	}
	err = e.waitForServer(ctx, r, err)
	e.mu.Lock()
	defer e.mu.Unlock()
	hasCleanedUp := e.mailboxOf(r.Key).running != nil
	if hasCleanedUp && errors.Is(err, outcome.ErrWaiting) { // the run counts, and only the patch is repeated
		return workqueue.Result{}, nil
	}
	return result, err
}

// isOutage reports whether a request has failed because the server is overloaded or down. A patch that the server or
// a webhook rejects is a failure of the object.
func isOutage(err error) bool {
	if failure, ok := errors.AsType[*watch.Error](err); ok {
		return failure.Type == watch.ErrorTooManyRequests || failure.Type == watch.ErrorUnavailable
	}
	if unanswered, ok := errors.AsType[*url.Error](err); ok {
		return !unanswered.Timeout() // a slow webhook may concern this object alone
	}
	return apierrors.IsTooManyRequests(err) || apierrors.IsServiceUnavailable(err)
}
