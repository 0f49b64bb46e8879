package record

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// step has the events that a Player replays at the same time: one event of a watch,
// or all changes of a list. If versions are out of order, the events are replayed as
// changes of a list.
type step struct {
	at     time.Time
	stream int
	events []Event
	relist bool
	// version is the list version of the stream after the step. It rises from step
	// to step of a stream.
	version uint64
}

// stepsOf divides a recording into steps. base holds the streams' list versions at
// the beginning.
func stepsOf(r *Recording) (steps []step, base []uint64) {
	base = make([]uint64, len(r.Streams))
	for i := range base {
		base[i] = 1 // 0 means any version to the API
	}
	for _, e := range r.Initial {
		base[e.Stream] = max(base[e.Stream], versionOf(e))
	}
	reached := slices.Clone(base)
	relisting := make([]int, len(r.Streams)) // index of the stream's current list step, plus 1
	for _, e := range inOrder(r.Events, len(r.Streams)) {
		if last := relisting[e.Stream]; last > 0 && e.Cause == watch.CauseRelist {
			s := &steps[last-1]
			s.events = append(s.events, e)
			s.version = max(s.version, versionOf(e))
			reached[e.Stream] = s.version
			continue
		}
		s := step{at: e.Time, stream: e.Stream, events: []Event{e}}
		// A deletion without a last state has a version of its own.
		s.relist = !fromWatch(e) || versionOf(e) <= reached[e.Stream]
		s.version = max(versionOf(e), reached[e.Stream]+1)
		reached[e.Stream] = s.version
		steps = append(steps, s)
		relisting[e.Stream] = 0
		if e.Cause == watch.CauseRelist {
			relisting[e.Stream] = len(steps)
		}
	}
	return steps, base
}

// versionOf returns the version of an event's object, or 0 if it is not a number.
func versionOf(e Event) uint64 {
	if e.Object == nil {
		return 0
	}
	return (*wire.Object)(e.Object).Version().Number()
}

// fromWatch reports whether a watch can replay the event.
func fromWatch(e Event) bool {
	return e.Cause != watch.CauseRelist && !e.FinalStateUnknown && versionOf(e) > 0
}

// inOrder sorts the events of watches by version. A merged event stands at the
// place of its first change.
func inOrder(events []Event, streams int) []Event {
	events = slices.Clone(events)
	runs := make([][]int, streams)
	flush := func(stream int) {
		slots := runs[stream]
		runs[stream] = slots[:0]
		sortSlots(events, slots)
	}
	for i, e := range events {
		if fromWatch(e) {
			runs[e.Stream] = append(runs[e.Stream], i)
		} else {
			flush(e.Stream)
		}
	}
	for stream := range runs {
		flush(stream)
	}
	return events
}

// sortSlots sorts the events at the slots by version and leaves the times in
// place.
func sortSlots(events []Event, slots []int) {
	before := func(a, b int) int {
		x, y := versionOf(events[a]), versionOf(events[b])
		switch {
		case x < y:
			return -1
		case x > y:
			return 1
		}
		return 0
	}
	if slices.IsSortedFunc(slots, before) {
		return
	}
	sorted := slices.Clone(slots)
	slices.SortStableFunc(sorted, before)
	run := make([]Event, len(slots))
	for i, from := range sorted {
		run[i] = events[from]
	}
	for i, slot := range slots {
		run[i].Time = events[slot].Time
		events[slot] = run[i]
	}
}
