package informer

import (
	"maps"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/support/positions"
	"github.com/gocampus/hark/watch"
)

// deferredList holds the last state that a running list has delivered for each key, until
// the list is complete: see relist.go. The zero value is an empty list.
type deferredList struct {
	// listed holds the objects that exist, in the order in which they have first
	// arrived. The element of a key that was dropped again is zero. An unchanged object
	// is here only with Options.LikeClientGo, to give it its place among the events.
	listed []store.Listed
	// byKey finds the elements of listed that are not zero.
	byKey positions.Table

	// deleted holds the final states from DELETED events, which a streaming list may
	// deliver before its end.
	deleted map[watch.Key]*wire.Object
}

// find returns the position of a key's object in listed.
func (d *deferredList) find(k watch.Key) (at uint32, exists bool) {
	return d.byKey.Find(positions.HashOf(k), func(at uint32) bool { return d.listed[at].New.Key() == k })
}

// get returns the last state of a key, which may be that of its deletion, or nil.
func (d *deferredList) get(k watch.Key) *wire.Object {
	if at, exists := d.find(k); exists {
		return d.listed[at].New
	}
	return d.deleted[k]
}

// put keeps an object in place of any earlier state of its key.
func (d *deferredList) put(l store.Listed) {
	k := l.New.Key()
	delete(d.deleted, k)
	if at, exists := d.find(k); exists {
		d.listed[at] = l
		return
	}

	d.byKey.Add(positions.HashOf(k), uint32(len(d.listed)))
	d.listed = append(d.listed, l)
}

// putDeleted keeps the final state of a deleted object in place of any earlier one.
func (d *deferredList) putDeleted(final *wire.Object) {
	d.drop(final.Key())
	if d.deleted == nil {
		d.deleted = map[watch.Key]*wire.Object{}
	}
	d.deleted[final.Key()] = final
}

// drop forgets the state of a key.
func (d *deferredList) drop(k watch.Key) {
	delete(d.deleted, k)
	if at, exists := d.find(k); exists {
		d.byKey.Remove(positions.HashOf(k), at)
		d.listed[at] = store.Listed{}
	}
}

// dropAll forgets the states of all keys that match.
func (d *deferredList) dropAll(matches func(watch.Key) bool) {
	maps.DeleteFunc(d.deleted, func(k watch.Key, _ *wire.Object) bool { return matches(k) })
	for _, l := range d.listed {
		if l.New != nil && matches(l.New.Key()) {
			d.drop(l.New.Key())
		}
	}
}

// take returns the objects that exist, in their order, and leaves the list empty.
func (d *deferredList) take() []store.Listed {
	listed := d.listed
	*d = deferredList{}
	return slices.DeleteFunc(listed, func(l store.Listed) bool { return l.New == nil })
}
