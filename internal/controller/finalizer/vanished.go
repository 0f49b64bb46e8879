package finalizer

import (
	"context"
	"time"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/workqueue"
)

// recheckPause is the time until a key is reconciled again if the server has its
// object, but no cache does.
const recheckPause = 10 * time.Second

// handleVanished handles the record of an object that no cache has any more. It
// returns workqueue.ErrSkipped if the object turns out to exist.
func (f *Finalizer) handleVanished(ctx context.Context, r *controller.Reconcile, rec record) error {
	// Under a selector, the object may merely have left the selection, and the
	// watch of unselected objects may be late. A warning would then be false. But a
	// selected object of the same name proves that the old one is gone.
	s := f.sourceOf(r.Key)
	mayExist := s.selection.SelectsByContent() && r.Object == nil
	if rec.cleanup == cleanupDone || !mayExist {
		f.forget(r.Key)
		return nil
	}

	uid, exists, err := s.selection.Lookup(ctx, r.Item)
	switch {
	case err != nil:
		return requestErrorf("check whether the object exists: %w", err)
	case !exists || uid != rec.uid:
		f.forget(r.Key)
		return nil
	case f.options.SelectedOnly:
		f.dropRecord(r.Key)
		f.options.OnLeftSelection(r.Key)
	default:
		f.core.Requeue(r.Key, recheckPause)
	}
	return workqueue.ErrSkipped
}
