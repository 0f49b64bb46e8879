package mvcc

import (
	"cmp"
	"maps"
	"slices"
)

// SimulateRestore simulates restoring a backup. The newest state is kept, and
// the objects get the versions start+1, start+2 and so on, in their old order.
// The history is dropped and all cursors fail with ErrReset. Versions may become
// lower than clients have seen. copyOf copies a value, so that it can be stamped
// again.
func (s *Store[V]) SimulateRestore(start uint64, copyOf func(V) V) {
	s.mu.Lock()
	fresh := copyWithNewVersions(s.tables, start, s.history, copyOf)

	// All who wait on the old tables must be woken, because these get no more events.
	wakes := []chan struct{}{s.wake}
	s.wake = nil
	for _, t := range s.tables {
		wakes = append(wakes, t.detachWakeChannel())
	}

	s.tables = fresh.tables
	s.version = fresh.version
	s.compacted = fresh.version
	s.epoch++
	s.mu.Unlock()

	for _, wake := range wakes {
		if wake != nil {
			close(wake)
		}
	}
}

// copyWithNewVersions returns a store with the same objects under fresh versions.
func copyWithNewVersions[V Value](
	tables map[string]*resourceTable[V], start uint64, history int, copyOf func(V) V,
) *Store[V] {
	type item struct {
		resource string
		record   *Record[V]
	}
	var items []item
	for resource, t := range tables {
		t.root.Ascend(func(r *Record[V]) bool {
			items = append(items, item{resource, r})
			return true
		})
	}
	slices.SortFunc(items, func(a, b item) int {
		return cmp.Compare(a.record.Version, b.record.Version)
	})

	fresh := New[V](Options{Start: start, History: history})

	// Nobody else sees the new store yet, so it needs no lock, and its trees can
	// be changed in place.
	for _, resource := range slices.Sorted(maps.Keys(tables)) {
		fresh.ensureTable(resource)
	}
	for _, it := range items {
		fresh.version++
		value := copyOf(it.record.Value)
		value.SetResourceVersion(fresh.version)
		fresh.tables[it.resource].root.ReplaceOrInsert(&Record[V]{
			Key:     it.record.Key,
			Version: fresh.version,
			Value:   value,
		})
	}

	for _, t := range fresh.tables {
		t.floor = fresh.version
		t.floorRoot = t.root
	}
	return fresh
}
