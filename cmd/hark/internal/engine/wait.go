package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// It is not the program's fault if a cache is stale, or if the server refuses a
// request of the engine. The key then waits without using up a try, and the
// controller queues it again. With Options.Once both count as failures, because
// Run must end.

// waitAtBarrier makes a key wait because its input could not be brought up to
// date. It returns the error of the reconcile.
func (e *Engine) waitAtBarrier(ctx context.Context, r *controller.Reconcile, reason error) error {
	// The errors of a cache are left to the controller. Any other is taken for a
	// failed request of the barrier, whose retry has to be scheduled.
	isCacheError := errors.Is(reason, watch.ErrNotSynced) ||
		errors.Is(reason, informer.ErrOutsideSelection)
	if !isCacheError {
		err := fmt.Errorf("not started: "+
			"cannot check that the input has the writes of the previous run: %w", reason)
		return e.waitForServer(ctx, r, err)
	}

	if e.options.Once {
		// Keep only the text. If the reason were wrapped, the key would wait.
		return errors.New("not started: " + reason.Error())
	}
	return fmt.Errorf("not started: %w", reason)
}

// waitForServer queues a key for another try of a request that has failed. It
// returns the error of the reconcile.
func (e *Engine) waitForServer(ctx context.Context, r *controller.Reconcile, err error) error {
	if e.options.Once {
		return err
	}
	return e.core.WaitForServer(ctx, r, err)
}

// runFinalizer passes a reconcile to the finalizer. The key waits if the server
// cannot serve one of its requests.
func (e *Engine) runFinalizer(
	ctx context.Context, r *controller.Reconcile,
) (workqueue.Result, error) {
	result, err := e.finalizer.Reconcile(ctx, r)
	if errors.Is(err, workqueue.ErrWaiting) || !controller.IsOutage(err) {
		return result, err
	}

	err = e.waitForServer(ctx, r, err)
	e.mu.Lock()
	defer e.mu.Unlock()

	// If the mailbox has a run, the failed request came after the program. The
	// only such request is the patch that removes the finalizer.
	hasCleanedUp := e.ensureMailbox(r.Key).running != nil
	if hasCleanedUp && errors.Is(err, workqueue.ErrWaiting) {
		// The cleanup has succeeded and counts as a run. Only the patch is
		// repeated.
		return workqueue.Result{}, nil
	}
	return result, err
}
