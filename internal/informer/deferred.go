package informer

import (
	"maps"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/watch"
)

// deferredList holds the last state that a running list has delivered for each key, until
// the list is complete: see relist.go. The zero value is an empty list.
type deferredList struct {
	// listed holds the objects that exist, in the order in which their keys have first
	// arrived. The element of a key that was dropped again is zero. An unchanged object
	// is here only with Options.LikeClientGo, to give it its place among the events.
	listed []store.Listed
	// positions has the position of each key in listed.
	positions map[watch.Key]int

	// deleted holds the final states from DELETED events, which a streaming list may
	// deliver before its end.
	deleted map[watch.Key]*wire.Object
}

// get returns the last state of a key, which may be that of its deletion, or nil.
func (d *deferredList) get(k watch.Key) *wire.Object {
	if at, exists := d.positions[k]; exists && d.listed[at].New != nil {
		return d.listed[at].New
	}
	return d.deleted[k]
}

// put keeps an object in place of any earlier state of its key.
func (d *deferredList) put(l store.Listed) {
	k := l.New.Key()
	delete(d.deleted, k)
	if at, exists := d.positions[k]; exists {
		d.listed[at] = l
		return
	}

	if d.positions == nil {
		d.positions = map[watch.Key]int{}
	}
	d.positions[k] = len(d.listed)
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
	if at, exists := d.positions[k]; exists {
		d.listed[at] = store.Listed{}
	}
}

// dropAll forgets the states of all keys that match.
func (d *deferredList) dropAll(matches func(watch.Key) bool) {
	maps.DeleteFunc(d.deleted, func(k watch.Key, _ *wire.Object) bool { return matches(k) })
	for k := range d.positions {
		if matches(k) {
			d.drop(k)
		}
	}
}

// take returns the objects that exist, in their order, and leaves the list empty.
func (d *deferredList) take() []store.Listed {
	listed := d.listed
	*d = deferredList{}
	return slices.DeleteFunc(listed, func(l store.Listed) bool { return l.New == nil })
}
