package story

import (
	"cmp"
	"slices"
	"time"
)

// delayQueue holds the objects that wait to be reconciled. Each is in it at most
// once, with its earliest time.
type delayQueue struct {
	items map[Ref]dueTime
	added int // items added so far
}

// dueTime is the time of an item. Items with the same time keep their order.
type dueTime struct {
	at    time.Time
	order int
}

// add makes an item due at a time, unless it is already due by then.
func (q *delayQueue) add(it Ref, at time.Time) {
	if old, found := q.items[it]; found && !at.Before(old.at) {
		return
	}
	q.added++
	q.items[it] = dueTime{at, q.added}
}

// nextDue returns when the next item is due. It is zero if there is none.
func (q *delayQueue) nextDue() (first time.Time) {
	for _, entry := range q.items {
		if first.IsZero() || entry.at.Before(first) {
			first = entry.at
		}
	}
	return first
}

// popDue removes and returns the items that are due now, the earliest first.
func (q *delayQueue) popDue(now time.Time) []Ref {
	var due []Ref
	for it, entry := range q.items {
		if !entry.at.After(now) {
			due = append(due, it)
		}
	}

	slices.SortFunc(due, func(x, y Ref) int {
		return cmp.Or(q.items[x].at.Compare(q.items[y].at),
			cmp.Compare(q.items[x].order, q.items[y].order))
	})

	for _, it := range due {
		delete(q.items, it)
	}
	return due
}
