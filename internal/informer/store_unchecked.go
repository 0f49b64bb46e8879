package informer

import (
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file changes the Store without comparing versions, as client-go does. It
// is for informers without a Scope.

// applyUnchecked handles an event under Options.TrustsWatch.
func (w *watcher) applyUnchecked(t watch.EventType, object *wire.Object) {
	i := w.informer
	object = object.Clone()
	change := delta.Change{Key: object.Key(), Cause: watch.CauseWatch}
	var skipped []store.Skipped

	switch t {
	case watch.EventAdded, watch.EventModified:
		// The index functions are the user's code, so they run before mu is taken.
		plan := w.writer.PrepareOverwrite(object)
		i.mu.Lock()
		defer i.mu.Unlock()
		w.writer.Store(&plan)
		skipped = w.writer.Confirm(change.Key, object.Version())
		change.Old = plan.Old
		change.New = plan.New

	case watch.EventDeleted:
		i.mu.Lock()
		defer i.mu.Unlock()
		change.Old, skipped = w.writer.DeleteAt(change.Key, object.Version())
		change.Final = object

		// client-go also reports the deletion of an object that it does not know.
		if change.Old == nil && len(skipped) == 0 {
			change.Old = object
		}

	default:
		return
	}

	// The handler of this event may ask for the Version, so it cannot wait for the
	// reflector's call of Advance.
	if w.writer.Version().Older(object.Version()) {
		skipped = append(skipped, w.writer.Advance(object.Version())...)
	}
	w.notify(change, skipped)
}

// Overwrite stores objects and deletes keys, in one step for readers. An object
// wins over the deletion of its key, and no two objects may have the same key.
//
// It also works before Run. Handlers get no event, and the next event or list
// replaces the result.
func (i *Informer) Overwrite(objects []*wire.Object, deleted []watch.Key) {
	i.writing.Lock()
	defer i.writing.Unlock()

	// Before Run there is no store yet.
	s := i.parts
	if !i.isVisible(watch.Key{}) {
		s.stepLocked(s.followScope)
		const isRecent = true
		s.stepLocked(func() []placement.Effect {
			return s.machine.ListBegan(placement.Shared, isRecent)
		})
	}

	isStored := map[watch.Key]bool{}
	for _, object := range objects {
		isStored[object.Key()] = true
	}
	deleted = slices.DeleteFunc(slices.Clone(deleted), func(k watch.Key) bool { return isStored[k] })

	writer := s.watchers[placement.Shared].writer
	writer.Overwrite(deleted, writer.PrepareAll(objects))
}

// Version returns the resourceVersion up to which the Store has every change,
// or "" before the first list.
func (i *Informer) Version() (version string) {
	i.parts.eachWatcherOf("", func(w *watcher) { version = w.store.Version() })
	return version
}
