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
//
// A queue that keeps up with its items has only one at a time, and so nothing to decide.
// It bypasses readyQueue until a second item comes: see solo.
type Turns[T comparable] struct {
	start time.Time // as Queue.start
	len   int       // Done does not use it, so it needs no lock

	mu       sync.Mutex // guards the fields below
	solo     solo[T]
	ready    readyQueue[T]
	sequence uint64 // the highest details.sequence so far

	// waiting holds the items without an entry by their lane, the oldest first. No slice
	// is empty, and each of these lanes has entriesOfLane entries.
	waiting map[string]*[]T

	running map[T]*entry[T] // from Pop to Done
	spare   *entry[T]       // may be reused, or is nil
}

const entriesOfLane = 2

// solo replaces readyQueue while there is at most one item, queued or running. It records
// just enough for endSolo to put readyQueue into the state that it would have reached.
type solo[T comparable] struct {
	state soloState

	// These describe the item, unless the state is soloOff or soloEmpty.
	item     T
	laneName string
	started  instant // set by Pop

	// last is all that readyQueue would remember of earlier runs. No lane keeps a debt in
	// an empty queue, and the run of a single item drops all lanes but its own.
	last idleLane
}

type soloState uint8

const (
	soloEmpty soloState = iota
	soloQueued
	soloRunning
	soloOff // readyQueue is in use
)

// idleLane describes a lane without items or a debt. It is zero if there is none.
type idleLane struct {
	name         string
	meanDuration time.Duration
	lag          time.Duration // of lane.used behind classQueue.virtualTime
}

// settle does what readyQueue.settle would do after the run of a single item.
func (l *idleLane) settle(name string, duration time.Duration) {
	duration = max(duration, minCharge)
	if l.name != name || l.meanDuration == 0 {
		*l = idleLane{name: name, meanDuration: duration, lag: duration}
		return
	}
	l.meanDuration = movingAverage(l.meanDuration, duration)
	l.lag = 0
}

// beginSolo takes over from readyQueue, which must have only one lane, without items.
func (t *Turns[T]) beginSolo() {
	c := &t.ready.changes
	l := c.byUsage[0]
	t.solo = solo[T]{last: idleLane{l.id.name, l.meanDuration, c.virtualTime - l.used}}
	c.dropEmptyLanes()
}

// endSolo hands the last lane and the item over to readyQueue.
func (t *Turns[T]) endSolo() {
	s := t.solo
	t.solo = solo[T]{state: soloOff}

	if s.last.meanDuration > 0 {
		c := &t.ready.changes
		l := c.newLane(laneID{name: s.last.name}, Change)
		l.meanDuration = s.last.meanDuration
		c.setUsage(l, c.virtualTime-s.last.lag)
	}

	t.addEntry(s.item, s.laneName)
	if s.state == soloRunning {
		t.popEntry(s.started)
	}
}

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

	switch t.solo.state {
	case soloEmpty:
		t.solo.state = soloQueued
		t.solo.item = item
		t.solo.laneName = laneName
		return
	case soloQueued, soloRunning:
		t.endSolo()
	case soloOff:
	}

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
	if t.solo.state == soloQueued {
		t.solo.state = soloRunning
		t.solo.started = now
		return t.solo.item
	}
	return t.popEntry(now)
}

func (t *Turns[T]) popEntry(now instant) T {
	e := t.ready.pop(now)
	e.history.run.started = now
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

	if s := &t.solo; s.state == soloRunning && s.item == item {
		s.last.settle(s.laneName, time.Since(t.start)-s.started)
		*s = solo[T]{last: s.last}
		return
	}

	e := t.running[item]
	if e == nil {
		return
	}
	delete(t.running, item)

	now := time.Since(t.start)
	t.ready.settle(e.history, now-e.history.run.started, now)
	e.reset()
	t.spare = e

	isEmpty := t.ready.len() == 0 && len(t.running) == 0
	if isEmpty && len(t.ready.changes.lanes) == 1 {
		t.beginSolo()
	}
}
