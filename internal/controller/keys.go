package controller

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// With these methods, the controller's clients and its layers (wrappers around
// Reconcile, such as package finalizer) inspect and change the state of a key. The
// package comment lists the states.

// Enqueue requests a reconcile of a key, now or after a delay. The cause tells
// observers why; the zero cause tells them nothing. Enqueue returns
// ErrNotWorking if the key has no term, or its term is closing.
func (c *Controller) Enqueue(k Key, cause telemetry.Cause, o workqueue.AddOptions) error {
	return c.scheduler.enqueue(k, cause, o)
}

// Requeue requests a reconcile after a delay, without a cause for the observers. It
// does nothing if this process does not lead the key, or is about to stop leading,
// because the next leader begins by queueing every key.
func (c *Controller) Requeue(k Key, after time.Duration) {
	c.scheduler.enqueueOrDrop(k, telemetry.Cause{}, workqueue.AddOptions{After: after})
}

// EnqueueChange requests a reconcile because an object has changed. It also
// passes the change to DetectFight, so the caller must hold no lock. batch is
// the result of BatchOf, or "".
func (c *Controller) EnqueueChange(k Key, cause telemetry.Cause, author workqueue.Author, batch string) {
	c.scheduler.enqueueChange(k, cause, author, batch)
}

// RequeueAll requests a round that queues all keys. The round begins at once,
// or after the pause that follows the previous round. RequeueAll does not wait
// for it.
func (c *Controller) RequeueAll() { c.mapper.requeueAll() }

// Forget makes a key idle: it cancels a requested reconcile or retry, and drops
// the key's failures and what it waits for. A running reconcile goes on.
func (c *Controller) Forget(k Key) { c.scheduler.forget(k) }

// ForgetIfOutside calls Forget unless the controller covers the key. A primary
// source without a Map has no event handler here, so its owner must call
// ForgetIfOutside for each object that leaves the scope.
func (c *Controller) ForgetIfOutside(k Key) { c.scheduler.forgetIfOutside(k) }

// ResetTries makes a running reconcile the first try of its key, and resets the
// key's backoff. A layer calls it when the key moves on to different work, such
// as the finalizer's cleanup after a deletion.
func (c *Controller) ResetTries(r *Reconcile) {
	c.pool.Queue().Forget(r.Key)
	r.Tries = 1
}

// IsParked reports whether a key is parked: it has failed for good, and is not
// retried until something changes.
func (c *Controller) IsParked(k Key) bool { return c.pool.IsParked(k) }

// IsRunning reports whether a key is being reconciled.
func (c *Controller) IsRunning(k Key) bool { return c.scheduler.isRunning(k) }

// WorksOn reports whether this process is responsible for a key: its term has
// opened, and has not ended.
func (c *Controller) WorksOn(k Key) bool {
	return c.scheduler.statusOf(c.scheduler.shardOf(k)).hasOpened
}

// Covers reports whether a primary source watches the kind, the namespace and
// the name of a key. It does not test selectors that depend on an object's
// content. Other keys must not be queued, because their objects would seem to
// be absent even if they exist.
func (c *Controller) Covers(k Key) bool { return c.sources.covers(k) }

// HasNamespace reports whether the stores have the namespace of a key now.
func (c *Controller) HasNamespace(k Key) bool { return c.sources.hasNamespace(k) }

// Object returns the newest object of a key, or nil.
func (c *Controller) Object(k Key) *wire.Object { return c.sources.object(k) }

// ObjectKeys returns the keys of all objects of the primary sources, sorted.
func (c *Controller) ObjectKeys() []Key { return c.sources.objectKeys() }

// DetectFight counts a change that concerns a key, and calls Options.OnFight if
// the change makes a fight certain. author says whether the key has made the
// change itself. The caller must hold no lock.
func (c *Controller) DetectFight(k Key, cause telemetry.Cause, author workqueue.Author) {
	c.reporter.DetectFight(k, cause, author)
}

// ReportChange calls the observers' Changed hooks if the cause is a change.
func (c *Controller) ReportChange(cause telemetry.Cause) { c.reporter.Changed(cause) }

// ReportFiltered calls the observers' Filtered hooks.
func (c *Controller) ReportFiltered(cause telemetry.Cause) { c.reporter.Filtered(cause) }
