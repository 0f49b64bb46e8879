package workqueue

import (
	"cmp"
	"slices"
	"time"
)

// forecast has what is needed to predict the order of the queued items without
// the queue's lock.
//
// It assumes that each run takes the mean duration of its lane. For example, if
// lane A has used 0 s and its runs take 5 s, its items start at a usage of 0 s
// and 5 s. If B has used 1 s and takes 3 s, its items start at 1 s and 4 s.
// Sorting by usage gives A, B, B, A.
type forecast[T comparable] struct {
	routine, changes, urgent []expectedRun
	changeLead               time.Duration
}

// expectedRun is the run of one queued item.
type expectedRun struct {
	// position is that of the item in the unsorted snapshot.
	position int
	// used and turn are those that its lane will have when the item is next.
	used     time.Duration
	turn     uint64
	duration time.Duration
}

// forecast calls visit for each entry, and returns their expected runs.
func (r *readyQueue[T]) forecast(visit func(*entry[T])) *forecast[T] {
	f := &forecast[T]{changeLead: r.changeLead}
	position := 0

	// runsOf predicts the runs of one lane, given its first.
	runsOf := func(entries *list[entry[T]], first expectedRun) (runs []expectedRun) {
		for e := range entries.all {
			visit(e)
			first.position = position
			runs = append(runs, first)
			first.used += max(first.duration, minCharge)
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

	if !r.fair {
		f.changes = runsOf(&r.byAge, expectedRun{duration: r.meanDuration})
		return f
	}
	f.routine = runsOfClass(&r.routine)
	f.changes = runsOfClass(&r.changes)
	f.urgent = runsOfClass(&r.urgent)
	return f
}

// sort returns the entries in their expected order, with WorkAhead.
func (f *forecast[T]) sort(entries []Entry[T]) []Entry[T] {
	byClass := map[Class]*[]expectedRun{Routine: &f.routine, Change: &f.changes, Urgent: &f.urgent}
	for _, runs := range byClass {
		slices.SortFunc(*runs, func(a, b expectedRun) int {
			return cmp.Or(cmp.Compare(a.used, b.used), cmp.Compare(a.turn, b.turn))
		})
	}

	sorted := slices.Grow([]Entry[T](nil), len(entries))
	ahead := time.Duration(0)

	// Merge the classes by the rule that pop follows.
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
