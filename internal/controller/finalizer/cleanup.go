package finalizer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// finalize handles a terminating object. A deletion cannot be undone, so a cache
// that shows it is right.
func (f *Finalizer) finalize(
	ctx context.Context, r *controller.Reconcile, object *wire.Object,
) (workqueue.Result, error) {
	s := f.sourceOf(r.Key)
	rec, known := f.recordOf(r.Key)
	hasFinalizer := f.isOn(object)
	needsCleanup := rec.cleanup != done && (known || hasFinalizer)
	if !needsCleanup && !hasFinalizer {
		return skip()
	}

	if needsCleanup {
		// The object is not selected, so the cache has only its metadata.
		if r.Object == nil {
			whole, err := s.fetch(ctx, object)
			if err != nil {
				return workqueue.Result{}, &controller.RequestError{
					Err: fmt.Errorf("read the object for its clean-up: %w", err),
				}
			}
			if whole == nil {
				// The object has gone, and the event of that will queue the key.
				return skip()
			}
			object = whole
			hasFinalizer = f.isOn(whole)
			if !known && !hasFinalizer {
				return skip()
			}
		}

		rec.object = object
		if !hasFinalizer && rec.unprotected.IsZero() {
			rec.unprotected = time.Now()
		}
		if result, err := f.cleanUp(ctx, r, rec); !isComplete(result, err) {
			return result, err
		}
	}

	// The clean-up is complete. The record says so, and therefore a failure here
	// repeats only the patch.
	if hasFinalizer {
		if err := f.remove(ctx, s, object); err != nil {
			return workqueue.Result{}, &controller.RequestError{
				Err: fmt.Errorf("remove finalizer %s: %w", f.options.Name, err),
			}
		}
	}
	if !needsCleanup {
		return skip()
	}
	return workqueue.Result{}, nil
}

// cleanUp calls Cleanup for the object of a record, and stores the record.
func (f *Finalizer) cleanUp(
	ctx context.Context, r *controller.Reconcile, rec record,
) (workqueue.Result, error) {
	if rec.cleanup == notBegun {
		rec.cleanup = begun

		// The failures of Reconcile must not count against the clean-up.
		f.core.ResetTries(r)
	}

	// Store the record before the call, so that it survives a failure or a panic.
	f.setRecord(r.Key, rec)
	r.Object = nil
	r.Absence = telemetry.Deleted
	r.Last = rec.object
	result, err := f.options.Cleanup(ctx, r)
	if isComplete(result, err) {
		rec.cleanup = done
		f.setRecord(r.Key, rec)
	}
	return result, err
}

// isComplete reports whether a call of Cleanup has completed the clean-up.
func isComplete(result workqueue.Result, err error) bool {
	return err == nil && result.RequeueAfter <= 0
}

// maxConflicts limits the patches of one call of remove.
const maxConflicts = 10

// remove removes the finalizer. The clean-up or other writers may have changed
// the object, so after a conflict it fetches the object and tries again.
func (f *Finalizer) remove(ctx context.Context, s *source, object *wire.Object) error {
	for tries := 1; ; tries++ {
		err := f.patch(ctx, s, object, f.withoutNames)
		if !errors.Is(err, errChanged) || tries == maxConflicts {
			return err
		}
		object, err = s.fetch(ctx, object)
		if err != nil {
			return err
		}
		if object == nil || !f.isOn(object) {
			return nil
		}
	}
}

const (
	// patience is how long the clean-up of a vanished object may keep a new
	// object of its name waiting.
	patience = time.Minute
	// recheckPause is the time until the next look at an object that the caches
	// lack, and the server has.
	recheckPause = 10 * time.Second
)

// cleanUpVanished handles an object that has gone despite its finalizer.
// successor is a new object of its name, or nil. The successor waits, because a
// later clean-up might remove what belongs to it.
func (f *Finalizer) cleanUpVanished(
	ctx context.Context, r *controller.Reconcile, rec record, successor *wire.Object,
) (workqueue.Result, error) {
	s := f.sourceOf(r.Key)

	// Under a selector, the object may merely have left the selection, and the
	// watch of unselected objects may be late. Ask the server before cleaning up.
	mayExist := s.selection.SelectsByContent() && r.Object == nil
	if mayExist && rec.unprotected.IsZero() {
		existing, err := s.fetch(ctx, rec.object)

		// The watches have reported the object as gone. If its kind is missing
		// too, that is confirmation enough.
		if err != nil && !isKindMissing(err) {
			return workqueue.Result{}, &controller.RequestError{
				Err: fmt.Errorf("check whether the object exists: %w", err),
			}
		}
		if existing != nil {
			f.awaitUnselected(r.Key)
			return skip()
		}
	}

	if rec.unprotected.IsZero() {
		rec.unprotected = time.Now()
	}
	result, err := f.cleanUp(ctx, r, rec)
	switch {
	case isComplete(result, err):
		f.dropRecord(r.Key)
		if successor != nil {
			f.enqueue(r.Key, 0)
		}
	case successor == nil, controller.IsWait(err):
		// Nothing is held up, or nothing has failed, so there is no deadline.
	case time.Since(rec.unprotected) >= patience:
		f.dropRecord(r.Key)
		reason := errors.New("a new object of the name has waited for a minute")
		f.options.OnLost([]controller.Key{r.Key}, reason)
		f.enqueue(r.Key, 0)
	default:
		// Come back when patience runs out, however long the backoff is.
		f.enqueue(r.Key, time.Until(rec.unprotected.Add(patience)))
	}
	return result, err
}

// awaitUnselected handles an object that the caches lack, and the server has.
func (f *Finalizer) awaitUnselected(k controller.Key) {
	if !f.options.SelectedOnly {
		f.enqueue(k, recheckPause)
		return
	}
	f.dropRecord(k)
	f.options.OnLeftSelection(k)
}
