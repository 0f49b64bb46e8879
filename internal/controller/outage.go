package controller

import (
	"context"
	"errors"
	"net/url"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/workqueue"
)

// Hark's wrappers around Reconcile, its layers, send requests of their own,
// such as the patch for a finalizer. If the server cannot serve one, the user's
// code is not at fault. So the reconcile gets the outcome Waiting: it is
// repeated after a pause, but does not count as a failure, neither for the
// key's backoff nor for Options.MaxTries.

// RequestsFail is the first argument of Options.OnProblem if such requests keep
// failing.
const RequestsFail = "keys wait, because a request to the server keeps failing"

const (
	// quietFailures is how many requests of a key may fail in a row before that
	// is reported. Even a healthy server refuses a request now and then.
	quietFailures = 2
	// outageReportInterval is the least time between two reports of RequestsFail,
	// because an outage concerns all keys.
	outageReportInterval = 10 * time.Minute
)

// OutageBackoff determines the pauses after failed requests. The user's backoff
// is not used, because it could delay a key until long after the outage.
var OutageBackoff = workqueue.Backoff{Base: 250 * time.Millisecond, Max: 30 * time.Second}

// RequestError marks the failure of a request that a layer has sent.
type RequestError struct{ Err error }

// Error implements error.
func (e *RequestError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *RequestError) Unwrap() error { return e.Err }

// WaitForServer schedules another reconcile after a layer's request has failed
// with err. It does not block. It returns the error that the reconcile should
// return: err marked as a wait, or err itself if the reconcile was interrupted,
// in which case nothing is scheduled.
func (c *Controller) WaitForServer(ctx context.Context, r *Reconcile, err error) error {
	// A request that was cancelled by a shutdown or a lost Lease says nothing
	// about the server, whereas one that has run out of time does.
	isInterrupted := ctx.Err() != nil && !errors.Is(context.Cause(ctx), workqueue.ErrTimeout)
	if isInterrupted {
		return err
	}

	// r.Waits does not include this reconcile. It does include earlier waits for a
	// cache, if there was no other outcome in between.
	failures := r.Waits + 1
	if failures > quietFailures && c.claimOutageReport() {
		c.options.OnProblem(RequestsFail, err)
	}

	c.Requeue(r.Key, max(OutageBackoff.Delay(failures), retryAfterOf(err)))
	return waitingError{err}
}

// claimOutageReport returns true if a report of RequestsFail is due, and then
// records that it has been made.
func (c *Controller) claimOutageReport() (isDue bool) {
	// The report itself is made outside of Do, which holds a lock.
	c.outageReports.Do(func() { isDue = true })
	return isDue
}

// retryAfterOf returns the pause that the server asks for with an error, or 0.
func retryAfterOf(err error) time.Duration {
	if refusal, ok := errors.AsType[*watcherr.Error](err); ok {
		return refusal.RetryAfter
	}
	seconds, _ := apierrors.SuggestsClientDelay(err)
	return time.Duration(seconds) * time.Second
}

// IsOutage reports whether a request has failed because the server is
// overloaded or down. It is false for a request that the server or a webhook
// has rejected, because that concerns only one object, and should count as a
// failure of its key.
func IsOutage(err error) bool {
	if failure, ok := errors.AsType[*watcherr.Error](err); ok {
		return failure.Type == watcherr.TooManyRequests || failure.Type == watcherr.Unavailable
	}
	if unanswered, ok := errors.AsType[*url.Error](err); ok {
		// A timeout may come from a slow webhook that concerns only this object.
		return !neterr.IsTimeout(unanswered)
	}
	return apierrors.IsTooManyRequests(err) || apierrors.IsServiceUnavailable(err)
}

// WaitIfOutage calls WaitForServer if a reconcile failed only because of an
// outage: err consists of RequestErrors that satisfy IsOutage, and perhaps of
// reads that a cache could not answer yet. It returns the error that the
// reconcile should return. err may be nil.
func (c *Controller) WaitIfOutage(ctx context.Context, r *Reconcile, err error) error {
	isTemporary := func(inner error) bool {
		_, isRequest := inner.(*RequestError) // consistsOf unwraps
		return (isRequest && IsOutage(inner)) || isNotYet(inner)
	}

	switch {
	case IsWait(err):
		// The key is already taken care of: it is queued when the cache can answer,
		// or an inner layer has called WaitForServer.
		return err
	case consistsOf(err, isTemporary):
		return c.WaitForServer(ctx, r, err)
	default:
		// The reconcile has succeeded, or has failed for a reason of its own.
		return err
	}
}
