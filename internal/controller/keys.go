package controller

import (
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// With these methods, the controller's clients and its layers (wrappers around
// Reconcile, such as package finalizer) inspect and change the state of a key. The
// scheduler and the sourceSet, which the Controller embeds, have further ones. The
// package comment lists the states.

// Requeue requests a reconcile after a delay, without a cause for the observers. It
// does nothing if this process does not lead the key, or is about to stop leading,
// because the next leader begins by queueing every key.
func (c *Controller) Requeue(k Key, after time.Duration) {
	c.scheduler.enqueueOrDrop(k, telemetry.Cause{}, workqueue.AddOptions{After: after})
}

// RequeueAll requests a round that queues all keys. The round begins at once,
// or after the pause that follows the previous round. RequeueAll does not wait
// for it.
func (c *Controller) RequeueAll() { c.mapper.requeueAll() }

// IsParked reports whether a key is parked: it has failed for good, and is not
// retried until something changes.
func (c *Controller) IsParked(k Key) bool { return c.pool.IsParked(k) }

// WorksOn reports whether this process is responsible for a key: its term has
// opened, and has not ended.
func (c *Controller) WorksOn(k Key) bool {
	return c.scheduler.statusOf(c.scheduler.shardOf(k)).hasOpened
}

// AcceptsWork is like WorksOn, but is false once the term is closing, when a key that
// is queued need not run any more.
func (c *Controller) AcceptsWork(k Key) bool {
	term := c.scheduler.statusOf(c.scheduler.shardOf(k))
	return term.hasOpened && !term.isClosing
}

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
