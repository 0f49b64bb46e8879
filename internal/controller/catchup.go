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
// caches up to date before it reconciles anything.

// catchUpTimes records the timing of catch-ups, so that catchUpIsOverdue can
// tell a slow one from one that hangs. Controller.mu guards it.
type catchUpTimes struct {
	// starts holds the start of each running catch-up, the oldest first.
	starts []time.Time
	// lastDuration is how long the last finished catch-up kept its term waiting.
	lastDuration time.Duration
	// informersDone is when a catch-up last finished its work on the informers,
	// and began to wait for the handlers.
	informersDone time.Time
}

// catchUp brings all sources up to date in the background, and returns a channel
// that is closed when this process may begin to reconcile. It is never closed if
// that fails.
//
// The channel does not wait for a secondary source that keeps failing: see
// catchUpSources. But the call stays in catchUpTimes.starts until such sources
// have caught up too, even if the Lease is lost meanwhile, so that a process
// whose requests hang stays unready.
func (c *Controller) catchUp(ctx context.Context) <-chan struct{} {
	start := time.Now()
	c.mu.Lock()
	c.catchUps.starts = append(c.catchUps.starts, start)
	c.mu.Unlock()

	ready := make(chan struct{})
	c.background.Go(func() {
		err := c.catchUpAndFlush(ctx)
		duration := time.Since(start)
		if err == nil {
			close(ready)
			_ = waitCaughtUp(ctx, c.distinctSources()) // it fails only at a stop
		}
		c.endCatchUp(start, duration)
	})
	return ready
}

// catchUpAndFlush brings the informers up to date, and waits until the keys of
// the changed primary objects are queued.
func (c *Controller) catchUpAndFlush(ctx context.Context) error {
	catchUp := (*informer.Informer).CatchUp
	if len(c.terms) > 1 {
		// Further shards may follow in a moment, and can share the same requests.
		catchUp = (*informer.Informer).CatchUpTogether
	}
	err := c.catchUpSources(ctx, c.distinctSources(), catchUp)

	c.mu.Lock()
	c.catchUps.informersDone = time.Now()
	c.mu.Unlock()
	if err != nil {
		return err
	}

	// Let the handlers queue the missed changes before the term opens. Later
	// they would cause a second reconcile.
	c.flushParts(ctx)
	return flushHandlers(ctx, c.primarySources())
}

// endCatchUp records the end of the catch-up that began at start.
func (c *Controller) endCatchUp(start time.Time, duration time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	at := slices.Index(c.catchUps.starts, start)
	c.catchUps.starts = slices.Delete(c.catchUps.starts, at, at+1)
	c.catchUps.lastDuration = duration
}

// catchUpSources brings the informers of some sources up to date. An informer
// that keeps failing is marked as stale instead, so that only its readers wait.
// The primary sources are always waited for, because every key needs one.
//
// catchUp is Informer.CatchUp or Informer.CatchUpTogether.
func (c *Controller) catchUpSources(
	ctx context.Context, sources []*Source, catchUp func(*informer.Informer, context.Context) error,
) error {
	err := forEachSource(sources, func(s *Source) error { return catchUp(s.Informer, ctx) })
	if err != nil {
		return err
	}
	return waitCaughtUp(ctx, c.primarySources())
}

func waitCaughtUp(ctx context.Context, sources []*Source) error {
	return forEachSource(sources, func(s *Source) error { return s.Informer.WaitCaughtUp(ctx) })
}

// catchUpIsOverdue reports whether a call of catchUp takes too long. The limit
// is at least twice the duration of the last call, so that a slow list can still
// complete.
func (c *Controller) catchUpIsOverdue() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	// After a long list, the handlers need some time too.
	if time.Since(c.catchUps.informersDone) < failingLimit {
		return false
	}

	limit := max(failingLimit, 2*c.catchUps.lastDuration)
	return len(c.catchUps.starts) > 0 && time.Since(c.catchUps.starts[0]) >= limit
}
