package informer

import (
	"context"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// isStale reports whether the store may be far behind the server for a key. A
// key without a name stands for all objects.
func (w *watcher) isStale(k watch.Key) bool {
	isGone, isCertain := w.reflector.IsKindGone()
	switch {
	case w.reflector.IsStale():
		return true
	case isGone:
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

// isAllowedToBeStale reports whether Options.AllowStale applies now. It does so
// only when waiting has not helped.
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
		w.informer.notifyChange()
	}
}

// relist asks for a consistent list, and marks the store as stale until that
// list is complete. If forget is not nil, relist calls it once the mark is set,
// so it can safely drop anything that the list will bring.
func (w *watcher) relist(forget func()) {
	unmark := w.markStale()
	if forget != nil {
		forget()
	}

	w.informer.spawn(func(ctx context.Context) {
		defer unmark()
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
			w.relist(nil)
		}
	}
}

// hasFailed reports whether the informer goes on without the lists of the watcher.
func (w *watcher) hasFailed() bool {
	w.set.mu.RLock()
	defer w.set.mu.RUnlock()
	return w.set.watchers[w.name] == w && w.set.machine.FailureOf(w.name) != placement.NoFailure
}
