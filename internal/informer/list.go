package informer

import (
	"maps"
	"slices"

	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/scope/placement"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/watch"
)

// This file stores a list: the first one, and each relist. Handlers get the difference as events.

// Begin implements reflector.Sink.
func (w *watcher) Begin(newest bool) {
	w.step(func(m *placement.Machine) []placement.Effect {
		w.isListing = true
		w.endJoins(slices.Collect(maps.Keys(w.joins)))
		w.dropReachedFloors()
		if newest {
			clear(w.floors)
		}
		effects := m.ListBegan(w.name, len(w.floors) == 0)
		w.source = w.all
		if m.IsRequired(w.name) && !m.HasStoredParts(w.name) && w.hasSeveralParts() {
			w.source = w.set.divisibleSource().Empty()
		}
		w.begin(newest)
		return effects
	})
}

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

// Put implements reflector.Sink.
func (w *watcher) Put(object *wire.Object) (stale bool) {
	w.informer.writing.RLock()
	defer w.informer.writing.RUnlock()
	return w.stateOf(object.Key().Namespace).IsStored() && w.put(object)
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

// leavesToList reports whether a list must decide about an event that is older than the Store: the running list, or else a
// new one. An unknown object may have been deleted since.
func (w *watcher) leavesToList(plan store.Plan) bool {
	if w.deferred.listing {
		return w.deferred.deferIfStale(plan.Old, plan.New)
	}
	isOldAndUnknown := plan.Old == nil && plan.New.Version().Older(w.writer.Version())
	return isOldAndUnknown && !w.writer.HasFixedVersion(plan.New)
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

func (w *watcher) deleteUnlisted(k watch.Key, version wire.Version, cause watch.Cause) {
	i := w.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	old := w.writer.Delete(k)
	w.notify(delta.Change{Key: k, Old: old, Cause: cause}, version)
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

// deferredItems has the objects of the running list that are older than the store: the store has a newer
// version, or has deleted the object. Either the list is old, or the store is wrong because the
// watch missed a change or the server was restored from a backup. The end of the list decides.
// Until then the store and the handlers do not get these objects. With Options.DefersRelist it has all changed objects.
type deferredItems struct {
	listing      bool
	startVersion wire.Version // the store's version when the list began
	lastDeletion wire.Version // the highest version of a deletion since the last complete list
	objects      map[watch.Key]*wire.Object
}

// beginList starts a list. version is the store's version.
func (d *deferredItems) beginList(version wire.Version) {
	if version.Number() < d.lastDeletion.Number() {
		version = d.lastDeletion
	}
	*d = deferredItems{listing: true, startVersion: version, lastDeletion: d.lastDeletion}
}

// deferIfStale defers an object to the end of the list if it is older than the store. It reports
// whether it has done so. old is the store's version of it, or nil.
func (d *deferredItems) deferIfStale(old, object *wire.Object) bool {
	k := object.Key()
	if !d.isStale(old, object) {
		delete(d.objects, k)
		return false
	}
	d.add(object)
	return true
}

// add defers an object, unless a newer version is deferred.
func (d *deferredItems) add(object *wire.Object) {
	k := object.Key()
	if d.objects == nil {
		d.objects = map[watch.Key]*wire.Object{}
	}
	if before := d.objects[k]; before == nil || !object.Version().Older(before.Version()) {
		d.objects[k] = object
	}
}

// isStale reports whether an object is older than the store.
func (d *deferredItems) isStale(old, object *wire.Object) bool {
	if old != nil {
		return object.Version().Older(old.Version())
	}
	return object.Version().Older(d.startVersion)
}

// has reports whether the object of a key is deferred.
func (d *deferredItems) has(k watch.Key) bool {
	_, ok := d.objects[k]
	return ok
}

// recordDeletion handles a deletion: older versions of the object are dropped.
func (d *deferredItems) recordDeletion(final *wire.Object) {
	if version := final.Version(); version.Number() > d.lastDeletion.Number() {
		d.lastDeletion = version
	}
	if object := d.objects[final.Key()]; object != nil && !final.Version().Older(object.Version()) {
		delete(d.objects, final.Key())
	}
}

// endList returns the deferred objects at the end of the list.
func (d *deferredItems) endList() map[watch.Key]*wire.Object {
	objects := d.objects
	*d = deferredItems{}
	return objects
}
