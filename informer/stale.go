package informer

import (
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// staleItems has the objects of the running list that are older than the store: the store has a newer
// version, or has deleted the object. Either the list is old, or the store is wrong because the
// watch missed a change or the server was restored from a backup. The end of the list decides.
// Until then the store and the handlers do not get these objects.
type staleItems struct {
	listing      bool
	startVersion wire.Version // the store's version when the list began
	lastDeletion wire.Version // the highest version of a deletion since the last complete list
	objects      map[watch.Key]*wire.Object
}

// beginList starts a list. version is the store's version.
func (h *staleItems) beginList(version wire.Version) {
	if version.Number() < h.lastDeletion.Number() {
		version = h.lastDeletion
	}
	*h = staleItems{listing: true, startVersion: version, lastDeletion: h.lastDeletion}
}

// deferIfStale holds an object if it is older than the store, and reports whether it does. old is the
// store's version of it, or nil.
func (h *staleItems) deferIfStale(old, object *wire.Object) bool {
	k := object.Key()
	if !h.isStale(old, object) {
		delete(h.objects, k)
		return false
	}
	if h.objects == nil {
		h.objects = map[watch.Key]*wire.Object{}
	}
	if before := h.objects[k]; before == nil || !object.Version().Older(before.Version()) {
		h.objects[k] = object
	}
	return true
}

// isStale reports whether an object is older than the store.
func (h *staleItems) isStale(old, object *wire.Object) bool {
	if old != nil {
		return object.Version().Older(old.Version())
	}
	return object.Version().Older(h.startVersion)
}

// has reports whether the object of a key is held.
func (h *staleItems) has(k watch.Key) bool {
	_, ok := h.objects[k]
	return ok
}

// recordDeletion handles a deletion: older versions of the object are not held any more.
func (h *staleItems) recordDeletion(final *wire.Object) {
	if version := final.Version(); version.Number() > h.lastDeletion.Number() {
		h.lastDeletion = version
	}
	if object := h.objects[final.Key()]; object != nil && !final.Version().Older(object.Version()) {
		delete(h.objects, final.Key())
	}
}

// endList returns the held objects at the end of the list.
func (h *staleItems) endList() map[watch.Key]*wire.Object {
	objects := h.objects
	*h = staleItems{}
	return objects
}
