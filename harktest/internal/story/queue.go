package story

import (
	"cmp"
	"slices"
	"time"
)

// delayQueue holds the objects that wait to be reconciled. Each is in it at
// most once, with the earliest time that it was added for. It is not safe for
// concurrent use.
type delayQueue struct {
	items map[Ref]dueTime
	added int // counts the additions, to number them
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

// add makes an item due at a time, unless it is already due by then.
func (q *delayQueue) add(ref Ref, at time.Time) {
	if old, found := q.items[ref]; found && !at.Before(old.at) {
		return
	}
	q.added++
	q.items[ref] = dueTime{at: at, order: q.added}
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
	for ref, entry := range q.items {
		if !entry.at.After(now) {
			due = append(due, ref)
		}
	}

	slices.SortFunc(due, func(x, y Ref) int { return q.items[x].compare(q.items[y]) })

	for _, ref := range due {
		delete(q.items, ref)
	}
	return due
}
