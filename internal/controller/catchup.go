package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/informer"
)

// catchUpTimes has the times of the calls of catchUp. Controller.mu guards it.
type catchUpTimes struct {
	starts []time.Time   // of the running calls, the oldest first
	last   time.Duration // of the last one that has ended
	// completed is when a call last finished its work on the informers. At that
	// time it has yet to wait for the handlers.
	completed time.Time
}

// catchUp brings all sources up to date in the background, and returns a channel
// that is closed when a term may begin. The call counts as running until the
// stale sources have caught up too, even if the term ends, so that a process
// whose requests hang stays unready.
func (c *Controller) catchUp(ctx context.Context) <-chan struct{} {
	start := time.Now()
	c.mu.Lock()
	c.catchUps.starts = append(c.catchUps.starts, start)
	c.mu.Unlock()

	listed := make(chan struct{})
	c.background.Go(func() {
		catchUp := (*informer.Informer).CatchUp

		// Further shards may follow in a moment, and can share the same requests.
		if len(c.terms) > 1 {
			catchUp = (*informer.Informer).CatchUpTogether
		}
		err := c.catchUpSources(ctx, c.distinctSources(), catchUp)
		c.mu.Lock()
		c.catchUps.completed = time.Now()
		c.mu.Unlock()

		// Let the handlers queue the missed changes before the term opens. Later
		// they would cause a second reconcile.
		if err == nil {
			c.flushParts(ctx)
			err = flushHandlers(ctx, c.primarySources())
		}
		duration := time.Since(start)
		if err == nil {
			close(listed)
			_ = waitCaughtUp(ctx, c.distinctSources()) // it fails only at a stop
		}

		c.mu.Lock()
		defer c.mu.Unlock()
		at := slices.Index(c.catchUps.starts, start)
		c.catchUps.starts = slices.Delete(c.catchUps.starts, at, at+1)
		c.catchUps.last = duration
	})
	return listed
}

// catchUpSources brings the informers of some sources up to date. An informer
// that keeps failing is marked as stale instead, so that only its readers wait.
// The primary sources are always waited for, because every key needs one.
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
	if time.Since(c.catchUps.completed) < failingLimit {
		return false
	}

	limit := max(failingLimit, 2*c.catchUps.last)
	return len(c.catchUps.starts) > 0 && time.Since(c.catchUps.starts[0]) >= limit
}
