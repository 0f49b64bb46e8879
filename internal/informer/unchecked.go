package informer

import (
	"cmp"

	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file changes the Store without comparing versions, as client-go does. It is for informers without a Scope.

// applyUnchecked handles an event under Options.TrustsWatch.
func (w *watcher) applyUnchecked(t watch.EventType, object *wire.Object) {
	i := w.informer
	change := delta.Change{Key: object.Key(), Cause: watch.CauseWatch}
	switch t {
	case watch.EventAdded, watch.EventModified:
		plan := w.writer.PrepareOverwrite(object)
		i.mu.Lock()
		defer i.mu.Unlock()
		w.writer.Store(plan)
		change.Old = plan.Old
		change.New = plan.New
	case watch.EventDeleted:
		i.mu.Lock()
		defer i.mu.Unlock()
		w.writer.AnnounceVersion(object.Version())
		change.Old = w.writer.Delete(object.Key())
		change.Final = object.Clone()
	default:
		return
	}
	change = w.replaySkipped(change, object.Version())
	change.Old = cmp.Or(change.Old, change.Final)   // client-go also reports the deletion of an unknown object
	if w.writer.Version().Older(object.Version()) { // a handler may ask for the Version
		w.writer.Advance(object.Version())
	}
	i.notifyHandlers(change)
}

// Overwrite sets the object of a key, or deletes it if that is nil. It also works before Run. Handlers get no event, and
// the next event or list replaces the object.
func (i *Informer) Overwrite(k watch.Key, object *watch.Object) {
	i.writing.Lock()
	defer i.writing.Unlock()
	s := i.parts
	if !i.isVisible(k) {
		s.stepLocked(s.followScope)
		s.stepLocked(func() []placement.Effect { return s.machine.ListBegan(placement.Shared, true) })
	}
	writer := s.watchers[placement.Shared].writer
	if object == nil {
		writer.Delete(k)
	} else {
		writer.Store(writer.PrepareOverwrite((*wire.Object)(object)))
	}
}

// Version returns the resourceVersion up to which the Store has every change, or "" before the first list.
func (i *Informer) Version() (version string) {
	i.parts.eachWatcherOf("", func(w *watcher) { version = w.store.Version() })
	return version
}
