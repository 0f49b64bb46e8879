package informer

import (
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/watch"
)

// storeSink changes the store of a watcher and passes the change to the handlers, both under Informer.mu. Its methods are
// those of reflector.Sink. The caller of begin, put and apply holds Informer.writing.
type storeSink struct {
	informer *Informer
	writer   *store.Writer
	deferred deferredItems
	synced   bool // it has had one list
	// unavailable is set from a call of suspend until the end of the next list.
	unavailable atomic.Pointer[watch.Error]

	// listsBegun counts the consistent lists. listsEnded is the number of the last one that was complete, or has found
	// an optional kind unavailable.
	listsBegun, listsEnded atomic.Uint64
	// These describe the running list. hasReturned: it has an object that this process has removed. hasOlder: it has an
	// older version of a stored object.
	isConsistent, hasReturned, hasOlder bool
}

func (s *storeSink) begin(newest bool) {
	if newest {
		s.listsBegun.Add(1)
	}
	s.isConsistent = newest
	s.hasReturned = false
	s.hasOlder = false
	s.deferred.beginList(s.writer.Version())
	s.writer.BeginList(newest)
}

func (s *storeSink) put(object *wire.Object) (stale bool) {
	if s.writer.IsRemoved(object) {
		s.hasReturned = true
	}
	plan := s.writer.Prepare(object, true)
	isDeferred := plan.Outcome == store.Stored && s.deferred.deferIfStale(plan.Old, plan.New)
	switch {
	case isDeferred:
		s.hasOlder = s.hasOlder || plan.Old != nil
	case plan.Outcome == store.Stored && s.defersChanges():
		s.deferred.add(plan.New)
	default:
		s.storeAndNotify(plan, s.listCause())
	}
	return s.hasReturned || s.hasOlder
}

func (s *storeSink) defersChanges() bool { return s.synced && s.informer.options.DefersRelist }

// listCause returns the cause of changes in a list.
func (s *storeSink) listCause() watch.Cause {
	if s.synced && s.unavailable.Load() == nil {
		return watch.CauseRelist
	}
	return watch.CauseInitial
}

func (s *storeSink) apply(t watch.EventType, object *wire.Object) (follows bool) {
	if s.informer.options.TrustsWatch && !s.deferred.listing {
		s.applyUnchecked(t, object)
		return true
	}
	switch t {
	case watch.EventAdded, watch.EventModified:
		return s.applyAddOrUpdate(t, object)
	case watch.EventDeleted:
		return s.applyDelete(object)
	}
	return true
}

// applyAddOrUpdate handles an ADDED or MODIFIED event. If the object is unknown and older than the store,
// it may have been deleted. Then a list decides.
func (s *storeSink) applyAddOrUpdate(t watch.EventType, object *wire.Object) (follows bool) {
	plan := s.writer.Prepare(object, s.deferred.listing && s.deferred.has(object.Key()))
	switch {
	case plan.Outcome != store.Stored:
	case s.deferred.listing && s.deferred.deferIfStale(plan.Old, plan.New):
		return true
	case !s.deferred.listing && plan.Old == nil && object.Version().Older(s.writer.Version()) && !s.writer.HasFixedVersion(object):
		plan.Outcome = store.Stale
	}
	s.storeAndNotify(plan, watch.CauseWatch)
	return plan.Outcome == store.Stored && (t == watch.EventAdded) == (plan.Old == nil)
}

// storeAndNotify carries out a plan and passes the change to the handlers.
func (s *storeSink) storeAndNotify(plan store.Plan, cause watch.Cause) {
	if plan.Outcome != store.Stored {
		return
	}
	i := s.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	s.writer.Store(plan)
	s.notify(delta.Change{Key: plan.New.Key(), Old: plan.Old, New: plan.New, Cause: cause}, plan.New.Version())
}

// applyDelete handles a DELETED event. It ignores an event for an earlier object of the same key.
func (s *storeSink) applyDelete(final *wire.Object) (follows bool) {
	i := s.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	s.deferred.recordDeletion(final)
	current := s.writer.GetStored(final.Key())
	if current == nil || current.UID() != final.UID() && final.Version().Older(current.Version()) {
		return false
	}
	s.writer.AnnounceVersion(final.Version())
	s.writer.Delete(current.Key())
	s.notify(delta.Change{Key: current.Key(), Old: current, Final: final.Clone(), Cause: watch.CauseWatch}, final.Version())
	return current.UID() == final.UID()
}

func (s *storeSink) commit(version wire.Version, keep bool) {
	wentBack := s.hasReturned || s.hasOlder || version.Older(s.writer.Version())
	if restores := s.informer.options.Restores; restores != nil && s.isConsistent && wentBack {
		restores.Report()
	}
	s.informer.writing.RLock()
	defer s.informer.writing.RUnlock()
	cause := s.listCause()
	s.writer.AnnounceVersion(version)
	deferred := s.deferred.endList()
	for _, k := range s.writer.Unlisted() {
		if !keep && deferred[k] == nil {
			s.deleteUnlisted(k, version, cause)
		}
	}
	for _, object := range deferred {
		s.storeAndNotify(s.writer.Prepare(object, true), cause)
	}
	assumed := s.writer.ShowsUndelivered() // no event may follow for these
	s.writer.EndList(version)
	s.writer.Advance(version)
	s.replayWithdrawn()
	wasUnavailable := s.unavailable.Swap(nil) != nil
	s.synced = true
	if assumed || wasUnavailable || s.hasReturned { // reads have changed without an event
		s.informer.mu.Lock()
		s.informer.markMissedChanges()
		s.informer.mu.Unlock()
	}
	if s.isConsistent {
		s.listsEnded.Store(s.listsBegun.Load())
	}
}

// suspend handles a list that has found an optional kind unavailable. It is called in a step.
func (s *storeSink) suspend(reason *watch.Error) {
	before := s.unavailable.Swap(reason)
	isNews := before == nil || before.Type != reason.Type
	s.writer.DropOverlay() // nobody reads it, and the next list is consistent
	s.listsEnded.Store(s.listsBegun.Load())
	if isNews && s.synced {
		s.informer.markMissedChanges()
	}
	s.synced = true
}

func (s *storeSink) deleteUnlisted(k watch.Key, version wire.Version, cause watch.Cause) {
	i := s.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	old := s.writer.Delete(k)
	s.notify(delta.Change{Key: k, Old: old, Cause: cause}, version)
}

func (s *storeSink) flush() {
	s.informer.settleDoubts()
	s.informer.mu.Lock()
	defer s.informer.mu.Unlock()
	s.informer.wakeHandlers()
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
