package workqueue

import (
	"cmp"
	"slices"
	"time"
)

// Stats are the counts since New, and the numbers of items at this moment.
type Stats struct {
	// Added counts deliveries that were asked for. A request that is merged into a
	// pending delivery does not count.
	Added uint64
	// Delivered counts items that were handed out.
	Delivered uint64
	// Retries counts calls of AddRateLimited.
	Retries uint64
	// Misused counts calls of Done for items that were not being processed.
	Misused uint64

	// Queued, Delayed and Processing are numbers of items. An item may be delayed and
	// processing at the same time.
	Queued, Delayed, Processing int
	// Retrying is the number of delayed items that have failures.
	Retrying int
	// OldestQueued is when the item that has waited longest was queued. It is zero if no item
	// is queued, and without Options.Times.
	OldestQueued time.Time
}

// Entry is the state of one item in the queue.
type Entry[T comparable] struct {
	Item     T
	Priority int
	// Queued is when the item was queued. It is zero if the item is not queued.
	Queued time.Time
	// Due is when a delayed item will be queued. It is zero if the item is not delayed.
	Due time.Time
	// Started is when the item was handed out. It is zero if the item is not being
	// processed.
	Started time.Time
	// Again: the item is being processed, and will be queued after Done.
	Again bool
	// Failures since the last Forget, as AddRateLimited counts them.
	Failures int
	// LastError and FailedAt are of the last error that a Pool has retried since the last Forget.
	LastError string
	FailedAt  time.Time

	arrival uint64 // orders equal values of Due
}

// Snapshot is the content of a queue at one moment.
type Snapshot[T comparable] struct {
	Time         time.Time
	ShuttingDown bool
	Stats        Stats
	// Queued items by priority and lane. In each lane the next item is first.
	Queued []Entry[T]
	// Delayed items, the earliest first. Items that are being processed are only in
	// Processing.
	Delayed []Entry[T]
	// Processing items, the oldest first. Due is set for items that are also delayed.
	Processing []Entry[T]
}

// Stats returns the counts. Its cost does not depend on the number of items.
func (q *Queue[T]) Stats() Stats {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.promoteDue()
	return q.statsLocked()
}

func (q *Queue[T]) statsLocked() Stats {
	s := q.stats
	s.Queued = q.queued.len
	s.Delayed = len(q.delayed)
	s.Processing = len(q.processing)
	if oldest := q.queued.byAge.first; oldest != nil && q.options.Times {
		s.OldestQueued = q.toTime(oldest.value.at)
	}
	return s
}

// Snapshot copies the content of the queue, and blocks the queue meanwhile. Stats is cheap.
func (q *Queue[T]) Snapshot() Snapshot[T] {
	s := q.unsortedSnapshot()
	slices.SortFunc(s.Delayed, func(a, b Entry[T]) int { return cmp.Or(a.Due.Compare(b.Due), cmp.Compare(a.arrival, b.arrival)) })
	slices.SortFunc(s.Processing, func(a, b Entry[T]) int { return a.Started.Compare(b.Started) })
	return s
}

func (q *Queue[T]) unsortedSnapshot() Snapshot[T] {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.promoteDue()
	s := Snapshot[T]{Time: q.start.Add(q.now()), ShuttingDown: q.closed, Stats: q.statsLocked()}
	s.Queued = slices.Grow(s.Queued, s.Stats.Queued)
	s.Delayed = slices.Grow(s.Delayed, s.Stats.Delayed)
	s.Processing = slices.Grow(s.Processing, s.Stats.Processing)
	for e := range q.queued.all {
		s.Queued = append(s.Queued, q.snapshotEntry(e))
	}
	for _, e := range q.delayed {
		if !e.processing {
			s.Delayed = append(s.Delayed, q.snapshotEntry(e))
		}
	}
	for _, e := range q.processing {
		s.Processing = append(s.Processing, q.snapshotEntry(e))
	}
	return s
}

func (q *Queue[T]) snapshotEntry(e *entry[T]) Entry[T] {
	s := Entry[T]{Item: e.item, Priority: e.priority, Again: e.processing && e.pending == ready, Failures: e.failureCount()}
	switch {
	case e.pending == delayed:
		s.Due = q.toTime(e.at)
		s.arrival = e.arrival
	case e.line != nil:
		s.Queued = q.toTime(e.at)
	}
	if e.processing {
		s.Started = q.toTime(e.started)
	}
	if e.failure != nil {
		s.LastError = e.failure.text
		s.FailedAt = q.toTime(e.failure.at)
	}
	return s
}

// toTime returns the zero time for 0, which means that no time was kept.
func (q *Queue[T]) toTime(t instant) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return q.start.Add(t)
}
