package workqueue

import (
	"cmp"
	"iter"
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
	routine, changes, urgent [][]expectedRun // for each lane, in no order
	changeLead               time.Duration   // see readyQueue.changeLead
}

// expectedRun is the run of one queued item.
type expectedRun struct {
	// position is the index of the item in the unsorted Snapshot.Queued.
	position int
	rank     rank

	// used is the lane.used that the item's lane is expected to have when the
	// item is next, once mergeLanes has added the runs before it. turn is the
	// lane's present lane.turn, which breaks ties.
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

	// runsOf gives each entry a copy of the prediction for its lane's next run.
	runsOf := func(entries iter.Seq[*entry[T]], run expectedRun) (runs []expectedRun) {
		for e := range entries {
			visit(e)
			run.position = position
			run.rank = rank{sequence: uint64(position)}
			if r.fair {
				run.rank = e.rank()
			}
			runs = append(runs, run)
			position++
		}
		return runs
	}

	runsOfClass := func(c *classQueue[T]) (lanes [][]expectedRun) {
		for _, l := range c.byUsage {
			next := expectedRun{
				used:     l.used,
				turn:     l.turn,
				duration: cmp.Or(l.meanDuration, r.meanDuration),
			}
			lanes = append(lanes, runsOf(slices.Values(l.entries.entryHeap), next))
		}
		return lanes
	}

	// A queue that is not fair behaves like a single lane.
	if !r.fair {
		f.changes = append(f.changes, runsOf(r.byAge.all, expectedRun{duration: r.meanDuration}))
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
	routine, changes, urgent := mergeLanes(f.routine), mergeLanes(f.changes), mergeLanes(f.urgent)
	byClass := map[Class]*[]expectedRun{Routine: &routine, Change: &changes, Urgent: &urgent}

	sorted := slices.Grow([]Entry[T](nil), len(entries)) // nil if there are none
	ahead := time.Duration(0)

	// Merge the classes by the rule that readyQueue.pop follows.
	for range entries {
		class := nextClass(len(urgent), len(changes), len(routine), f.changeLead)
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

// mergeLanes returns the runs of one class in their expected order.
func mergeLanes(lanes [][]expectedRun) []expectedRun {
	// Each run of a lane starts where the one before it ends.
	for _, runs := range lanes {
		slices.SortFunc(runs, func(a, b expectedRun) int { return a.rank.compare(b.rank) })
		for at := range runs {
			runs[at].used += time.Duration(at) * max(runs[at].duration, minCharge)
		}
	}

	merged := slices.Concat(lanes...)
	slices.SortFunc(merged, func(a, b expectedRun) int {
		return cmp.Or(cmp.Compare(a.used, b.used), cmp.Compare(a.turn, b.turn))
	})
	return merged
}
