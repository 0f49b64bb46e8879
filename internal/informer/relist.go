package informer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file stores a list. Handlers get the difference to the Store as events.
//
// A relist is one step for readers: its changes wait in watcher.deferred, and are
// stored together when the list is complete. Otherwise a worker might see the old
// pods gone and the new ones missing. A list that fails changes nothing.
//
// The first list is stored as it arrives. There is no earlier state to mix it
// with, and its handlers and indexes can use each object while it is decoded.

// deferredChange is the last state that the running list has given for a key.
type deferredChange struct {
	object    *wire.Object
	isDeleted bool // object is from a DELETED event in a streaming list
	position  int  // of the key in the list
}

// Begin implements reflector.Sink.
func (w *watcher) Begin(newest bool) {
	w.step(func(m *placement.Machine) []placement.Effect {
		w.isListing = true

		// This list replaces the joins that are under way.
		w.endJoins(slices.Collect(maps.Keys(w.joins)))

		// Waiting parts may use the list only if it cannot be older than what
		// readers have seen of them (see setFloor). A consistent list never is.
		w.dropReachedFloors()
		if newest {
			clear(w.floors)
		}
		isRecent := len(w.floors) == 0
		effects := m.ListBegan(w.name, isRecent)

		// A process that holds no shard keeps its watch, but needs no objects.
		w.source = w.all
		isIdle := m.IsRequired(w.name) && !m.HasStoredParts(w.name) && w.hasSeveralParts()
		if isIdle {
			w.source = w.set.divisibleSource().Empty()
		}

		w.begin(newest)
		return effects
	})
}

// begin resets what the watcher knows about the running list. newest says that
// the list is a consistent one.
func (w *watcher) begin(newest bool) {
	if newest {
		w.listsBegun.Add(1)
	}
	w.isConsistent = newest
	w.hasReturned = false
	w.hasOlder = false
	w.writer.BeginList(newest)

	// A first list that has broken off may have left objects behind.
	w.deferred = nil
	if w.synced || w.writer.HasObjects() {
		w.startDeferring()
	}
}

// startDeferring lets the rest of the running list wait for its end.
func (w *watcher) startDeferring() {
	if w.deferred == nil {
		w.deferred = map[watch.Key]deferredChange{}
	}
}

// Put implements reflector.Sink.
func (w *watcher) Put(object *wire.Object) (stale bool) {
	w.informer.writing.RLock()
	defer w.informer.writing.RUnlock()

	return w.stateOf(object.Key().Namespace).IsStored() && w.put(object)
}

// put stores or defers a listed object. It returns true once the list has shown
// any state that is older than what the store knows.
func (w *watcher) put(object *wire.Object) (stale bool) {
	if w.writer.IsRemoved(object) {
		w.hasReturned = true
	}

	// The list may skip states of own writes. Handlers must get those before
	// their successors, and only the end of the list tells which they are.
	if w.writer.HasAssumptions() {
		w.startDeferring()
	}

	if w.deferred != nil {
		w.deferObject(object)
	} else {
		const listed = true
		w.storeAndNotify(w.writer.Prepare(object, listed), w.listCause())
	}
	return w.hasReturned || w.hasOlder
}

// deferEvent handles a change that a streaming list delivers before its end. It
// is a part of that list.
func (w *watcher) deferEvent(t watch.EventType, object *wire.Object) {
	w.startDeferring()
	switch t {
	case watch.EventAdded, watch.EventModified:
		w.deferObject(object)
	case watch.EventDeleted:
		if !w.hasDeferredNewer(object) {
			w.deferChange(deferredChange{object: object.Clone(), isDeleted: true})
		}
	}
}

// deferObject keeps an object for the end of the list, unless it is unchanged.
func (w *watcher) deferObject(object *wire.Object) {
	if w.hasDeferredNewer(object) {
		return
	}

	plan := w.writer.NoteListed(object)
	if plan.Outcome != store.Stored {
		delete(w.deferred, object.Key())
		return
	}

	// Either the list is old, or the server was restored from a backup. The
	// reflector finds out which before it commits the list.
	if plan.Old != nil && object.Version().Older(plan.Old.Version()) {
		w.hasOlder = true
	}
	w.deferChange(deferredChange{object: plan.New})
}

// hasDeferredNewer reports whether the running list has already given a newer
// state for the key of object.
func (w *watcher) hasDeferredNewer(object *wire.Object) bool {
	change, exists := w.deferred[object.Key()]
	return exists && object.Version().Older(change.object.Version())
}

func (w *watcher) deferChange(change deferredChange) {
	change.position = len(w.deferred)
	w.deferred[change.object.Key()] = change
}

// listCause returns the cause of changes in a list.
func (w *watcher) listCause() watch.Cause {
	if w.synced && w.unavailable.Load() == nil {
		return watch.CauseRelist
	}
	return watch.CauseInitial
}

// Commit implements reflector.Sink.
func (w *watcher) Commit(version wire.Version, keep bool) {
	// The list may have revealed that an optional kind is cluster-scoped.
	if w.set.hasLostNamespaces() {
		w.set.step(w.set.followScope)
	}

	w.commit(version, keep)
	w.step(func(m *placement.Machine) []placement.Effect {
		w.isListing = false
		w.reached = version.Number()
		w.isRetired.Store(false)
		return m.ListEnded(w.name)
	})
}

// commit stores the deferred changes of a complete list in one step, and passes
// them to the handlers.
func (w *watcher) commit(version wire.Version, keep bool) {
	i := w.informer

	// A consistent list shows the server's current state. If that is older than
	// the store, the server has been restored, and other informers must list too.
	wentBack := w.hasReturned || w.hasOlder || version.Older(w.writer.Version())
	if restores := i.options.Restores; restores != nil && w.isConsistent && wentBack {
		restores.Report()
	}

	// The index functions are the user's code, so they run before mu is taken.
	i.writing.RLock()
	defer i.writing.RUnlock()

	deleted := w.deletedKeys(keep)
	plans := w.writer.PrepareAll(w.changedObjects())
	changes := w.deletionsOf(deleted)
	w.deferred = nil

	i.mu.Lock()
	defer i.mu.Unlock()

	skipped, hasForgotten := w.writer.EndList(version, deleted, plans)
	for _, p := range plans {
		changes = append(changes, delta.Change{
			Key:   p.New.Key(),
			Old:   p.Old,
			New:   p.New,
			Cause: w.listCause(),
		})
	}
	w.notifyInOrder(changes, skipped)

	// In these cases reads have changed in a way that no event describes.
	wasUnavailable := w.unavailable.Swap(nil) != nil
	if hasForgotten || wasUnavailable || w.hasReturned {
		i.markMissedChanges()
	}

	w.synced = true
	if w.isConsistent {
		w.listsEnded.Store(w.listsBegun.Load())
	}
}

// deletedKeys returns the sorted keys that a complete list removes from the
// store. keepUnlisted is set if the list had an object that could not be read.
func (w *watcher) deletedKeys(keepUnlisted bool) (deleted []watch.Key) {
	for _, k := range w.writer.Unlisted() {
		if _, isDeferred := w.deferred[k]; !isDeferred && !keepUnlisted {
			deleted = append(deleted, k)
		}
	}
	for k, change := range w.deferred {
		if change.isDeleted {
			deleted = append(deleted, k)
		}
	}

	slices.SortFunc(deleted, watch.Key.Compare)
	return deleted
}

// changedObjects returns the new and changed objects in the order of the list.
func (w *watcher) changedObjects() (objects []*wire.Object) {
	byPosition := func(a, b deferredChange) int {
		return cmp.Or(a.position-b.position, a.object.Key().Compare(b.object.Key()))
	}
	for _, change := range slices.SortedFunc(maps.Values(w.deferred), byPosition) {
		if !change.isDeleted {
			objects = append(objects, change.object)
		}
	}
	return objects
}

// deletionsOf returns the changes for keys that are about to be deleted.
func (w *watcher) deletionsOf(deleted []watch.Key) (changes []delta.Change) {
	for _, k := range deleted {
		changes = append(changes, delta.Change{
			Key: k, Old: w.writer.GetStored(k), Final: w.deferred[k].object, Cause: w.listCause(),
		})
	}
	return changes
}

// suspend handles a list that has found an optional kind unavailable. It is
// called in a step.
func (w *watcher) suspend(reason *watch.Error) {
	before := w.unavailable.Swap(reason)
	isNews := before == nil || before.Type != reason.Type

	// Nobody reads the assumed writes now, and the next list is consistent.
	w.writer.DropOverlay()
	w.listsEnded.Store(w.listsBegun.Load())

	// Reads get a different answer from now on, but no event says so.
	if isNews && w.synced {
		w.informer.markMissedChanges()
	}
	w.synced = true
}
