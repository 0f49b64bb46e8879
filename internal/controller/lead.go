package controller

import (
	"context"

	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/support/chans"
)

// Each shard has a goroutine, which takes one term after the other through its
// states. The Elector passes it a Lease for each.

// TermListener is implemented by a layer (a wrapper around Reconcile) that
// keeps state for the keys of a term. The terms of different shards call it
// concurrently.
type TermListener interface {
	// TermBegins is called when the caches are current, before the first reconcile.
	TermBegins(context.Context, *Term)
	// TermEnded is called at the end of each term, even if TermBegins was not.
	// The reconciles of the term have ended by then, except for stuck ones.
	TermEnded(*Term)
}

// lead passes a Lease from the Elector to runShard, and blocks until the term
// is done with it, because the Elector may release the Lease as soon as lead
// returns.
func (c *Controller) lead(ctx context.Context, lease *membership.Term) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(election.ErrHandedOver)

	g := &grant{lease: lease, ctx: ctx, giveUp: giveUp, done: make(chan struct{})}
	select {
	case c.grants[lease.Shard] <- g:
		<-g.done
	case <-c.stopping:
	}
}

// runShard runs the terms of a shard, one after the other, until the controller
// stops.
func (c *Controller) runShard(ctx context.Context, shard int) {
	if c.options.Replicas == nil {
		c.runTerm(ctx, shard, &grant{ctx: ctx, done: make(chan struct{})})
		return
	}

	for {
		select {
		case g := <-c.grants[shard]:
			c.runTerm(ctx, shard, g)
		case <-c.stopping:
			return
		}
	}
}

// runTerm takes one term through its states.
func (c *Controller) runTerm(ctx context.Context, shard int, g *grant) {
	t := c.scheduler.newTerm(shard, g)

	// g.done is closed last, because that lets the Elector release the Lease.
	defer close(g.done)
	defer c.endTerm(t)

	if !c.beginTerm(ctx, t) {
		return
	}
	t.open()
	if g.lease == nil {
		// Without leader election this is the only term. It has now queued every
		// key, which is what Synced promises.
		close(c.synced)
	}

	if isClean := c.awaitEndOfGrant(g); isClean {
		c.closeTerm(t)
		return
	}

	// The loss of the Lease has cancelled the running reconciles. While they end,
	// this process is no longer responsible for any key of the shard.
	c.scheduler.setTerm(shard, nil)
	t.reconciles.Wait()
	t.reportStuckReconciles()
}

// beginTerm prepares the term for opening: it brings the caches up to date if there
// is a Lease, calls the listeners, and queues every key. It returns false if
// the grant ends or the controller stops first.
func (c *Controller) beginTerm(ctx context.Context, t *Term) bool {
	g := t.grant

	// The caches may still lack the last writes of the previous leader.
	if g.lease != nil {
		select {
		case <-c.catchUps.start(ctx):
		case <-g.ending():
			return false
		case <-g.ctx.Done():
			return false
		case <-c.stopping:
			return false
		}
	}

	for _, l := range c.listeners {
		l.TermBegins(g.ctx, t)
	}
	if !g.beginWork() {
		return false
	}

	c.mapper.enqueueObjects(t.Has, t.Reason())
	if g.lease == nil {
		c.mapper.enqueueMappedKeys(ctx, t.Has, t.Reason())
	} else {
		// After a failover, the term opens without waiting for the mappings.
		c.mapper.mapForNewTerm(t.shard)
	}
	return true
}

// awaitEndOfGrant waits for a stop, a hand-over or the loss of the Lease. It
// returns false for the loss.
func (c *Controller) awaitEndOfGrant(g *grant) (isClean bool) {
	select {
	case <-g.ending():
	case <-c.stopping:
	case <-g.ctx.Done():
	}
	return g.ctx.Err() == nil
}

// closeTerm lets no further reconcile start, except for those of Finish, and waits
// for the running ones.
//
// The next leader has to wait too, so the time is limited. At a shutdown,
// Controller.work cancels the reconciles after DrainTimeout. At a hand-over,
// Options.Timeout limits each reconcile. If that is not set, closeTerm itself
// cancels them after DrainTimeout.
func (c *Controller) closeTerm(t *Term) {
	g := t.grant
	t.setState(closing)

	ctx, cancel := context.WithTimeout(g.ctx, c.options.DrainTimeout)
	defer cancel()
	stopLimit := context.AfterFunc(ctx, func() {
		// g.giveUp is nil without a Lease. It is not called then, because a term
		// without a Lease closes only when the controller stops.
		if c.options.Timeout <= 0 && !chans.IsClosed(c.stopping) {
			g.giveUp(election.ErrHandedOver)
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
	for _, l := range c.listeners {
		l.TermEnded(t)
	}

	if !chans.IsClosed(c.stopping) {
		c.scheduler.forgetAll(t.Has)
	}
}

// CatchUp is the catch-up for a leader's work other than reconciles. Afterwards
// each cache is current, or refuses reads until it is.
func (c *Controller) CatchUp(ctx context.Context) { c.catchUps.runForOtherWork(ctx) }
