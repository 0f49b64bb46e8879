package informer

import (
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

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
