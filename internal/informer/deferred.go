package informer

import (
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// staleItems has the objects of the running list that are older than the store: the store has a newer
// version, or has deleted the object. Either the list is old, or the store is wrong because the
// watch missed a change or the server was restored from a backup. The end of the list decides.
// Until then the store and the handlers do not get these objects. With Options.DefersRelist it has all changed objects.
type staleItems struct {
	listing      bool
	startVersion wire.Version // the store's version when the list began
	lastDeletion wire.Version // the highest version of a deletion since the last complete list
	objects      map[watch.Key]*wire.Object
}

// beginList starts a list. version is the store's version.
func (s *staleItems) beginList(version wire.Version) {
	if version.Number() < s.lastDeletion.Number() {
		version = s.lastDeletion
	}
	*s = staleItems{listing: true, startVersion: version, lastDeletion: s.lastDeletion}
}

// deferIfStale defers an object to the end of the list if it is older than the store. It reports
// whether it has done so. old is the store's version of it, or nil.
func (s *staleItems) deferIfStale(old, object *wire.Object) bool {
	k := object.Key()
	if !s.isStale(old, object) {
		delete(s.objects, k)
		return false
	}
	s.add(object)
	return true
}

// add defers an object, unless a newer version is deferred.
func (s *staleItems) add(object *wire.Object) {
	k := object.Key()
	if s.objects == nil {
		s.objects = map[watch.Key]*wire.Object{}
	}
	if before := s.objects[k]; before == nil || !object.Version().Older(before.Version()) {
		s.objects[k] = object
	}
}

// isStale reports whether an object is older than the store.
func (s *staleItems) isStale(old, object *wire.Object) bool {
	if old != nil {
		return object.Version().Older(old.Version())
	}
	return object.Version().Older(s.startVersion)
}

// has reports whether the object of a key is deferred.
func (s *staleItems) has(k watch.Key) bool {
	_, ok := s.objects[k]
	return ok
}

// recordDeletion handles a deletion: older versions of the object are dropped.
func (s *staleItems) recordDeletion(final *wire.Object) {
	if version := final.Version(); version.Number() > s.lastDeletion.Number() {
		s.lastDeletion = version
	}
	if object := s.objects[final.Key()]; object != nil && !final.Version().Older(object.Version()) {
		delete(s.objects, final.Key())
	}
}

// endList returns the deferred objects at the end of the list.
func (s *staleItems) endList() map[watch.Key]*wire.Object {
	objects := s.objects
	*s = staleItems{}
	return objects
}
