package informer

import (
	"sync"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// The response to a patch contains the changes of other writers too. The Store
// shows it at once, so such a change can overtake an earlier one that the watch
// still owes. For example, somebody creates a parent, and then makes a child refer
// to it. If this process patches the child, the Store has the reference before it
// has the parent, and the child looks like an orphan.
//
// So once a reconcile has read such a response, its reads that depend on what the
// Store lacks wait until the watch has reached the patch. They wait as for a
// PendingWrite, except that no list of one object can end the wait.

// SeenPatches holds the responses to patches that one reconcile has read before the
// watch has delivered them. The zero value is empty. It is safe for concurrent use.
type SeenPatches struct {
	mu      sync.Mutex
	byWatch map[*watcher]*seenOfWatch
}

// seenOfWatch is the part of SeenPatches that one watch has to deliver.
type seenOfWatch struct {
	versions map[watch.Key]uint64
	// awaited is the wait for the newest of them, or nil until a read needs one.
	awaited *PendingWrite
}

// NoteRead must be called for each object that a reconcile reads. It does nothing
// if seen is nil, or unless the object is the response to a patch.
func (i *Informer) NoteRead(seen *SeenPatches, object *wire.Object) {
	if seen == nil || !object.IsPatchResponse() {
		return
	}
	w := i.deliveringWatcher(object.Key().Namespace)
	if w == nil {
		return
	}

	seen.mu.Lock()
	defer seen.mu.Unlock()
	if seen.byWatch == nil {
		seen.byWatch = map[*watcher]*seenOfWatch{}
	}
	if seen.byWatch[w] == nil {
		seen.byWatch[w] = &seenOfWatch{versions: map[watch.Key]uint64{}}
	}
	seen.byWatch[w].versions[object.Key()] = object.Version().Number()
}

// awaitedPatches returns what a read must wait for because of Read.Seen.
func (i *Informer) awaitedPatches(r Read) (awaited []*PendingWrite) {
	if r.Seen == nil {
		return nil
	}
	r.Seen.mu.Lock()
	defer r.Seen.mu.Unlock()

	for w, seen := range r.Seen.byWatch {
		readsAll := r.Key.Namespace == "" && w.informer == i
		isOfWatch := readsAll || i.deliveringWatcher(r.Key.Namespace) == w
		if !isOfWatch || !w.mayLack(r.Key) {
			continue
		}
		if p := seen.newestUndelivered(w); p != nil {
			awaited = append(awaited, p)
		}
	}
	return awaited
}

// newestUndelivered returns the wait for the newest patch that w still owes, or nil.
// A watch delivers in order, so that covers the others.
func (s *seenOfWatch) newestUndelivered(w *watcher) *PendingWrite {
	newest := PendingWrite{Reason: SeenPatch}
	for k, version := range s.versions {
		if !w.owesPatch(k, version) {
			delete(s.versions, k)
		} else if version > newest.Version {
			newest.Key = k
			newest.Version = version
		}
	}
	if newest.Version == 0 {
		return nil
	}

	if s.awaited == nil || s.awaited.Version != newest.Version {
		newest.Key = newest.Key.Clone()
		s.awaited = w.informer.AddPendingWrite(newest)
	}
	return s.awaited
}

// owesPatch reports whether readers have to wait for the event of a patch. The
// version alone cannot tell, because after a restore of etcd the watch never reaches
// it. But the list that follows a restore drops the response from the store.
func (w *watcher) owesPatch(k watch.Key, version uint64) bool {
	object, exists := w.store.Get(k)
	isStillAssumed := exists && object.IsPatchResponse() && object.Version().Number() >= version
	return isStillAssumed && !w.store.HasReached(version) && !w.isAllowedToBeStale()
}
