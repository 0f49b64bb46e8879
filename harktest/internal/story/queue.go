package story

import (
	"cmp"
	"slices"
	"time"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/key"
)

// workItem is an object to look at.
type workItem struct {
	kind *kind.Kind
	key  key.Key
}

func (it workItem) target() service.Target {
	return service.Target{Kind: it.kind, Namespace: it.key.Namespace, Name: it.key.Name}
}

// delayQueue holds the items to look at. An item is in it at most once, with its
// earliest time.
type delayQueue struct {
	items map[workItem]dueTime
	added int // items added so far
}

// dueTime is the time of an item. Items with the same time keep their order.
type dueTime struct {
	at    time.Time
	order int
}

func (q *delayQueue) add(it workItem, at time.Time) {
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
func (q *delayQueue) popDue(now time.Time) []workItem {
	var due []workItem
	for it, entry := range q.items {
		if !entry.at.After(now) {
			due = append(due, it)
		}
	}
	slices.SortFunc(due, func(x, y workItem) int {
		return cmp.Or(q.items[x].at.Compare(q.items[y].at), cmp.Compare(q.items[x].order, q.items[y].order))
	})
	for _, it := range due {
		delete(q.items, it)
	}
	return due
}
