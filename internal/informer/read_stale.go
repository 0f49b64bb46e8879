package informer

import (
	"context"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// A store is stale if it may be far behind the server, and BeginRead then
// refuses to read it. That is the case while its watch keeps failing, while it
// is unclear whether its kind still exists, and while it is marked as stale
// because it waits for a relist or for CatchUp.

// isStale reports whether the store may be far behind the server for a key. A
// key without a name stands for all objects.
func (w *watcher) isStale(k watch.Key) bool {
	isGone, isCertain := w.reflector.IsKindGone()
	switch {
	case w.reflector.IsStale():
		return true
	case isGone:
		// A server that is starting may deny a kind that it has. Until that is ruled
		// out, nobody knows whether the stored objects still exist.
		return !isCertain && w.hasLeftovers(k)
	}
	return w.staleMarks.Load() > 0
}

// hasLeftovers reports whether the store has objects of a key although their
// kind is gone. The watch has missed their deletions, or the kind is only
// hidden, so handlers get no event for them.
func (w *watcher) hasLeftovers(k watch.Key) bool {
	switch isGone, _ := w.reflector.IsKindGone(); {
	case !isGone, w.informer.options.Optional:
		// For an optional kind, watcher.unavailable tells readers that it is gone.
		return false
	case k.Name != "":
		return w.writer.GetStored(k) != nil
	}
	return len(w.writer.AllStored()) > 0
}

// isAllowedToBeStale reports whether Options.AllowStale applies now. It applies
// only if the watch cannot follow the server. Readers still wait for the relist
// of a working watch.
func (w *watcher) isAllowedToBeStale() bool {
	isGone, _ := w.reflector.IsKindGone()
	cannotFollow := isGone || w.reflector.IsStale()
	return cannotFollow && w.informer.options.AllowStale
}

// markStale makes the store stale until unmark is called.
func (w *watcher) markStale() (unmark func()) {
	w.staleMarks.Add(1)
	return func() {
		w.staleMarks.Add(-1)
		w.informer.wakeWaiters()
	}
}

// relist asks for a consistent list in the background, and marks the store as
// stale until that list is complete.
func (w *watcher) relist() {
	unmark := w.markStale()
	w.relistThen(unmark)
}

// relistThen asks for a consistent list in the background, and calls done
// afterwards. It does nothing unless the informer is running.
func (w *watcher) relistThen(done func()) {
	w.informer.spawn(func(ctx context.Context) {
		defer done()
		w.awaitCurrent(ctx, w.reflector.Refresh)
	})
}

// awaitCurrent calls catchUp, which is the reflector's Refresh or CatchUp, and
// waits until the store is current.
func (w *watcher) awaitCurrent(ctx context.Context, catchUp func(context.Context) error) {
	if catchUp(ctx) == nil {
		// catchUp also returns for a namespace that cannot be listed. That failure
		// ends with the next complete list, which is a consistent one.
		_ = w.informer.await(ctx, func() bool { return !w.hasFailed() })
	}
}

// listAfterRestore relists each synced watch when Options.Restores reports that
// the server was restored from a backup.
func (i *Informer) listAfterRestore() {
	for _, w := range i.parts.allWatchers() {
		if chans.IsClosed(w.reflector.Synced()) {
			w.relist()
		}
	}
}

// hasFailed reports whether the watcher's lists fail, so that the informer goes
// on without its namespaces. It is false for a watcher that has been stopped,
// so that nobody keeps waiting for its list.
func (w *watcher) hasFailed() bool {
	w.parts.mu.RLock()
	defer w.parts.mu.RUnlock()
	return w.parts.watchers[w.name] == w && w.parts.machine.FailureOf(w.name) != placement.NoFailure
}
