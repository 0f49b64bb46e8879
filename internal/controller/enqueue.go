package controller

import (
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// This file is the way into the work queue. A key is accepted only during a
// term, that is, while this process leads its shard. Other keys can safely be
// dropped, because each term begins by queueing every key.

// ErrNotWorking is returned by Enqueue for a key whose shard this process does
// not lead, or is about to give up.
var ErrNotWorking = telemetry.ErrNotWorking

// Enqueue makes a key dirty, now or after a delay. The cause tells observers
// why. Enqueue returns ErrNotWorking if the key has no term, or its term is
// closing.
func (c *Controller) Enqueue(k Key, cause telemetry.Cause, o workqueue.AddOptions) error {
	// Options.Lane must be called without the lock.
	if o.Lane == "" && c.options.Lane != nil {
		o.Lane = c.options.Lane(k)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.enqueueLocked(k, cause, o)
}

// enqueueLocked is Enqueue for a caller that holds mu and has chosen the lane.
func (c *Controller) enqueueLocked(k Key, cause telemetry.Cause, o workqueue.AddOptions) error {
	t := c.termOf(k)
	if t == nil {
		return ErrNotWorking
	}

	c.observers.noteCause(k, cause)
	if o.Author != workqueue.Other {
		c.loops.noteCause(k, cause)

		// A reconcile that changed another object than its own has made
		// progress, so the queue lets that change end a backoff.
		if cause.Kind != nil && k != changedKey(cause) {
			o.Author = workqueue.SelfOnChild
		}
	}

	// While the term is not open, it alone keeps the keys that are due. If the
	// queue had them too, they might run twice when the term opens.
	mayOpenLater := t.state == catchingUp || t.state == suspended
	if mayOpenLater && isDueNow(o) {
		t.deferKey(k, o)
		return nil
	}

	// A closing term may still run the key through Term.Finish, so it is added.
	// But the caller cannot count on that, and gets an error.
	c.queue.AddWith(k, o)
	if t.state == closing {
		return ErrNotWorking
	}
	return nil
}

// isDueNow reports whether o sets nothing but a class, a lane and a batch, none
// of which can delay a key.
func isDueNow(o workqueue.AddOptions) bool {
	return o == workqueue.AddOptions{Class: o.Class, Lane: o.Lane, Batch: o.Batch}
}

// enqueue is like Enqueue. A key without a term is left to the next term.
func (c *Controller) enqueue(k Key, cause telemetry.Cause, o workqueue.AddOptions) {
	_ = c.Enqueue(k, cause, o)
}

// EnqueueChange makes a key dirty because an object changed, and checks whether
// the key is fighting another writer. batch is the result of BatchOf, or "".
func (c *Controller) EnqueueChange(
	k Key, cause telemetry.Cause, author workqueue.Author, batch string,
) {
	c.enqueue(k, cause, workqueue.AddOptions{Author: author, Batch: batch})
	c.DetectFight(k, cause, author)
}

// maxDirectKeys is how many keys an event may have before they form a batch.
const maxDirectKeys = 8

// BatchOf returns the workqueue.AddOptions.Batch for an event with the given
// number of keys. If there are many, they share one lane, so that a change of a
// single object does not wait behind them. Each namespace has its own batches.
func BatchOf(cause telemetry.Cause, keys int) string {
	if keys <= maxDirectKeys || cause.Kind == nil {
		return ""
	}
	return cause.Kind.String() + "/" + cause.Key.Namespace
}

// routine holds the options for work that no change has caused.
var routine = workqueue.AddOptions{Class: workqueue.Routine}

// maxResyncSpread limits the time over which a resync is spread, because the
// queue has to hold its keys meanwhile.
const maxResyncSpread = 10 * time.Minute

// ResyncOptions returns the options for the keys of a resync. The keys are
// spread out in time, but each one is still reconciled once per interval.
func ResyncOptions(interval time.Duration) workqueue.AddOptions {
	return workqueue.AddOptions{Class: workqueue.Routine, Spread: min(interval/2, maxResyncSpread)}
}
