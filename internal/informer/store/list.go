package store

import (
	"math"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// This file replaces the content of a store with a list, by mark and sweep.
// BeginList starts a new round. NoteListed marks the record of an unchanged
// object with that round, and leaves a new or changed object for the caller to
// collect. Unlisted returns the unmarked keys. EndList then applies all
// deletions and changes, so readers see the whole relist at once.
//
// A list also settles the assumptions, which are the results of own writes that
// the watch has not delivered: see overlay.

// BeginList starts a list. The store keeps its content until EndList. A
// consistent list shows the server's state after this call.
func (w *Writer) BeginList(consistent bool) {
	w.round++
	w.consistent = consistent

	// The new count separates the writes so far, which this list must include, from
	// later ones: see dropContradicted.
	if consistent {
		w.store.mu.Lock()
		defer w.store.mu.Unlock()
		w.store.overlay.lists++
	}
}

// NoteListed is the first half of PrepareListed, for an object that will be
// stored by EndList. If the Outcome is Stored, the caller keeps the plan's New
// for PrepareAll. Otherwise the record is marked as listed.
func (w *Writer) NoteListed(object *wire.Object) Plan {
	p := w.compareAndMark(object, fromList)
	if p.Outcome == Stored {
		p.New = w.compactor.Compact(p.New, p.Old)
	}
	return p
}

// Unlisted returns the keys that have been neither stored nor marked since
// BeginList. That includes those whose changes the caller is still holding.
func (w *Writer) Unlisted() []watch.Key {
	var keys []watch.Key
	for k, r := range w.store.records {
		if r.round != w.round {
			keys = append(keys, k)
		}
	}
	return keys
}

// EndList deletes keys, carries out plans and advances to the version of a list,
// all in one step for readers. It returns the assumed states that the list has
// skipped. hasForgotten says that there were more than the overlay could keep.
func (w *Writer) EndList(
	version wire.Version, deleted []watch.Key, plans []Plan,
) (skipped []Skipped, hasForgotten bool) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()

	// A forgotten state matters only if the watch had not reached it, so compare
	// with the version from before the list.
	hasForgotten = s.overlay.forgotten > s.version.Number()

	for _, k := range deleted {
		s.deleteLocked(k)
	}
	for at := range plans {
		plans[at].New = s.overlay.reuse(plans[at].New)
		w.storeLocked(plans[at])
	}

	if w.consistent {
		skipped = w.dropContradicted(version.Number())
	}
	skipped = append(skipped, s.advance(version)...)

	// A state that the list itself has delivered was not skipped.
	isListed := func(state Skipped) bool {
		listed := s.recordedObject(state.Key)
		return state.Object != nil && listed != nil && compareVersions(state.Object, listed) == 0
	}
	return slices.DeleteFunc(skipped, isListed), hasForgotten
}

// IsRemoved reports whether an object of the running list is known to be
// removed. Either the list is old, or the server was restored from a backup. A
// removal during a consistent list does not count, because the server may have
// taken the list just before it.
func (w *Writer) IsRemoved(object *wire.Object) bool {
	s := w.store
	s.mu.RLock()
	defer s.mu.RUnlock()

	t := s.overlay.tombstones[object.Key()]
	if t == nil || !t.hides(object) {
		return false
	}
	return !w.consistent || t.lists < s.overlay.lists
}

// dropContradicted handles the end of a consistent list, which includes all
// writes from before its start. If it contradicts one, the server was restored
// from a backup, and the list is right. The caller holds mu.
func (w *Writer) dropContradicted(version uint64) (skipped []Skipped) {
	s := w.store
	o := &s.overlay

	// An earlier write cannot be newer than the list.
	for k, e := range o.entries {
		if e.lists < o.lists && e.version > version {
			skipped = append(skipped, o.takeUpTo(k, math.MaxUint64)...)
		}
	}

	// Nor can an earlier removal. And if the list contains the key, that object
	// exists, and must not be hidden.
	for k, t := range o.tombstones {
		r := s.records[k]
		isListed := r != nil && r.round == w.round
		isObsolete := isListed || t.version > version
		if t.lists < o.lists && isObsolete {
			skipped = append(skipped, s.withdrawTombstone(t)...)
		}
	}
	return skipped
}
