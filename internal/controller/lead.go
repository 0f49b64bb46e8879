package controller

import (
	"context"

	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/support/chans"
)

// This file takes a term through its states. The Elector calls runTerm for each
// Lease that this process gets, in a goroutine of its own.

// Listener is implemented by a layer (a wrapper around Reconcile) that keeps
// state for keys. The terms of different shards call it concurrently, whereas the
// calls for parts come one at a time.
type Listener interface {
	// TermBegins is called when the caches are current, before the first reconcile.
	TermBegins(context.Context, *Term)
	// TermEnded is called at the end of each term, even if TermBegins was not.
	// The reconciles of the term have ended by then, except for stuck ones.
	TermEnded(*Term)

	// PartOpened is called when the keys of a part can be reconciled, after a
	// time in which they could not.
	PartOpened(Part)
	// PartLeft is called at least once after a part has left the scope. The part
	// may enter it again during the call, so ask Controller.Covers before
	// dropping the state of a key.
	PartLeft(Part)
}

// runTerm runs the term of a Lease, or the only term if lease is nil. It blocks until
// the term is done with the Lease, because the Elector may release that as soon as it
// returns. ctx ends when the Lease is lost, and background when Run returns.
func (c *Controller) runTerm(ctx, background context.Context, lease membership.Term) {
	t := c.scheduler.newTerm(ctx, lease)
	defer t.giveUp(election.ErrHandedOver)
	defer c.endTerm(t)

	if !c.beginTerm(background, t) {
		return
	}
	t.open()
	if t.lease == nil {
		// Without leader election this is the only term. It has now queued every
		// key, which is what Synced promises.
		close(c.synced)
	}

	select {
	case <-t.ending():
	case <-c.stopping:
	case <-t.ctx.Done():
	}
	if isClean := t.ctx.Err() == nil; isClean {
		c.closeTerm(t)
		return
	}

	// The loss of the Lease has cancelled the running reconciles. While they end,
	// this process is no longer responsible for any key of the shard.
	c.scheduler.setTerm(t.shard, nil)
	t.reconciles.Wait()
	t.reportStuckReconciles()
}

// beginTerm prepares the term for opening: it brings the caches up to date if there
// is a Lease, calls the listeners, and queues every key. It returns false if
// the Lease ends or the controller stops first.
func (c *Controller) beginTerm(ctx context.Context, t *Term) bool {
	// The caches may still lack the last writes of the previous leader.
	if t.lease != nil {
		select {
		case <-c.catchUps.start(ctx):
		case <-t.ending():
			return false
		case <-t.ctx.Done():
			return false
		case <-c.stopping:
			return false
		}
	}

	for _, l := range c.scope.listeners {
		l.TermBegins(t.ctx, t)
	}

	// From now on, the loss of its last Lease ends this process. BeginWork refuses a
	// Lease that is lost, or is being handed over.
	if t.lease != nil && (t.ctx.Err() != nil || !t.lease.BeginWork()) {
		return false
	}

	c.mapper.enqueueObjects(t.Has, t.Reason())
	if t.lease == nil {
		c.mapper.enqueueMappedKeys(ctx, t.Has, t.Reason())
	} else {
		// After a failover, the term opens without waiting for the mappings.
		c.mapper.mapForNewTerm(t.shard)
	}
	return true
}

// closeTerm lets no further reconcile start, except for those of Finish, and waits
// for the running ones.
//
// The next leader has to wait too, so the time is limited. At a shutdown,
// Controller.work cancels the reconciles after DrainTimeout. At a hand-over,
// Options.Timeout limits each reconcile. If that is not set, closeTerm itself
// cancels them after DrainTimeout.
func (c *Controller) closeTerm(t *Term) {
	t.setState(closing)

	ctx, cancel := context.WithTimeout(t.ctx, c.options.DrainTimeout)
	defer cancel()
	stopLimit := context.AfterFunc(ctx, func() {
		if c.options.Timeout <= 0 && !chans.IsClosed(c.stopping) {
			t.giveUp(election.ErrHandedOver)
		}
	})
	defer stopLimit()

	// The hook gets a second turn, because new work may arrive while the term waits
	// for its reconciles.
	for range 2 {
		if c.options.OnTermCloses != nil {
			c.options.OnTermCloses(ctx, t)
		}
		t.reconciles.Wait()
	}
	t.reportStuckReconciles()
}

// endTerm makes this process a standby for the shard, calls the listeners, and
// makes the keys of the shard idle. If the controller is stopping, the keys
// keep their states, so that the last status can show them.
func (c *Controller) endTerm(t *Term) {
	c.scheduler.setTerm(t.shard, nil)
	for _, l := range c.scope.listeners {
		l.TermEnded(t)
	}

	if !chans.IsClosed(c.stopping) {
		c.scheduler.forgetAll(t.Has)
	}
}

// CatchUp is the catch-up for a leader's work other than reconciles. Afterwards each
// cache is current, unless it has not synced yet, or its fault has reached FaultLimit.
func (c *Controller) CatchUp(ctx context.Context) { c.catchUps.runForOtherWork(ctx) }
