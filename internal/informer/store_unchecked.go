package informer

import (
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file changes the Store without comparing versions, as client-go does.
// Package dropin, which offers the informer behind client-go's interfaces,
// needs that for fake clientsets, whose versions may mean nothing, and for
// callers that write to an informer's store themselves.
//
// The code here works only for informers without a Scope. Those have a single
// watcher, which is named placement.Shared.

// applyUnchecked handles an event under Options.LikeClientGo. It copies the
// object, which may borrow the reflector's buffer.
func (w *watcher) applyUnchecked(t watch.EventType, object *wire.Object) {
	switch t {
	case watch.EventAdded, watch.EventModified:
		w.storeUnchecked(object.Clone())
	case watch.EventDeleted:
		w.deleteUnchecked(object.Clone())
	}
}

// storeUnchecked stores an object, even if the Store has a newer version.
func (w *watcher) storeUnchecked(object *wire.Object) {
	// The index functions are the user's code, so they run before mu is taken.
	plan := w.writer.PrepareOverwrite(object)

	w.informer.mu.Lock()
	defer w.informer.mu.Unlock()

	w.writer.Store(&plan)
	skipped := w.writer.Confirm(object.Key(), object.Version())
	change := delta.Change{Key: object.Key(), Old: plan.Old, New: plan.New, Cause: watch.CauseWatch}
	w.advanceAndNotify(object.Version(), change, skipped)
}

// deleteUnchecked deletes whichever object has the key of final.
func (w *watcher) deleteUnchecked(final *wire.Object) {
	w.informer.mu.Lock()
	defer w.informer.mu.Unlock()

	old, skipped := w.writer.DeleteAt(final.Key(), final.Version())

	// client-go also reports the deletion of an object that it does not know. If
	// there are skipped states, the handlers learn of the object from those, and
	// notify adds its deletion.
	if old == nil && len(skipped) == 0 {
		old = final
	}
	change := delta.Change{Key: final.Key(), Old: old, Final: final, Cause: watch.CauseWatch}
	w.advanceAndNotify(final.Version(), change, skipped)
}

// advanceAndNotify is like notify, but first raises the version of the store.
// The handler of the change may ask for Version, so this cannot wait for the
// reflector's call of Advance. The caller holds Informer.mu.
func (w *watcher) advanceAndNotify(to wire.Version, change delta.Change, skipped []store.Skipped) {
	if w.writer.Version().Older(to) {
		skipped = append(skipped, w.writer.Advance(to)...)
	}
	w.notify(change, skipped)
}

// Overwrite stores objects and deletes keys, in one step for readers. If a key
// is both among the objects and in deleted, the object is stored. No two
// objects may have the same key.
//
// Overwrite also works before Run. Handlers get no event for it, and the next
// list, or the next event of the same key, replaces the result.
func (i *Informer) Overwrite(objects []*wire.Object, deleted []watch.Key) {
	i.writing.Lock()
	defer i.writing.Unlock()

	// Without a Scope, all keys become visible together, so any key tells whether
	// the first list has begun.
	if !i.isVisible(watch.Key{}) {
		i.parts.openStoreEarly()
	}

	// The plans below refer to the present records of their keys, so these must not
	// be deleted first.
	isStored := map[watch.Key]bool{}
	for _, object := range objects {
		isStored[object.Key()] = true
	}
	deleted = slices.DeleteFunc(slices.Clone(deleted), func(k watch.Key) bool {
		return isStored[k]
	})

	writer := i.parts.watchers[placement.Shared].writer
	writer.Overwrite(deleted, writer.PrepareAll(objects))
}

// openStoreEarly creates the watcher and shows its store to readers, which
// otherwise happens when the first list begins. The caller holds
// Informer.writing exclusively.
func (s *partSet) openStoreEarly() {
	s.stepLocked(s.followScope)
	s.stepLocked(func() []placement.Effect {
		// Readers have seen nothing yet, so any list is recent enough.
		return s.machine.ListBegan(placement.Shared, true /* isRecent */)
	})
}

// Version returns the resourceVersion up to which the Store has every change,
// or "" before the first list has ended.
func (i *Informer) Version() (version string) {
	i.parts.eachWatcherOf("", func(w *watcher) { version = w.store.Version() })
	return version
}
