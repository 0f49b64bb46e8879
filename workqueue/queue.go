package workqueue

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	core "github.com/gocampus/hark/internal/workqueue"
)

// Options configure a Queue. With the zero value the queue is first in, first
// out, and its pauses are exact. A controller should set Jitter, and Fair or
// Lane.
type Options[T comparable] struct {
	// Backoff sets the pauses of AddRateLimited.
	Backoff Backoff

	// Jitter makes each pause of the Backoff longer by a random time of up to
	// 10 %, and of 1 minute at most. The delay of AddAfter gets no jitter.
	Jitter bool

	// RetryLimit limits the retries of all items together. A retry takes a token
	// when its pause has passed. An item that is added with Add needs no token,
	// even if it has failed before. Nil means no limit.
	//
	// Queues of this package may share a limiter. Do not share it with a queue of
	// client-go, which reserves tokens far ahead, so that the retries here would
	// wait behind all of its own.
	RetryLimit *rate.Limiter

	// Fair makes the order depend on each item's Class, so that changes go
	// before a backlog of routine work. Without it, the order ignores classes.
	Fair bool

	// Lane assigns an item to a group, such as its namespace or its tenant. All
	// groups ("lanes") get an equal share of the workers' time, which is measured
	// from Get to Done. Lane must always return the same result for the same
	// item, and be safe for concurrent use. Setting it turns Fair on. Nil means a
	// single lane.
	Lane func(item T) string

	// Debounce delays an item until it has not been added again for this time.
	// An item that keeps being added is queued after ten times that time at the
	// latest. Debounce applies only to the class Change, and not to retries or
	// to the delay of AddAfter. 0 or less means no delay.
	Debounce time.Duration
}

// Backoff is the pause after failures in a row: Base after the first one,
// doubled with each further one, up to Max.
type Backoff struct {
	// Base is the first pause; 0 or less means 10 ms.
	Base time.Duration
	// Max is the longest pause; 0 or less means 1000 s.
	Max time.Duration
}

// Queue is a work queue for items of type T. Create one with New. It is safe for
// concurrent use, and its memory is bounded by the number of different items.
type Queue[T comparable] struct{ core *core.Queue[T] }

// New returns an empty queue. It panics if o.RetryLimit has a finite rate and a
// burst of 0, because that would never allow a retry.
func New[T comparable](o Options[T]) *Queue[T] {
	return &Queue[T]{core: core.New(core.Options[T]{
		Backoff:    core.Backoff(o.Backoff),
		Jitter:     o.Jitter,
		RetryLimit: o.RetryLimit,
		Fair:       o.Fair,
		Lane:       o.Lane,
		Debounce:   o.Debounce,
	})}
}

// Add queues an item, after Options.Debounce if that is set. If a worker has
// the item, it is queued after Done. After ShutDown, Add and its variants do
// nothing.
func (q *Queue[T]) Add(item T) { q.core.Add(item) }

// AddAfter queues an item after a delay. If the item is added again meanwhile,
// the earlier time wins.
func (q *Queue[T]) AddAfter(item T, delay time.Duration) { q.core.AddAfter(item, delay) }

// AddRateLimited counts a failure of an item, and queues it after the pause of
// Options.Backoff. Further calls during that pause are not counted, and queue the
// item at the end of the same pause.
func (q *Queue[T]) AddRateLimited(item T) { q.core.AddRateLimited(item) }

// Class is the priority of an item in a queue with Options.Fair. If an item is
// added twice, the higher class wins.
type Class int8

// The classes, from the lowest priority to the highest.
const (
	// Routine is work that no change has caused: the first list, a resync, or
	// polling. Even while changes keep coming, it gets a quarter of the workers'
	// time in the long run.
	Routine Class = iota - 1

	// Change is the class of Add.
	Change

	// Urgent goes before all other work. It is meant for a person who asks for a
	// run: a program that keeps adding urgent items starves the others.
	Urgent
)

// AddOptions are the options of AddWith. With the zero value, AddWith is the same
// as Add.
type AddOptions struct {
	// Class is the priority.
	//
	// An item that polls must not stay ahead of routine work for ever. So an
	// item that is added with a delay keeps the class Change only if it is due
	// within 10 s of the run for its last change. Otherwise it gets the class
	// Routine. The queue forgets that last change at Done, unless the item is
	// to run again or has failed, so add the item before you call Done.
	Class Class

	// After is the delay; 0 or less means none.
	After time.Duration

	// Replace lets After postpone an item that is already waiting. Without it,
	// the earlier time wins.
	Replace bool
}

// AddWith is like Add, with a priority and a delay.
func (q *Queue[T]) AddWith(item T, o AddOptions) {
	q.core.AddWith(item, core.AddOptions{
		Class:   core.Class(o.Class), // both packages number the classes alike
		After:   o.After,
		Replace: o.Replace,
	})
}

// Get blocks until it can hand out an item. shutdown is true once the queue is
// shut down and empty. The caller must call Done when it has processed the item.
func (q *Queue[T]) Get() (item T, shutdown bool) { return q.core.Get() }

// ErrShutDown is returned by GetContext once the queue is shut down and empty.
var ErrShutDown = core.ErrShutDown

// GetContext is like Get, but also returns when ctx ends. The error is the cause
// of ctx, or ErrShutDown.
func (q *Queue[T]) GetContext(ctx context.Context) (T, error) { return q.core.GetContext(ctx) }

// Done marks an item as processed. Call it once for each item that Get returns.
func (q *Queue[T]) Done(item T) { q.core.Done(item) }

// Forget resets the backoff of an item, after a success or when you give up on
// it. It does not take the item out of the queue, and Done must still be called.
//
// Failures take a bounded amount of memory even if Forget is never called. The
// queue remembers them for at most 4096 items that are neither queued, delayed,
// being processed nor parked by a Pool, and forgets the oldest first.
func (q *Queue[T]) Forget(item T) { q.core.Forget(item) }

// NumRequeues returns the number of failures of an item since the last Forget.
// Failures within one pause count once. It is 0 for an item that a Pool has
// parked, which means that the Pool no longer retries it.
func (q *Queue[T]) NumRequeues(item T) int { return q.core.NumRequeues(item) }

// Len returns the number of items that Get would hand out now.
func (q *Queue[T]) Len() int { return q.core.Len() }

// ShutDown refuses new items, and drops those that were added with a delay and
// are not due yet, or still wait for Options.RetryLimit. Get hands out
// the remaining ones, and then reports the shutdown.
func (q *Queue[T]) ShutDown() { q.core.ShutDown() }

// ShutDownWithDrain shuts the queue down, and blocks until no item is queued or
// being processed, or until ShutDown is called.
func (q *Queue[T]) ShutDownWithDrain() { q.core.ShutDownWithDrain() }

// Drain is like ShutDownWithDrain, but also returns when ctx ends. It then returns
// the items that are not done, and the cause of ctx. If ShutDown ends the wait,
// the error is ErrShutDown.
func (q *Queue[T]) Drain(ctx context.Context) (left []T, err error) { return q.core.Drain(ctx) }

// ShuttingDown reports whether ShutDown, ShutDownWithDrain or Drain was called.
func (q *Queue[T]) ShuttingDown() bool { return q.core.ShuttingDown() }
