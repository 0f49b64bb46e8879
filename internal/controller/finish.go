package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/workqueue"
)

// The other keys of a shard wait while Finish does. So it waits only for a few short pauses after failures.
const (
	finishTries    = 8
	finishMaxPause = 2 * time.Second
	finishInterval = 5 * time.Millisecond
)

// Finish lets a closing term reconcile some keys, without their earlier backoff. A layer needs it for
// work that the next term could not find. Finish returns when no key is pending, when the pending ones
// keep failing, or when ctx ends. Call it only from TermListener.TermCloses.
func (t *Term) Finish(ctx context.Context, keys []Key, pending func(Key) bool) {
	c := t.controller
	if len(keys) == 0 || ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	t.finishing = map[Key]bool{}
	for _, k := range keys {
		t.finishing[k] = true
		c.pool.Forget(k)
		c.queue.Add(k)
	}
	c.mu.Unlock()

	keys = slices.Clone(keys)
	for len(keys) > 0 && sleep.For(ctx, finishInterval) == nil {
		keys = slices.DeleteFunc(keys, func(k Key) bool { return !pending(k) || c.keepsFailing(k) })
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	t.finishing = nil
}

func (c *Controller) keepsFailing(k Key) bool {
	last, failed := c.pool.Failure(k)
	if !failed {
		return false
	}
	return last.Outcome == workqueue.Parked || last.Tries >= finishTries || last.Next > finishMaxPause
}
