package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/informer"
)

// The watches of a standby may lag behind the server without any failure. A new
// leader that trusted them could undo its predecessor's work, or take living
// objects for deleted. So after acquiring a Lease, the controller brings its
// caches up to date before it reconciles anything. That is a catch-up, and
// Term.begin starts one for each term, the period in which this process holds
// the Lease of a shard.
//
// Informer.CatchUp does not wait for a watch that keeps failing. It marks the
// watch as stale and returns, whereas Informer.WaitCaughtUp goes on waiting. A
// catch-up uses both:
//
//	1. CatchUp for all sources
//	2. WaitCaughtUp for the primary sources, whose objects every key needs
//	3. the event handlers queue the keys of the changes that were missed
//	   (the term can open now)
//	4. WaitCaughtUp for all sources, only to notice requests that hang

// catchUpTimes records the timing of catch-ups, so that catchUpIsOverdue can
// tell a slow one from one that hangs. The catch-ups of all shards share one
// value, because readiness is reported for the controller as a whole.
// Controller.mu guards it.
type catchUpTimes struct {
	// starts holds the start of each running catch-up, the oldest first.
	starts []time.Time
	// lastDuration is how long the last finished catch-up kept its term waiting.
	lastDuration time.Duration
	// informersDone is when the latest catch-up of any shard got past step 2,
	// whether that step succeeded or failed. It is zero before the first one.
	informersDone time.Time
}

// startCatchUp runs a catch-up in the background, and returns a channel that is
// closed when the term may open.
//
// A catch-up fails only if ctx ends or an informer stops, which happens at a
// shutdown. The channel then stays open, so the caller must also wait for
// Controller.stopping.
func (c *Controller) startCatchUp(ctx context.Context) <-chan struct{} {
	start := time.Now()
	c.mu.Lock()
	c.catchUps.starts = append(c.catchUps.starts, start)
	c.mu.Unlock()

	ready := make(chan struct{})
	c.background.Go(func() {
		err := c.prepareCachesForTerm(ctx)

		// Step 4 lasts for as long as a source keeps failing. It is left out of the
		// duration, which would otherwise inflate the limit of catchUpIsOverdue.
		termWaited := time.Since(start)
		if err == nil {
			close(ready)

			// The catch-up counts as running until every source has caught up, even
			// if the Lease is lost meanwhile, so that a process whose requests hang
			// stays unready. The wait fails only at a shutdown.
			_ = waitCaughtUp(ctx, c.distinctSources())
		}
		c.endCatchUp(start, termWaited)
	})
	return ready
}

// prepareCachesForTerm does steps 1 to 3 of a catch-up: it brings the informers
// up to date, and waits until the keys of the changed primary objects are
// queued.
func (c *Controller) prepareCachesForTerm(ctx context.Context) error {
	refresh := (*informer.Informer).CatchUp
	if isSharded := len(c.grants) > 1; isSharded {
		// Further shards may follow in a moment, and can share the same requests.
		refresh = (*informer.Informer).CatchUpTogether
	}
	err := c.refreshSources(ctx, c.distinctSources(), refresh)

	c.mu.Lock()
	c.catchUps.informersDone = time.Now()
	c.mu.Unlock()
	if err != nil {
		return err
	}

	// Queue the keys of the missed changes, and of the namespaces that have
	// entered the caches, before the term opens. If they were queued later, they
	// would be reconciled a second time.
	c.flushScopeChanges(ctx)
	return flushHandlers(ctx, c.primarySources())
}

// endCatchUp records the end of the catch-up that began at start, and that kept
// its term waiting for termWaited.
func (c *Controller) endCatchUp(start time.Time, termWaited time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	at := slices.Index(c.catchUps.starts, start)
	c.catchUps.starts = slices.Delete(c.catchUps.starts, at, at+1)
	c.catchUps.lastDuration = termWaited
}

// refreshSources does steps 1 and 2 of a catch-up. It calls refresh, which is
// Informer.CatchUp or Informer.CatchUpTogether, for the informers of the given
// sources. It then waits for all primary sources, whether or not they are among
// the given ones. A secondary source that keeps failing is left stale, which
// delays only the reconciles that read it.
func (c *Controller) refreshSources(
	ctx context.Context, sources []*Source, refresh func(*informer.Informer, context.Context) error,
) error {
	err := forEachSource(sources, func(s *Source) error { return refresh(s.Informer, ctx) })
	if err != nil {
		return err
	}
	return waitCaughtUp(ctx, c.primarySources())
}

// waitCaughtUp calls Informer.WaitCaughtUp for each source. That waits for a
// watch of all namespaces even while it fails, but not for the watches of
// single namespaces.
func waitCaughtUp(ctx context.Context, sources []*Source) error {
	return forEachSource(sources, func(s *Source) error { return s.Informer.WaitCaughtUp(ctx) })
}

// catchUpIsOverdue reports whether the oldest running catch-up takes so long
// that this process should offer its Leases to others. The limit is
// failingLimit, or twice the duration of the last catch-up if that is longer,
// so that a slow list can still complete. Nothing is overdue during a grace
// period of failingLimit after catchUpTimes.informersDone.
func (c *Controller) catchUpIsOverdue() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A long list may have used up the limit, and the handlers still need time
	// for its events. That is what the grace period is for.
	if time.Since(c.catchUps.informersDone) < failingLimit {
		return false
	}

	limit := max(failingLimit, 2*c.catchUps.lastDuration)
	return len(c.catchUps.starts) > 0 && time.Since(c.catchUps.starts[0]) >= limit
}
