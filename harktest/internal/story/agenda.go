package story

import (
	"cmp"
	"slices"
	"time"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/key"
)

// item is an object to look at.
type item struct {
	kind *kind.Kind
	key  key.Key
}

func (it item) target() service.Target {
	return service.Target{Kind: it.kind, Namespace: it.key.Namespace, Name: it.key.Name}
}

// agenda holds the items to look at. An item is in it at most once, with its
// earliest time.
type agenda struct {
	items map[item]appointment
	added int // appointments ever
}

// appointment is the time of an item. Items with the same time keep their order.
type appointment struct {
	at    time.Time
	order int
}

func (a *agenda) add(it item, at time.Time) {
	if old, found := a.items[it]; found && !at.Before(old.at) {
		return
	}
	a.added++
	a.items[it] = appointment{at, a.added}
}

// next returns when the next item is due. It is zero if there is none.
func (a *agenda) next() (first time.Time) {
	for _, appointment := range a.items {
		if first.IsZero() || appointment.at.Before(first) {
			first = appointment.at
		}
	}
	return first
}

// take removes and returns the items that are due now, the earliest first.
func (a *agenda) take(now time.Time) []item {
	var due []item
	for it, appointment := range a.items {
		if !appointment.at.After(now) {
			due = append(due, it)
		}
	}
	slices.SortFunc(due, func(x, y item) int {
		return cmp.Or(a.items[x].at.Compare(a.items[y].at), cmp.Compare(a.items[x].order, a.items[y].order))
	})
	for _, it := range due {
		delete(a.items, it)
	}
	return due
}
