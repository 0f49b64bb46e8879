package mvcc

import (
	"cmp"
	"slices"
)

// SimulateRestore simulates restoring the store from a backup, after which
// versions may be lower than those that clients have seen. It keeps the newest
// state, and renumbers the objects in their old order: with a start of 5,
// objects at the versions 20, 31 and 47 get 6, 7 and 8. The history is dropped,
// and all cursors fail with ErrReset.
//
// copyOf must return a copy of a value, to receive the new version. Readers may
// still hold the original. copyOf runs under the store's lock.
func (s *Store[V]) SimulateRestore(start uint64, copyOf func(V) V) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fresh := s.renumberedCopy(start, copyOf)

	// The old tables get no more events, so all who wait on them must be woken.
	s.waiters.wake()
	for _, t := range s.tables {
		t.waiters.wake()
	}

	// The new epoch is what makes the existing cursors fail.
	s.tables = fresh.tables
	s.version = fresh.version
	s.compacted = fresh.version
	s.epoch++
}

// renumberedCopy returns a store with the same objects, under the versions that
// follow start. The caller holds s.mu.
func (s *Store[V]) renumberedCopy(start uint64, copyOf func(V) V) *Store[V] {
	// Nobody else sees the new store yet, so it needs no lock, and its trees can
	// be changed in place.
	fresh := New[V](Options{Start: start, History: s.history})
	for resource := range s.tables {
		fresh.ensureTable(resource)
	}

	for _, old := range s.recordsByVersion() {
		fresh.version++
		value := copyOf(old.record.Value)
		value.SetResourceVersion(fresh.version)
		record := &Record[V]{Key: old.record.Key, Version: fresh.version, Value: value}
		fresh.tables[old.resource].put(record)
	}

	// A table's floor is the oldest state that can be read from it. Without a
	// history, that is the newest state.
	for _, t := range fresh.tables {
		t.floor = fresh.version
		t.floorRoot = t.root
	}
	return fresh
}

// resourceRecord is a record with the name of its resource.
type resourceRecord[V any] struct {
	resource string
	record   *Record[V]
}

// recordsByVersion returns the current records of all resources, oldest first.
// The caller holds s.mu.
func (s *Store[V]) recordsByVersion() []resourceRecord[V] {
	var all []resourceRecord[V]
	for resource, t := range s.tables {
		t.root.Ascend(func(r *Record[V]) bool {
			all = append(all, resourceRecord[V]{resource: resource, record: r})
			return true
		})
	}

	slices.SortFunc(all, func(a, b resourceRecord[V]) int {
		return cmp.Compare(a.record.Version, b.record.Version)
	})
	return all
}
