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
// request of the engine. The functions in this file turn such errors into ones
// that make the key wait: it uses up no try, and the controller queues it
// again. With Options.Once the errors count as failures instead, because Run
// must end.

// waitAtBarrier makes a key wait because passBarrier could not bring the input
// of its run up to date. reason is the error of passBarrier. The reconcile must
// return the result.
func (e *Engine) waitAtBarrier(ctx context.Context, r *controller.Reconcile, reason error) error {
	// The controller recognizes the errors of a cache, and knows when to queue
	// the key again. Any other error is taken for a failed request to the server,
	// whose retry has to be scheduled here.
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

// waitForServer schedules another reconcile after a request to the server has
// failed with err. It does not block. The reconcile must return the result.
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
	if errors.Is(err, workqueue.ErrWaiting) {
		// The wait has been arranged already.
		return result, err
	}
	if !controller.IsOutage(err) {
		// A success, or a failure that waiting for the server would not cure.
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
