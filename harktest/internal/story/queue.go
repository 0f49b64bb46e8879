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
	added int // appointments ever
}

// dueTime is the time of an item. Items with the same time keep their order.
type dueTime struct {
	at    time.Time
	order int
}

func (a *delayQueue) add(it workItem, at time.Time) {
	if old, found := a.items[it]; found && !at.Before(old.at) {
		return
	}
	a.added++
	a.items[it] = dueTime{at, a.added}
}

// nextDue returns when the next item is due. It is zero if there is none.
func (a *delayQueue) nextDue() (first time.Time) {
	for _, appointment := range a.items {
		if first.IsZero() || appointment.at.Before(first) {
			first = appointment.at
		}
	}
	return first
}

// popDue removes and returns the items that are due now, the earliest first.
func (a *delayQueue) popDue(now time.Time) []workItem {
	var due []workItem
	for it, appointment := range a.items {
		if !appointment.at.After(now) {
			due = append(due, it)
		}
	}
	slices.SortFunc(due, func(x, y workItem) int {
		return cmp.Or(a.items[x].at.Compare(a.items[y].at), cmp.Compare(a.items[x].order, a.items[y].order))
	})
	for _, it := range due {
		delete(a.items, it)
	}
	return due
}
