package controller

import (
	"time"

	"github.com/gocampus/hark/internal/controller/report"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// This file is the way into the work queue. A key is accepted only during a
// term, that is, while this process holds the Lease of the key's shard (its
// subset of the keys), or runs without leader election. Other keys can safely
// be dropped, because each term begins by queueing every key.

// ErrNotWorking is returned by Enqueue for a key whose shard this process does
// not lead or is about to give up.
var ErrNotWorking = telemetry.ErrNotWorking

// Enqueue requests a reconcile of a key, now or after a delay. The cause tells
// observers why; the zero cause tells them nothing. Enqueue returns
// ErrNotWorking if the key has no term, or its term is closing.
func (s *scheduler) Enqueue(k Key, cause telemetry.Cause, o workqueue.AddOptions) error {
	// Options.Lane chooses the group with which the key shares its turns in the
	// queue. It is the user's code, so it is called before the lock is taken.
	if o.Lane == "" && s.options.Lane != nil {
		o.Lane = s.options.Lane(k)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enqueueLocked(k, cause, o)
}

// enqueueLocked is Enqueue for a caller that holds mu and has chosen the lane.
func (s *scheduler) enqueueLocked(k Key, cause telemetry.Cause, o workqueue.AddOptions) error {
	t := s.termOf(k)
	if t == nil {
		return ErrNotWorking
	}

	s.reporter.Queued(k, cause, o.Author)

	// A reconcile that changed another object than its own has made progress, so
	// the queue lets that change end a backoff. cause.Kind is nil if the cause
	// refers to no object.
	isOwnChange := o.Author != workqueue.Other && cause.Kind != nil
	if isOwnChange && k != report.ChangedKey(cause) {
		o.Author = workqueue.SelfOnChild
	}

	// The queue never runs a parked key for a change that is certainly its own.
	if o.Author != workqueue.Self {
		s.keys.Wake(k)
	}

	// Until the term opens, a key that is due is kept by the term instead
	// of the queue. If both had the key, it might run twice when the term opens.
	if t.state == catchingUp && isDueNow(o) {
		t.deferKey(k, o)
	} else {
		s.queue.AddWith(k, o)
	}

	// The key was kept, because Term.Finish may still run it. The caller cannot
	// count on that, so it gets an error all the same.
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

// enqueueOrDrop is Enqueue for a caller that need not know whether the key was
// accepted, because the next term queues every key anyway.
func (s *scheduler) enqueueOrDrop(k Key, cause telemetry.Cause, o workqueue.AddOptions) {
	_ = s.Enqueue(k, cause, o)
}

// EnqueueChange requests a reconcile because an object has changed. It also
// passes the change to DetectFight, so the caller must hold no lock. batch is
// the result of BatchOf, or "".
func (s *scheduler) EnqueueChange(k Key, cause telemetry.Cause, author workqueue.Author, batch string) {
	s.enqueueOrDrop(k, cause, workqueue.AddOptions{Author: author, Batch: batch})
	s.reporter.DetectFight(k, cause, author)
}

// maxUnbatchedKeys is how many keys an event may have before they form a batch.
const maxUnbatchedKeys = 8

// BatchOf returns the workqueue.AddOptions.Batch for an event with the given
// number of keys, or "" if they need no batch.
//
// One event can concern many keys, as when thousands of objects read one
// ConfigMap. As a batch, these keys take turns with the other work in the
// queue, so that a change of a single object does not wait behind them all. The
// events of one kind in one namespace share a batch.
func BatchOf(cause telemetry.Cause, keys int) string {
	if keys <= maxUnbatchedKeys || cause.Kind == nil {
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
