package soak

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/informer/reflector"
)

// report has the totals of all episodes.
type report struct {
	episodes int
	changes  int
	faults   map[string]int // injected
	met      int            // faulty requests
	counts   reflector.Counts
	events   int // events that handlers received
}

func (r *report) add(other report) {
	if r.faults == nil {
		r.faults = map[string]int{}
	}
	for kind, n := range other.faults {
		r.faults[kind] += n
	}

	r.episodes++
	r.met += other.met
	r.changes += other.changes
	r.events += other.events
	r.count(other.counts)
}

func (r *report) count(c reflector.Counts) {
	r.counts.Lists += c.Lists
	r.counts.Watches += c.Watches
	r.counts.Relists += c.Relists
	r.counts.Events += c.Events
	r.counts.Bookmarks += c.Bookmarks
	r.counts.Items += c.Items
	r.counts.BadObjects += c.BadObjects
	r.counts.Contradictions += c.Contradictions
	r.counts.Timeouts += c.Timeouts
}

func (r report) String() string {
	var b strings.Builder
	total := 0
	for _, n := range r.faults {
		total += n
	}

	fmt.Fprintf(&b, "%d episodes, %d changes, %d events on watches, %d items in lists\n",
		r.episodes, r.changes, r.counts.Events, r.counts.Items)
	fmt.Fprintf(&b, "%d events delivered to handlers\n", r.events)
	fmt.Fprintf(&b, "%d watches, %d lists and pages, %d relists, "+
		"%d timeouts, %d bad objects, %d contradictions\n",
		r.counts.Watches, r.counts.Lists, r.counts.Relists,
		r.counts.Timeouts, r.counts.BadObjects, r.counts.Contradictions)
	fmt.Fprintf(&b, "%d requests met a fault; %d faults were injected:", r.met, total)
	for _, kind := range slices.Sorted(maps.Keys(r.faults)) {
		fmt.Fprintf(&b, " %s %d,", kind, r.faults[kind])
	}
	return strings.TrimSuffix(b.String(), ",")
}
