package workqueue

import (
	"cmp"
	"slices"
	"time"
)

// This file shows the state of a Queue to metrics and to the dashboard: Stats
// counts the items, and Snapshot lists them.

// Stats are the counts since New, and the numbers of items at this moment.
type Stats struct {
	// Added counts the times that an item was added. Adding an item that is
	// already pending does not count.
	Added uint64

	// Delivered counts items that were handed out.
	Delivered uint64

	// Retries counts calls of AddRateLimited, and the retries of a Pool.
	Retries uint64

	// Misused counts calls of Done for items that were not being processed.
	Misused uint64

	// Queued, Delayed and Processing are numbers of items. An item may be
	// delayed and processing at the same time. A retry that waits for
	// Options.RetryLimit is delayed.
	Queued, Delayed, Processing int

	// QueuedRoutine is the number of queued items of the class Routine. It is 0
	// without Options.Fair.
	QueuedRoutine int

	// Failing is the number of items that have failed since their last success,
	// and are not parked. They may be delayed, queued or being processed.
	Failing int

	// Parked is the number of items that a Pool no longer retries. Such an item
	// counts as parked until its next run has ended, or until Forget or Remove.
	Parked int

	// Waiting is the number of items whose last run had the outcome Waiting,
	// for example because a controller's cache could not answer yet. They are
	// also counted as delayed or queued.
	Waiting int

	// OldestQueued is when the item that has waited longest was queued. It is
	// zero if no item is queued, or the queue keeps no times.
	OldestQueued time.Time
}

// Loop describes a hot loop: the runs in a row that an item has triggered by its
// own writes. It is zero without a Pace.
type Loop struct {
	// Runs is the number of these runs, and Since is the start of the first.
	Runs  int
	Since time.Time

	// Rest is Pace.Rest if there were more than Pace.Burst runs, so the item is
	// slowed down. Otherwise it is 0.
	Rest time.Duration
}

// Entry is the state of one item in the queue.
type Entry[T comparable] struct {
	Item T

	// Class is that of the pending delivery, which is the item's next run. If
	// there is none, it is that of the current run.
	Class Class

	// Lane is the group with which the item shares the workers' time: the
	// result of Options.Lane, or the last AddOptions.Lane.
	Lane string

	// Queued is when the item was queued. It is zero if the item is not queued,
	// or the queue keeps no times.
	Queued time.Time

	// WorkAhead is the worker time that the items before a queued one are
	// expected to take, by the durations of recent runs. Divide it by the number
	// of workers to get the wait. It is 0 until a run has ended.
	WorkAhead time.Duration

	// Due is when a delayed item will be queued. It is zero if the item is not
	// delayed.
	Due time.Time

	// Limited is set if Due has passed, and the retry waits for Options.RetryLimit.
	Limited bool

	// Waiting is set if the item is counted in Stats.Waiting.
	Waiting bool

	// Started is when the item was handed out. It is zero if the item is not being
	// processed, or the queue keeps no times.
	Started time.Time

	// Again is set if the item is being processed, and is due after Done.
	Again bool

	// Failures counts the failures since the last Forget. Those within one pause
	// count once.
	Failures int

	// Failed is the last failed run of an item that a Pool retries or has
	// parked, and nil for other items. It is shared with the queue, so do not
	// modify it.
	Failed *Attempt[T]

	// Loop is the hot loop that the item is in, if any.
	Loop Loop

	sequence uint64 // details.sequence, which orders equal values of Due
}

// Snapshot is the content of a queue at one moment.
type Snapshot[T comparable] struct {
	Time         time.Time
	ShuttingDown bool
	Stats        Stats

	// Queued items, in the order in which they are expected to run if nothing is
	// added.
	Queued []Entry[T]

	// Delayed items, the earliest first. Items that are being processed are only in
	// Processing.
	Delayed []Entry[T]

	// Processing items, the oldest first. Due is set for items that are also
	// delayed.
	Processing []Entry[T]
}

// Stats returns the counts. Its cost does not depend on the number of items.
func (q *Queue[T]) Stats() Stats {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.advance()
	return q.statsLocked()
}

// statsLocked completes Queue.stats with the numbers of items. The caller holds
// mu.
func (q *Queue[T]) statsLocked() Stats {
	s := q.stats
	s.Queued = q.queued.len()
	s.QueuedRoutine = q.queued.routine.len
	s.Delayed = q.delayed.Len() + q.limited.len()
	s.Processing = q.processing.len
	if oldest := q.queued.byAge.first; oldest != nil && q.timed {
		s.OldestQueued = q.toTime(oldest.due)
	}
	return s
}

// Snapshot copies the content of the queue, and blocks the queue meanwhile.
// Use Stats if the numbers are enough.
func (q *Queue[T]) Snapshot() Snapshot[T] {
	s, order := q.unsortedSnapshot()

	// Sort outside the lock, so that the workers do not have to wait for it.
	q.sortByDue(s.Delayed)
	s.Queued = order.sort(s.Queued)
	return s
}

// sortByDue sorts delayed entries, the earliest first. They are large, so it sorts their
// indexes, and then moves each entry only once.
func (q *Queue[T]) sortByDue(entries []Entry[T]) {
	type source struct {
		due      instant
		sequence uint64
		index    int
	}
	sources := make([]source, len(entries))
	for i := range entries {
		sources[i] = source{entries[i].Due.Sub(q.start), entries[i].sequence, i}
	}
	slices.SortFunc(sources, func(a, b source) int {
		if a.due != b.due {
			return cmp.Compare(a.due, b.due)
		}
		return cmp.Compare(a.sequence, b.sequence)
	})

	// Follow each cycle of the permutation. A finished place becomes its own source.
	for first := range entries {
		if sources[first].index == first {
			continue
		}
		displaced := entries[first]
		to := first
		for from := sources[to].index; from != first; from = sources[to].index {
			entries[to] = entries[from]
			sources[to].index = to
			to = from
		}
		entries[to] = displaced
		sources[to].index = to
	}
}

// unsortedSnapshot is the part of Snapshot that needs the lock. It also returns
// the forecast by which the queued items can be sorted.
func (q *Queue[T]) unsortedSnapshot() (Snapshot[T], *forecast[T]) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.advance()
	s := Snapshot[T]{Time: q.start.Add(q.now()), ShuttingDown: q.closed, Stats: q.statsLocked()}
	s.Queued = slices.Grow(s.Queued, s.Stats.Queued)
	s.Delayed = slices.Grow(s.Delayed, s.Stats.Delayed)

	order := q.queued.forecast(func(e *entry[T]) {
		s.Queued = append(s.Queued, q.snapshotEntry(e))
	})
	for _, e := range q.delayed.entryHeap {
		// An item that is also being processed is listed only under Processing.
		if !e.processing {
			s.Delayed = append(s.Delayed, q.snapshotEntry(e))
		}
	}
	for e := range q.limited.byAge.all {
		s.Delayed = append(s.Delayed, q.snapshotEntry(e))
	}
	for e := range q.processing.all {
		s.Processing = append(s.Processing, q.snapshotEntry(e))
	}
	return s, order
}

// snapshotEntry returns the exported form of an entry, without WorkAhead.
func (q *Queue[T]) snapshotEntry(e *entry[T]) Entry[T] {
	s := Entry[T]{
		Item:    e.item,
		Class:   e.next.class,
		Again:   e.next.state == afterDone,
		Limited: e.next.state == limited,
		Waiting: e.isWaiting,
	}
	if e.next.state == delayed || s.Limited {
		s.Due = q.toTime(e.due)
		s.sequence = e.sequence
	}

	if f := e.failure; f != nil {
		s.Failures = f.count
		if f.hasAttempt() {
			s.Failed = &f.last
		}
	}

	// The remaining fields are known only if the queue keeps times.
	h := e.history
	if h == nil {
		return s
	}
	s.Lane = h.laneName
	s.Loop = q.loopOf(e)
	if e.next.state == queued {
		s.Queued = q.toTime(e.due)
	}
	if e.processing {
		s.Started = q.toTime(h.run.started)
	}
	if e.next.state == none {
		s.Class = h.class
	}
	return s
}

// loopOf returns the Loop that the current or the next run of an entry belongs
// to, or the zero Loop. The entry must have a history.
func (q *Queue[T]) loopOf(e *entry[T]) Loop {
	r := e.history.run
	pace := q.options.Pace
	continues := e.processing || e.nextContinuesLoop() // either implies a run
	if !continues || r.loopRuns == 0 {
		return Loop{}
	}

	loop := Loop{Runs: r.loopRuns, Since: q.toTime(r.loopSince)}
	if loop.Runs > pace.Burst {
		loop.Rest = pace.Rest
	}
	return loop
}

// toTime converts an instant to a time, and 0 to the zero time.
func (q *Queue[T]) toTime(t instant) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return q.start.Add(t)
}
