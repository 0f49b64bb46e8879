package informer

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file takes an event from the Reflector to the Store and the DeltaFIFOs.
// A watcher is one Reflector with its store, and is that Reflector's Sink.
//
// The reflector's goroutine calls Apply to store and queue a change, Advance to
// record how far the watch has come, and Flush to wake the handlers. The
// methods for lists are in relist.go.

// Apply implements reflector.Sink. It receives each event of the watch. follows
// is false if the event contradicts the Store, and the reflector then lists
// again.
func (w *watcher) Apply(t watch.EventType, object *wire.Object) (follows bool) {
	w.informer.writing.RLock()
	defer w.informer.writing.RUnlock()

	// During a list, the watcher does not have every change up to the version of
	// an event yet. Commit sets reached then.
	if !w.isListing {
		w.reached = max(w.reached, object.Version().Number())
	}

	namespace := object.Key().Namespace
	switch state := w.stateOf(namespace); {
	case state.IsStored():
		// This is always the case unless the informer has a Scope.
		return w.apply(t, object)
	case state == placement.Joining:
		// The namespace is being listed, and the event must wait for that list.
		w.joins[namespace].keep(t, object)
	}
	return true
}

// apply handles an event of a namespace that this watcher stores.
func (w *watcher) apply(t watch.EventType, object *wire.Object) (follows bool) {
	switch {
	case w.isListing:
		w.deferEvent(t, object)
	case w.informer.options.TrustsWatch:
		w.applyUnchecked(t, object)
	case t == watch.EventAdded, t == watch.EventModified:
		return w.applyAddOrUpdate(t, object)
	case t == watch.EventDeleted:
		return w.applyDelete(object)
	}
	return true
}

// applyAddOrUpdate handles an ADDED or MODIFIED event.
func (w *watcher) applyAddOrUpdate(t watch.EventType, object *wire.Object) (follows bool) {
	// A watch never repeats a version or goes back, unless something is wrong.
	plan := w.writer.Prepare(object)
	if plan.Outcome != store.Stored {
		return false
	}

	// An unknown object that is older than the Store may come from a repeated
	// event, and may have been deleted since. Only a list can tell. But some
	// aggregated APIs give all objects the same version, which then says nothing
	// about their age.
	isNew := plan.Old == nil
	mayBeDeleted := isNew && object.Version().Older(w.writer.Version())
	if mayBeDeleted && !w.writer.HasFixedVersion(object) {
		return false
	}

	w.storeAndNotify(plan, watch.CauseWatch)

	// An ADDED for a known object or a MODIFIED for an unknown one means that the
	// watch has missed an event.
	return isNew == (t == watch.EventAdded)
}

// applyDelete handles a DELETED event. It ignores an event for an earlier
// object of the same key. Such an event contradicts the Store, as does one for
// an unknown key.
func (w *watcher) applyDelete(final *wire.Object) (follows bool) {
	i := w.informer
	i.mu.Lock()
	defer i.mu.Unlock()

	current := w.writer.GetStored(final.Key())
	if current == nil {
		return false
	}
	isOfEarlierObject := current.UID() != final.UID() && final.Version().Older(current.Version())
	if isOfEarlierObject {
		return false
	}

	_, skipped := w.writer.DeleteAt(current.Key(), final.Version())
	w.notify(delta.Change{
		Key:   current.Key(),
		Old:   current,
		Final: final.Clone(),
		Cause: watch.CauseWatch,
	}, skipped)

	// Another UID means that the watch has missed a deletion and a creation.
	return current.UID() == final.UID()
}

// storeAndNotify puts an object into the Store, and its change into the
// DeltaFIFOs. Both happen under one lock, so a handler that is added meanwhile
// gets the change exactly once.
func (w *watcher) storeAndNotify(plan store.Plan, cause watch.Cause) {
	if plan.Outcome != store.Stored {
		return
	}

	i := w.informer
	i.mu.Lock()
	defer i.mu.Unlock()

	w.writer.Store(&plan)
	skipped := w.writer.Confirm(plan.New.Key(), plan.New.Version())
	w.notify(delta.Change{Key: plan.New.Key(), Old: plan.Old, New: plan.New, Cause: cause}, skipped)
}

// notify passes a change to the handlers, after the states of own writes that
// the watch has skipped. Usually there are none. The caller holds Informer.mu.
func (w *watcher) notify(change delta.Change, skipped []store.Skipped) {
	if len(skipped) == 0 {
		w.informer.notifyHandlers(change)
		return
	}
	w.notifyInOrder([]delta.Change{change}, skipped)
}

// notifyHandlers pushes a change, unless its namespace is still entering the
// Scope. The caller holds writing and mu.
func (i *Informer) notifyHandlers(change delta.Change) {
	if i.isVisible(change.Key) {
		i.pushChange(change)
	}
}

// pushChange adds a change to the DeltaFIFO of each handler. The caller holds mu.
func (i *Informer) pushChange(change delta.Change) {
	change.Received = time.Now()
	for _, h := range i.handlers {
		h.fifo.Push(change)
	}
}

// Flush implements reflector.Sink. It wakes the handlers once for all changes
// that have arrived together.
func (w *watcher) Flush() {
	// Release the readers whose writes have arrived with these changes.
	w.informer.settleDelivered()

	w.informer.mu.Lock()
	defer w.informer.mu.Unlock()
	w.informer.wakeHandlers()
}

// wakeHandlers wakes each handler that has waiting events. The caller holds mu.
func (i *Informer) wakeHandlers() {
	for _, h := range i.handlers {
		h.fifo.Wake()
	}
}

// Advance implements reflector.Sink. It records that the store has every change
// up to version. Handlers get the own writes that the watch has passed without
// an event.
func (w *watcher) Advance(version wire.Version) {
	w.informer.writing.RLock()
	defer w.informer.writing.RUnlock()

	w.reached = max(w.reached, version.Number())
	if skipped := w.writer.Advance(version); len(skipped) > 0 {
		w.informer.mu.Lock()
		w.notifyInOrder(nil, skipped)
		w.informer.mu.Unlock()
	}

	// If a working watch has not confirmed a write for minutes, a list must check
	// it. A proxy may have sent the write to another cluster.
	hasOverdue := w.writer.NoteProgress(time.Now())
	if hasOverdue {
		w.relist()
	}
}

// markMissedChanges queues a call of OnMissedChanges for each handler that has
// one. The caller holds mu.
func (i *Informer) markMissedChanges() {
	for _, h := range i.handlers {
		if h.options.OnMissedChanges != nil {
			h.fifo.MarkMissedChanges()
			h.fifo.Wake()
		}
	}
}
