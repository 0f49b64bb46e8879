package informer

import (
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Readers see the states of Informer.Assume before the handlers do. This file handles those that the watch never delivers.

// replaySkipped passes on the assumed states that a change skips, and returns the change from the last of them.
func (w *watcher) replaySkipped(change delta.Change, version wire.Version) delta.Change {
	if w.informer.options.ReplaysAssumed {
		change.Old = w.replay(change.Key, change.Old, w.writer.TakeSkipped(change.Key, version.Number()))
	}
	return change
}

// replayWithdrawn leads the handlers through the assumed states that were dropped, and back to the stored ones.
func (w *watcher) replayWithdrawn() {
	if !w.informer.options.ReplaysAssumed {
		return
	}
	w.informer.mu.Lock()
	defer w.informer.mu.Unlock()
	for _, withdrawn := range w.writer.TakeWithdrawn() {
		stored := w.writer.GetStored(withdrawn.Key)
		w.replay(withdrawn.Key, stored, append(withdrawn.States, stored))
	}
}

// replay passes states of a key to the handlers, which know an earlier one. It returns the last state.
func (w *watcher) replay(k watch.Key, known *wire.Object, states []*wire.Object) *wire.Object {
	for _, next := range states {
		w.informer.notifyHandlers(delta.Change{Key: k, Old: known, New: next, Cause: w.listCause()})
		known = next
	}
	return known
}
