package mvcc

import "sort"

// resourceTable is one resource: its newest state and its window of events. The
// store's lock guards it.
//
// Versions are shared by all resources, so those of one table have gaps. Its
// sequence numbers have none. With a limit of 2, and after changes at the
// versions 3, 5 and 9:
//
//	sequence number   0       1           2
//	version           3       5           9
//	kept as           floor   window[0]   window[1]
//
// Here first is 1. A list at version 4 reads floorRoot, one at 7 reads the tree
// of window[0], and version 2 is too old.
type resourceTable[V any] struct {
	// root is the newest state.
	root *tree[V]

	// sizes holds the number of records in root for each namespace that has any.
	sizes map[string]int

	// window holds the newest events, oldest first.
	window []historyEntry[V]
	// limit is the greatest length of window. It does not change.
	limit int
	// first is the sequence number of window[0], and so also the number of events
	// that have left the window.
	first uint64

	// floor is the version of the last event that has left the window, or 0 if
	// none has. Versions below floor cannot be read. Store.SimulateRestore, which
	// drops all events, sets it to the store's new version.
	floor uint64
	// floorRoot is the state at the version floor, before the events in window.
	floorRoot *tree[V]

	// waiters are woken by the next event.
	waiters waiters
}

// historyEntry is an element of a table's window.
type historyEntry[V any] struct {
	event Event[V]
	root  *tree[V] // the state after the event
}

// apply applies an event to the newest state, and appends it to the window.
func (t *resourceTable[V]) apply(event Event[V]) {
	// Snapshots read the old tree without a lock, so it must not change. The
	// clone shares its nodes until they are written.
	t.root = t.root.Clone()
	if event.Type == Deleted {
		t.remove(event.Current)
	} else {
		t.put(event.Current)
	}

	t.window = append(t.window, historyEntry[V]{event: event, root: t.root})
	t.trimHistory()
}

// put adds or replaces a record in root, which no reader may have yet.
func (t *resourceTable[V]) put(r *Record[V]) {
	if _, existed := t.root.ReplaceOrInsert(r); !existed {
		t.sizes[r.Key.Namespace]++
	}
}

// remove is the opposite of put, for a key that exists.
func (t *resourceTable[V]) remove(r *Record[V]) {
	t.root.Delete(r)
	t.sizes[r.Key.Namespace]--
	if t.sizes[r.Key.Namespace] == 0 {
		delete(t.sizes, r.Key.Namespace)
	}
}

// trimHistory forgets the events that exceed the limit. It only moves the start
// of the slice, and append copies the window now and then, so this takes
// constant time on average.
func (t *resourceTable[V]) trimHistory() {
	excess := len(t.window) - t.limit
	if excess <= 0 {
		return
	}

	last := t.window[excess-1]
	t.floor = last.event.Version()
	t.floorRoot = last.root

	// The array outlives the reslicing, and would keep the objects in memory.
	clear(t.window[:excess])
	t.window = t.window[excess:]
	t.first += uint64(excess)
}

// nextSeq returns the sequence number that the next event will get.
func (t *resourceTable[V]) nextSeq() uint64 { return t.first + uint64(len(t.window)) }

// indexAfter returns the index in the window of the first event after version.
func (t *resourceTable[V]) indexAfter(version uint64) int {
	return sort.Search(len(t.window), func(i int) bool {
		return t.window[i].event.Version() > version
	})
}

// rootAt returns the state at a version that is not below the floor.
func (t *resourceTable[V]) rootAt(version uint64) *tree[V] {
	if i := t.indexAfter(version); i > 0 {
		return t.window[i-1].root
	}
	return t.floorRoot
}
