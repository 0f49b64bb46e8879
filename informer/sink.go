package informer

import (
	"context"
	"time"

	"github.com/gocampus/hark/internal/delta"
	"github.com/gocampus/hark/internal/store"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// storeSink is the reflector's sink. It changes the store and passes the change to the handlers in
// one step, under the informer's lock. It belongs to the reflector's goroutine.
type storeSink struct {
	informer *Informer
	writer   *store.Writer
	stale    staleItems
	synced   bool // guarded by informer.mu
}

// Begin implements reflector.Sink.
func (a *storeSink) Begin(newest bool) {
	a.stale.beginList(a.writer.Version())
	a.writer.BeginList(newest)
}

// Put implements reflector.Sink.
func (a *storeSink) Put(object *wire.Object) (stale bool) {
	a.informer.writing.RLock()
	defer a.informer.writing.RUnlock()
	plan := a.writer.Prepare(object, true)
	if plan.Outcome == store.Stored && a.stale.deferIfStale(plan.Old, plan.New) {
		return plan.Old != nil
	}
	a.storeAndNotify(plan, a.listCause())
	return false
}

// listCause returns the cause of changes in a list.
func (a *storeSink) listCause() watch.Cause {
	if a.synced {
		return watch.CauseRelist
	}
	return watch.CauseInitial
}

// Apply implements reflector.Sink.
func (a *storeSink) Apply(t watch.EventType, object *wire.Object) (follows bool) {
	a.informer.writing.RLock()
	defer a.informer.writing.RUnlock()
	switch t {
	case watch.EventAdded, watch.EventModified:
		return a.applyAddOrUpdate(t, object)
	case watch.EventDeleted:
		return a.applyDelete(object)
	}
	return true
}

// applyAddOrUpdate handles an ADDED or MODIFIED event. If the object is unknown and older than the store,
// it may have been deleted. Then a list decides.
func (a *storeSink) applyAddOrUpdate(t watch.EventType, object *wire.Object) (follows bool) {
	plan := a.writer.Prepare(object, a.stale.listing && a.stale.has(object.Key()))
	switch {
	case plan.Outcome != store.Stored:
	case a.stale.listing && a.stale.deferIfStale(plan.Old, plan.New):
		return true
	case !a.stale.listing && plan.Old == nil && object.Version().Older(a.writer.Version()):
		plan.Outcome = store.Stale
	}
	a.storeAndNotify(plan, watch.CauseWatch)
	return plan.Outcome == store.Stored && (t == watch.EventAdded) == (plan.Old == nil)
}

// storeAndNotify carries out a plan and passes the change to the handlers.
func (a *storeSink) storeAndNotify(plan store.Plan, cause watch.Cause) {
	if plan.Outcome != store.Stored {
		return
	}
	i := a.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	a.writer.Store(plan)
	i.notifyHandlers(delta.Change{Key: plan.New.Key(), Old: plan.Old, New: plan.New, Cause: cause})
}

// applyDelete handles a DELETED event. It ignores an event for an earlier object of the same key.
func (a *storeSink) applyDelete(final *wire.Object) (follows bool) {
	i := a.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	a.stale.recordDeletion(final)
	current := a.writer.GetStored(final.Key())
	if current == nil || current.UID() != final.UID() && final.Version().Older(current.Version()) {
		return false
	}
	a.writer.AnnounceVersion(final.Version())
	a.writer.Delete(current.Key())
	i.notifyHandlers(delta.Change{Key: current.Key(), Old: current, Final: final.CloneWithKey(current.Key()), Cause: watch.CauseWatch})
	return current.UID() == final.UID()
}

// Commit implements reflector.Sink.
func (a *storeSink) Commit(version wire.Version, keep bool) {
	a.informer.writing.RLock()
	defer a.informer.writing.RUnlock()
	cause := a.listCause()
	for _, object := range a.stale.endList() {
		a.storeAndNotify(a.writer.Prepare(object, true), cause)
	}
	a.writer.AnnounceVersion(version)
	observed := a.informer.store.store.Stats().Observed > 0 // no event may follow for these
	for _, k := range a.writer.EndList(version) {
		if !keep {
			a.deleteUnlisted(k, cause)
		}
	}
	a.writer.Advance(version)
	i := a.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, r := range i.handlers {
		if observed && r.options.OnOverflow != nil {
			r.queue.MarkOverflow()
		}
	}
	if !a.synced {
		a.synced = true
		for _, r := range i.handlers {
			if r.nextBatchSynced = r.queue == nil; !r.nextBatchSynced {
				r.queue.Mark(r.synced)
			}
		}
	}
}

func (a *storeSink) deleteUnlisted(k watch.Key, cause watch.Cause) {
	i := a.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	old := a.writer.Delete(k)
	i.notifyHandlers(delta.Change{Key: k, Old: old, Cause: cause})
}

// Advance implements reflector.Sink.
func (a *storeSink) Advance(version wire.Version) {
	a.informer.writing.RLock()
	defer a.informer.writing.RUnlock()
	a.writer.Advance(version)
}

// Flush implements reflector.Sink. It calls the quick handlers and wakes the others.
func (a *storeSink) Flush() {
	handlers, ctx := a.wakeHandlers()
	for _, r := range handlers {
		if len(r.batch) > 0 || r.complete {
			r.deliverBatch(ctx)
		}
	}
}

// wakeHandlers wakes the handlers with a queue, and prepares the batch of the others.
func (a *storeSink) wakeHandlers() ([]*Registration, context.Context) {
	i := a.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, r := range i.handlers {
		if r.queue != nil {
			r.queue.Wake()
			continue
		}
		r.batch, r.nextBatch = r.nextBatch, r.batch[:0]
		r.complete, r.nextBatchSynced = r.nextBatchSynced, false
	}
	return i.handlers, i.run
}

// notifyHandlers adds a change for each handler. Flush delivers it. The caller holds mu.
func (i *Informer) notifyHandlers(change delta.Change) {
	change.Received = time.Now()
	for _, r := range i.handlers {
		if r.queue != nil {
			r.queue.Push(change)
		} else {
			r.nextBatch = change.AppendEvents(r.nextBatch)
		}
	}
}
