package workqueue

import (
	"sync"
	"time"
)

// Turns is the order of a Queue with Options.Lane, without the rest of that queue. It
// is for a caller that merges and delays items itself, and so never pushes an item that
// is queued or being processed. The caller must serialize its calls of Len, Push and Pop,
// as client-go's queue does. Done may be called at any time.
//
// A lane is first in, first out here, so readyQueue need not know all of its items. Only
// the first two get an entry, which is many times larger than an item. Two are needed
// because a lane that is left without entries counts as idle.
type Turns[T comparable] struct {
	start time.Time // as Queue.start
	len   int       // Done does not use it, so it needs no lock

	mu       sync.Mutex // guards the fields below
	ready    readyQueue[T]
	sequence uint64 // the highest details.sequence so far

	// waiting holds the items without an entry by their lane, the oldest first. No slice
	// is empty, and each of these lanes has entriesOfLane entries.
	waiting map[string]*[]T

	running map[T]*entry[T] // from Pop to Done
	spare   *entry[T]       // may be reused, or is nil
}

const entriesOfLane = 2

// NewTurns returns an empty Turns.
func NewTurns[T comparable]() *Turns[T] {
	return &Turns[T]{
		start:   time.Now().Add(-1),
		ready:   readyQueue[T]{fair: true},
		waiting: map[string]*[]T{},
		running: map[T]*entry[T]{},
	}
}

// Len returns the number of items that were pushed and not popped.
func (t *Turns[T]) Len() int { return t.len }

// Push appends an item to a lane.
func (t *Turns[T]) Push(item T, laneName string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.len++

	if items := t.waiting[laneName]; items != nil {
		*items = append(*items, item)
		return
	}
	if t.isFull(laneName) {
		t.waiting[laneName] = &[]T{item}
		return
	}
	t.addEntry(item, laneName)
}

// isFull reports whether a lane has entriesOfLane entries.
func (t *Turns[T]) isFull(laneName string) bool {
	// A queue that keeps up with its items does without the lookup.
	if t.ready.len() < entriesOfLane {
		return false
	}
	l := t.ready.changes.lanes[laneID{name: laneName}]
	return l != nil && l.entries.Len() == entriesOfLane
}

func (t *Turns[T]) addEntry(item T, laneName string) {
	e := t.spare
	t.spare = nil
	if e == nil {
		e = newTimedEntry[T]()
	}

	t.sequence++
	e.item = item
	e.next.class = Change
	e.sequence = t.sequence
	e.history.laneName = laneName
	t.ready.push(e)
}

// Pop removes and returns the item whose turn it is. There must be one. Its lane is
// charged for the time until Done.
func (t *Turns[T]) Pop() T {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.len--

	now := time.Since(t.start)
	e := t.ready.pop(now)
	e.history.started = now
	t.running[e.item] = e

	laneName := e.history.laneName
	if items := t.waiting[laneName]; items != nil {
		t.addEntry((*items)[0], laneName)
		clear((*items)[:1])
		*items = (*items)[1:]
		if len(*items) == 0 {
			delete(t.waiting, laneName)
		}
	}
	return e.item
}

// Done ends the processing of an item. It ignores one that is not being processed.
func (t *Turns[T]) Done(item T) {
	t.mu.Lock()
	defer t.mu.Unlock()

	e := t.running[item]
	if e == nil {
		return
	}
	delete(t.running, item)

	now := time.Since(t.start)
	t.ready.settle(e.history, now-e.history.started, now)
	e.reset()
	t.spare = e
}
