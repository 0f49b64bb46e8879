package informer

import (
	"context"
	"time"

	"github.com/gocampus/hark/internal/support/chans"
)

// The response to a write also contains what other writers have changed in the
// object. If it were assumed at once, such a change could overtake an earlier one
// that the watch still owes. For example, somebody creates a parent, and then makes
// a child refer to it. If this process patches the child, the Store would have the
// reference before it has the parent, and the child would look like an orphan.
//
// So the writer first gives the watch a moment to deliver those changes. Readers
// never wait for this, because their waits would spread to keys that wrote nothing.

// AwaitWatch blocks until needed returns a version that the watch of a namespace has
// reached, or 0. It asks again after each change of the Store. It returns true if it has
// given up because the deadline has passed, and then waits for nothing during the next
// WaitLimit, so that a late watch neither holds up one write after another, nor makes
// the retry of a reconcile time out again.
//
// Nor does it wait for a watch that is failing or has not listed yet, or after
// the end of ctx.
func (i *Informer) AwaitWatch(
	ctx context.Context, namespace string, deadline time.Time, needed func() (version uint64),
) (isLate bool) {
	w := i.deliveringWatcher(namespace)
	if w == nil {
		return false
	}

	isOver := func() bool {
		if !w.isWorthAwaiting() {
			return true
		}
		version := needed()
		return version == 0 || w.store.HasReached(version)
	}
	if isOver() {
		return false
	}

	// await checks again after this, so no change can pass unnoticed.
	w.waitingWriters.Add(1)
	defer w.waitingWriters.Add(-1)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	_ = i.await(limited, isOver) // the next line tells the reasons apart

	isLate = !time.Now().Before(deadline) && !isOver()
	if isLate {
		w.lastLate.Store(new(time.Now()))
	}
	return isLate
}

// isWorthAwaiting reports whether the watch can be expected to deliver a change soon.
func (w *watcher) isWorthAwaiting() bool {
	if lastLate := w.lastLate.Load(); lastLate != nil && time.Since(*lastLate) < WaitLimit {
		return false
	}
	isServing := chans.IsClosed(w.reflector.Synced()) && !w.isRetired.Load()
	return isServing && w.reflector.Status().Reason == nil
}

// wakeWriters must be called after the store has changed.
func (w *watcher) wakeWriters() {
	if w.waitingWriters.Load() > 0 {
		w.informer.wakeWaiters()
	}
}
