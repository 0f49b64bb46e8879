package story

import (
	"cmp"
	"slices"
	"time"
)

// delayQueue is the workqueue of the simulated controllers. It holds the
// objects that wait to be reconciled, each with the time at which it is due. An
// object that is added several times is held once, with the earliest of those
// times.
//
// It is a plain map, so nextDue and popDue look at every item. It is not safe
// for concurrent use.
type delayQueue struct {
	items map[Ref]dueTime
	added int // how often add has set a due time; the source of dueTime.order
}

// dueTime is when an item is due. Items with the same time are due in the order
// in which they were added.
type dueTime struct {
	at    time.Time
	order int // the value of delayQueue.added after the addition
}

func (d dueTime) compare(other dueTime) int {
	return cmp.Or(d.at.Compare(other.at), cmp.Compare(d.order, other.order))
}

// add makes an object due at the given time. If the object is already queued
// for that time or an earlier one, add does nothing.
func (q *delayQueue) add(ref Ref, at time.Time) {
	if old, found := q.items[ref]; found && !at.Before(old.at) {
		return
	}
	q.added++
	q.items[ref] = dueTime{at: at, order: q.added}
}

// nextDue returns the earliest time at which an item is due, or the zero time
// if the queue is empty.
func (q *delayQueue) nextDue() (first time.Time) {
	for _, entry := range q.items {
		if first.IsZero() || entry.at.Before(first) {
			first = entry.at
		}
	}
	return first
}

// popDue removes and returns the items that are due at or before t, the
// earliest first.
func (q *delayQueue) popDue(t time.Time) []Ref {
	var due []Ref
	for ref, entry := range q.items {
		if !entry.at.After(t) {
			due = append(due, ref)
		}
	}

	// The due times are in the map, so the items are sorted before they are
	// removed from it.
	slices.SortFunc(due, func(x, y Ref) int { return q.items[x].compare(q.items[y]) })

	for _, ref := range due {
		delete(q.items, ref)
	}
	return due
}
