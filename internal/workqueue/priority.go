package workqueue

import (
	"cmp"
	"container/heap"
)

// This file orders the entries within a lane. They are usually first in, first
// out. Callers that set AddOptions.Priority get the order of controller-runtime's
// priority queue instead.
//
// The queue's methods in this file need Queue.mu.

// rank is the place of an entry in its lane.
type rank struct {
	priority int    // history.priority
	sequence uint64 // details.sequence
}

// compare returns a negative number if r goes before other.
func (r rank) compare(other rank) int {
	if r.priority != other.priority {
		return cmp.Compare(other.priority, r.priority)
	}
	return cmp.Compare(r.sequence, other.sequence)
}

func (e *entry[T]) rank() rank { return rank{e.history.priority, e.sequence} }

// moveToBack puts a delivery behind all others of its priority. If the entry is
// in a heap, the caller must restore the order of that heap.
func (q *Queue[T]) moveToBack(e *entry[T]) {
	q.sequence++
	e.sequence = q.sequence
}

// noteArrival is called when a delivery begins to wait in another place. One with
// a priority keeps its position from before. One without details needs none, because
// it is neither delayed nor in a lane.
func (q *Queue[T]) noteArrival(e *entry[T]) {
	if !e.next.hasPriority && e.details != &q.noDetails {
		q.moveToBack(e)
	}
}

// raisePriority gives a pending delivery a priority, unless it has a higher one.
func (q *Queue[T]) raisePriority(e *entry[T], priority int) {
	if e.next.hasPriority && priority <= e.history.priority {
		return
	}

	e.next.hasPriority = true
	e.history.priority = priority
	q.moveToBack(e)

	switch e.next.state {
	case delayed:
		heap.Fix(&q.delayed, int(e.index))
	case queued, limited:
		heap.Fix(&e.history.lane.entries, int(e.index))
	}
}

// rankHeap is a heap of the entries of a lane, for container/heap.
type rankHeap[T comparable] struct{ entryHeap[T] }

func (h *rankHeap[T]) Less(i, j int) bool {
	return h.entryHeap[i].rank().compare(h.entryHeap[j].rank()) < 0
}

// entryHeap has the methods of heap.Interface other than Less. They maintain
// entry.index.
type entryHeap[T comparable] []*entry[T]

func (h entryHeap[T]) Len() int { return len(h) }

func (h entryHeap[T]) first() *entry[T] { return h[0] }

func (h entryHeap[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = int32(i)
	h[j].index = int32(j)
}

func (h *entryHeap[T]) Push(e any) {
	e.(*entry[T]).index = int32(len(*h))
	*h = append(*h, e.(*entry[T]))
}

func (h *entryHeap[T]) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return e
}
