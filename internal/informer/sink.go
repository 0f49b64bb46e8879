package informer

import (
	"time"

	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/watch"
)

func (w *watcher) begin(newest bool) {
	if newest {
		w.listsBegun.Add(1)
	}
	w.isConsistent = newest
	w.hasReturned = false
	w.hasOlder = false
	w.deferred.beginList(w.writer.Version())
	w.writer.BeginList(newest)
}

func (w *watcher) put(object *wire.Object) (stale bool) {
	if w.writer.IsRemoved(object) {
		w.hasReturned = true
	}
	plan := w.writer.Prepare(object, true)
	isDeferred := plan.Outcome == store.Stored && w.deferred.deferIfStale(plan.Old, plan.New)
	switch {
	case isDeferred:
		w.hasOlder = w.hasOlder || plan.Old != nil
	case plan.Outcome == store.Stored && w.defersChanges():
		w.deferred.add(plan.New)
	default:
		w.storeAndNotify(plan, w.listCause())
	}
	return w.hasReturned || w.hasOlder
}

func (w *watcher) defersChanges() bool { return w.synced && w.informer.options.DefersRelist }

// listCause returns the cause of changes in a list.
func (w *watcher) listCause() watch.Cause {
	if w.synced && w.unavailable.Load() == nil {
		return watch.CauseRelist
	}
	return watch.CauseInitial
}

func (w *watcher) apply(t watch.EventType, object *wire.Object) (follows bool) {
	if w.informer.options.TrustsWatch && !w.deferred.listing {
		w.applyUnchecked(t, object)
		return true
	}
	switch t {
	case watch.EventAdded, watch.EventModified:
		return w.applyAddOrUpdate(t, object)
	case watch.EventDeleted:
		return w.applyDelete(object)
	}
	return true
}

// applyAddOrUpdate handles an ADDED or MODIFIED event. If the object is unknown and older than the store,
// it may have been deleted. Then a list decides.
func (w *watcher) applyAddOrUpdate(t watch.EventType, object *wire.Object) (follows bool) {
	plan := w.writer.Prepare(object, w.deferred.listing && w.deferred.has(object.Key()))
	switch {
	case plan.Outcome != store.Stored:
	case w.deferred.listing && w.deferred.deferIfStale(plan.Old, plan.New):
		return true
	case !w.deferred.listing && plan.Old == nil && object.Version().Older(w.writer.Version()) && !w.writer.HasFixedVersion(object):
		plan.Outcome = store.Stale
	}
	w.storeAndNotify(plan, watch.CauseWatch)
	return plan.Outcome == store.Stored && (t == watch.EventAdded) == (plan.Old == nil)
}

// storeAndNotify carries out a plan and passes the change to the handlers.
func (w *watcher) storeAndNotify(plan store.Plan, cause watch.Cause) {
	if plan.Outcome != store.Stored {
		return
	}
	i := w.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	w.writer.Store(plan)
	w.notify(delta.Change{Key: plan.New.Key(), Old: plan.Old, New: plan.New, Cause: cause}, plan.New.Version())
}

// applyDelete handles a DELETED event. It ignores an event for an earlier object of the same key.
func (w *watcher) applyDelete(final *wire.Object) (follows bool) {
	i := w.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	w.deferred.recordDeletion(final)
	current := w.writer.GetStored(final.Key())
	if current == nil || current.UID() != final.UID() && final.Version().Older(current.Version()) {
		return false
	}
	w.writer.AnnounceVersion(final.Version())
	w.writer.Delete(current.Key())
	w.notify(delta.Change{Key: current.Key(), Old: current, Final: final.Clone(), Cause: watch.CauseWatch}, final.Version())
	return current.UID() == final.UID()
}

func (w *watcher) commit(version wire.Version, keep bool) {
	wentBack := w.hasReturned || w.hasOlder || version.Older(w.writer.Version())
	if restores := w.informer.options.Restores; restores != nil && w.isConsistent && wentBack {
		restores.Report()
	}
	w.informer.writing.RLock()
	defer w.informer.writing.RUnlock()
	cause := w.listCause()
	w.writer.AnnounceVersion(version)
	deferred := w.deferred.endList()
	for _, k := range w.writer.Unlisted() {
		if !keep && deferred[k] == nil {
			w.deleteUnlisted(k, version, cause)
		}
	}
	for _, object := range deferred {
		w.storeAndNotify(w.writer.Prepare(object, true), cause)
	}
	assumed := w.writer.ShowsUndelivered() // no event may follow for these
	w.writer.EndList(version)
	w.writer.Advance(version)
	w.replayWithdrawn()
	wasUnavailable := w.unavailable.Swap(nil) != nil
	w.synced = true
	if assumed || wasUnavailable || w.hasReturned { // reads have changed without an event
		w.informer.mu.Lock()
		w.informer.markMissedChanges()
		w.informer.mu.Unlock()
	}
	if w.isConsistent {
		w.listsEnded.Store(w.listsBegun.Load())
	}
}

// suspend handles a list that has found an optional kind unavailable. It is called in a step.
func (w *watcher) suspend(reason *watch.Error) {
	before := w.unavailable.Swap(reason)
	isNews := before == nil || before.Type != reason.Type
	w.writer.DropOverlay() // nobody reads it, and the next list is consistent
	w.listsEnded.Store(w.listsBegun.Load())
	if isNews && w.synced {
		w.informer.markMissedChanges()
	}
	w.synced = true
}

func (w *watcher) deleteUnlisted(k watch.Key, version wire.Version, cause watch.Cause) {
	i := w.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	old := w.writer.Delete(k)
	w.notify(delta.Change{Key: k, Old: old, Cause: cause}, version)
}

// Flush implements reflector.Sink. It wakes the handlers once for all changes that have arrived together.
func (w *watcher) Flush() {
	w.informer.settleDelivered()
	w.informer.mu.Lock()
	defer w.informer.mu.Unlock()
	w.informer.wakeHandlers()
}

// wakeHandlers delivers the changes that wait. The caller holds mu, as for the functions below.
func (i *Informer) wakeHandlers() {
	for _, h := range i.handlers {
		h.fifo.Wake()
	}
}

// markMissedChanges has the handlers' OnMissedChanges called.
func (i *Informer) markMissedChanges() {
	for _, h := range i.handlers {
		if h.options.OnMissedChanges != nil {
			h.fifo.MarkMissedChanges()
			h.fifo.Wake()
		}
	}
}

// notifyHandlers is like pushChange, but ignores a part that is not visible yet. The caller also holds writing.
func (i *Informer) notifyHandlers(change delta.Change) {
	if i.isVisible(change.Key) {
		i.pushChange(change)
	}
}

func (i *Informer) isVisible(k watch.Key) bool {
	return i.parts.machine.Part(i.parts.partOf(k.Namespace)).State.IsVisible()
}

// pushChange adds a change for each handler.
func (i *Informer) pushChange(change delta.Change) {
	change.Received = time.Now()
	for _, h := range i.handlers {
		h.fifo.Push(change)
	}
}
