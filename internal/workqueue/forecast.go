package workqueue

import (
	"cmp"
	"slices"
	"time"
)

// forecast predicts in which order the queued items will run, for Snapshot. It
// is a copy of the state of a readyQueue, so that the sorting needs no lock.
//
// The queue serves the lane that has used the least worker time: see order.go.
// The forecast assumes that each run takes the mean duration of its lane. If
// lane A has used 0 s and its runs take 5 s, its items start at a usage of 0 s
// and 5 s. If B has used 1 s and takes 3 s, its items start at 1 s and 4 s.
// Sorting by usage gives A, B, B, A.
type forecast[T comparable] struct {
	routine, changes, urgent []expectedRun
	changeLead               time.Duration // see readyQueue.changeLead
}

// expectedRun is the run of one queued item.
type expectedRun struct {
	// position is the index of the item in the unsorted Snapshot.Queued.
	position int

	// used is the lane.used that the item's lane is expected to have when the
	// item is next. turn is the lane's present lane.turn, which breaks ties.
	used time.Duration
	turn uint64

	// duration is how long the run is expected to take.
	duration time.Duration
}

// forecast calls visit for each entry, and returns their expected runs. The
// order of the calls defines expectedRun.position.
func (r *readyQueue[T]) forecast(visit func(*entry[T])) *forecast[T] {
	f := &forecast[T]{changeLead: r.changeLead}
	position := 0

	// runsOf predicts the runs of one lane. first is the prediction for the
	// lane's first entry, and each further one starts where the one before it
	// ends.
	runsOf := func(entries *list[entry[T]], first expectedRun) (runs []expectedRun) {
		run := first
		for e := range entries.all {
			visit(e)
			run.position = position
			runs = append(runs, run)
			run.used += max(run.duration, minCharge)
			position++
		}
		return runs
	}

	runsOfClass := func(c *classQueue[T]) (runs []expectedRun) {
		for _, l := range c.byUsage {
			first := expectedRun{
				used:     l.used,
				turn:     l.turn,
				duration: cmp.Or(l.meanDuration, r.meanDuration),
			}
			runs = append(runs, runsOf(&l.entries, first)...)
		}
		return runs
	}

	// A queue that is not fair behaves like a single lane.
	if !r.fair {
		f.changes = runsOf(&r.byAge, expectedRun{duration: r.meanDuration})
		return f
	}
	f.routine = runsOfClass(&r.routine)
	f.changes = runsOfClass(&r.changes)
	f.urgent = runsOfClass(&r.urgent)
	return f
}

// sort returns the entries in their expected order, with WorkAhead set. The
// argument must list them in the order in which readyQueue.forecast has visited
// them. sort consumes the forecast, so it can be called only once.
func (f *forecast[T]) sort(entries []Entry[T]) []Entry[T] {
	byClass := map[Class]*[]expectedRun{Routine: &f.routine, Change: &f.changes, Urgent: &f.urgent}
	for _, runs := range byClass {
		slices.SortFunc(*runs, func(a, b expectedRun) int {
			return cmp.Or(cmp.Compare(a.used, b.used), cmp.Compare(a.turn, b.turn))
		})
	}

	sorted := slices.Grow([]Entry[T](nil), len(entries)) // nil if there are none
	ahead := time.Duration(0)

	// Merge the classes by the rule that readyQueue.pop follows.
	for range entries {
		class := nextClass(len(f.urgent), len(f.changes), len(f.routine), f.changeLead)
		runs := byClass[class]
		run := (*runs)[0]
		*runs = (*runs)[1:]

		entry := entries[run.position]
		entry.WorkAhead = ahead
		sorted = append(sorted, entry)
		ahead += run.duration
		f.changeLead += leadOf(class, max(run.duration, minCharge))
	}
	return sorted
}
