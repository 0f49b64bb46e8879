package workqueue

import (
	"time"

	"golang.org/x/time/rate"
)

// Options configure a Queue. With the zero value the queue is first in, first
// out, and its pauses are exact. A controller should set Jitter, and Fair or
// Lane.
type Options[T comparable] struct {
	// Backoff of AddRateLimited; the zero value is 10 ms, doubled up to 1000 s.
	Backoff Backoff

	// Fair lets changes go before a backlog, and gives each lane an equal share
	// of the workers' time: see "Order" in the package's documentation. Without
	// it the order ignores classes and lanes.
	Fair bool

	// Lane assigns an item to a group, such as its namespace or its tenant. All
	// groups ("lanes") get an equal share of the workers' time. Lane must return
	// the same result for the same item. It is called without a lock. Nil means
	// one lane. A Lane turns Fair on.
	Lane func(item T) string

	// Jitter makes each pause of the Backoff longer by a random time of up to
	// 10 %, and of 1 minute at most. An explicit delay, as of AddAfter, gets no
	// jitter.
	Jitter bool

	// Debounce delays a change until its item has had no further change for
	// this time, but at most maxDebounces times as long. It applies only to the
	// class Change, and not to retries or requests with a delay. 0 or less
	// means no delay.
	Debounce time.Duration

	// RetryLimit limits the retries of all items together. A retry takes a token
	// when its pause has passed. The classes and lanes take turns for the
	// tokens. An item that is added because it has changed needs no token, even
	// if it has failed before. Queues may share a limiter. Nil means no limit.
	RetryLimit *rate.Limiter

	// Pace slows down an item whose runs keep triggering its next run. It works
	// only if such changes are added with an AddOptions.Author. The zero value
	// turns it off.
	Pace Pace

	// timed makes the queue record when items are queued and handed out.
	// Reading the clock takes as long as the rest of Add and Get, so normalize
	// sets it only for the options that need it.
	timed bool
}

// normalize returns o with the settings that its options imply. It panics for a
// limiter that would never allow a retry.
func (o Options[T]) normalize() Options[T] {
	if limit := o.RetryLimit; limit != nil {
		if limit.Burst() < 1 && limit.Limit() != rate.Inf {
			panic("workqueue: Options.RetryLimit allows no retry: give it a burst of 1 or more")
		}
		o.timed = true
	}

	if o.Lane != nil {
		o.Fair = true
	}

	if o.Pace.Burst <= 0 || o.Pace.Rest <= 0 {
		o.Pace = Pace{}
	}
	delaysChanges := o.Pace.Burst > 0 || o.Debounce > 0
	if o.Fair || delaysChanges {
		o.timed = true
	}

	// Bound the delays, so that the times computed from them cannot overflow.
	o.Debounce = min(o.Debounce, forever/maxDebounces)
	o.Pace.Rest = min(o.Pace.Rest, forever)
	return o
}

// Pace slows down a hot loop, in which each run of an item makes a change that
// triggers its next run.
//
// The queue counts the runs in a row that only the item's own changes have
// triggered, during the previous run or less than Rest after it. After Burst
// such runs, each further one waits until Rest has passed since the previous
// run.
//
// A run that is requested in any other way is never delayed, and resets the
// count. So does a requeue with a delay that is shorter than Rest, because the
// item has then asked for that speed. A Pace has no effect unless both fields
// are positive.
type Pace struct {
	Burst int
	Rest  time.Duration
}

// DefaultPace returns a Burst of 1,000 and a Rest of 1 s. So even a reconciler
// that takes 500 steps in a row, with two writes each, is not slowed down.
func DefaultPace() Pace { return Pace{Burst: 1000, Rest: time.Second} }

// Class is the priority of an item, which follows from why it needs work. If an
// item is added twice, the higher class wins.
type Class int8

const (
	// Routine is work that no change has caused: the first list, a resync, or
	// polling.
	Routine Class = iota - 1

	// Change is the default. Changes go before routine work.
	Change

	// Urgent goes before all other work, and Debounce does not delay it. It is
	// meant for a person who asks for a run: a program that keeps adding urgent
	// items starves the others.
	Urgent
)

// String returns routine, change or urgent.
func (c Class) String() string {
	switch {
	case c <= Routine:
		return "routine"
	case c >= Urgent:
		return "urgent"
	}
	return "change"
}

// MarshalText implements encoding.TextMarshaler. It never fails.
func (c Class) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// AddOptions are the options of AddWith. With the zero value AddWith is the same
// as Add.
type AddOptions struct {
	// Class is the priority. A request with a delay, such as a retry, keeps the
	// class Change only if it is due within 10 s (followUpWindow) of the run
	// for the item's last change. A later one counts as polling, and gets the
	// class Routine.
	Class Class

	// Priority, unless it is nil, leaves the order to the caller. The request keeps
	// its Class however long it is delayed. Within a lane the highest priority is
	// first, and equal ones go by when they were given, or when their delay has run
	// out. Priority is ignored without Options.Fair.
	Priority *int

	// Lane overrides Options.Lane for this item, unless it is "". It applies
	// from the next time that the item is queued, and is ignored without
	// Options.Fair.
	Lane string

	// After is the delay; 0 or less means now.
	After time.Duration

	// Spread adds a delay of up to this time, which is always the same for one
	// item. Use it for a resync, so that each item keeps the interval but not
	// all are due at once.
	Spread time.Duration

	// RateLimited counts a failure and delays the item by the backoff, as
	// AddRateLimited does. If After is positive and shorter, After is the delay.
	RateLimited bool

	// Replace lets the delay of this request postpone an item that is already
	// delayed or queued. Without it the earlier time wins.
	Replace bool

	// Author says who has made the change. Unless it is Other, the request has
	// the class Change and asks for no delay, and all other options but Lane
	// and Batch are ignored.
	Author Author

	// Batch names a lane for this delivery alone. One event may concern very
	// many items, for example all that have read one ConfigMap. If these items
	// are added with the same Batch, they wait in that lane, and do not hold up
	// other changes in their own lanes. If one of them is then added for a
	// change without a Batch, it moves back to its own lane. Batch is ignored
	// without Options.Fair.
	Batch string
}

// Author says whether the change for which an item is added was made by the
// item's own run, as when a reconcile writes the status of its object.
//
// After a success every change runs the item again, and the author matters only
// to the Pace. After a failure it decides whether the change ends the backoff.
type Author int8

const (
	// Other is the default, and stands for any writer but the item's own run.
	// Such a change ends a backoff. It also wakes a parked item, which is one
	// that a Pool no longer retries.
	Other Author = iota

	// PerhapsSelf is for a change that may be the item's own, but may also be
	// another writer's, so that a run must see it. The first such change runs a
	// failed item at once. If that run fails and leads to another such change,
	// the item waits for its backoff. A parked item has no retry to wait for,
	// so it runs after a pause that grows from one minute: see parkedPauses.
	PerhapsSelf

	// Self is for a change that is certain to be the item's own. It ends no
	// backoff, and wakes no parked item.
	Self

	// SelfOnChild is for the item's own change of another object, such as a
	// child. That is progress, so the change ends a backoff as Other does.
	// Unlike Other, it counts for the Pace. A parked item treats it like
	// PerhapsSelf.
	SelfOnChild
)
