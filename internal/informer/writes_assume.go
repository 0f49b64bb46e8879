package informer

import (
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/watch"
)

// This file lets the process read its own writes. The response to a write
// usually contains the new object, so the Store can show it before the watch
// delivers it. As in the scheduler's cache, such a state is called assumed. The
// assumed states of a store make up its overlay.
//
// writes_pending.go and writes_wait.go deal with responses that lack the
// object, and writes_replay.go with assumed states that the watch never
// delivers.

// Assume adds a state that the server has sent, such as the response to a
// write, to the Store. So reads see it before the watch delivers it. Assume
// ignores a state that is not newer than the Store, and returns false. Handlers
// get the change from the watch, or from the relist that skips it.
func (i *Informer) Assume(object *wire.Object) bool {
	return i.assume(object.Key(), func(w *store.Writer) bool {
		return w.Assume(object)
	})
}

// AssumeAbsence is like Assume for a key that has no object in the selection at
// a resourceVersion.
func (i *Informer) AssumeAbsence(k watch.Key, version uint64) bool {
	return i.assume(k, func(w *store.Writer) bool { return w.AssumeAbsence(k, version) })
}

// AssumeRemoval hides an object that the server has removed from the readers of
// the Store. version may be the resourceVersion of any state of that object.
func (i *Informer) AssumeRemoval(k watch.Key, uid string, version uint64) {
	i.assume(k, func(w *store.Writer) bool {
		w.AssumeRemoval(k, uid, version)
		return true
	})
}

// assume calls add for each watcher that receives the events of a key. It
// returns true if any of the calls did.
func (i *Informer) assume(k watch.Key, add func(*store.Writer) bool) (isAdded bool) {
	// The lock keeps the indexes and the watchers from changing meanwhile.
	i.writing.RLock()
	defer i.writing.RUnlock()

	for _, w := range i.parts.watchersFor(k.Namespace) {
		if added := add(w.writer); added {
			isAdded = true
		}
	}
	return isAdded
}

// OverlayIsFull reports whether so many writes are waiting for the watch of a
// namespace that the caller must not assume further ones.
func (i *Informer) OverlayIsFull(namespace string) bool {
	isFull := func(w *watcher) bool { return w.writer.OverlayIsFull() }
	return slices.ContainsFunc(i.parts.watchersFor(namespace), isFull)
}

// CanAssume reports whether Assume can have an effect in a namespace.
func (i *Informer) CanAssume(namespace string) bool {
	return len(i.parts.watchersFor(namespace)) > 0
}
