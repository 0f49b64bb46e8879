package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/workqueue"
)

// Finish delays the next leader of the shard, so it allows only a few retries
// with a short backoff.
const (
	finishTries    = 8
	finishMaxPause = 2 * time.Second
	finishInterval = 5 * time.Millisecond
)

// Finish lets a closing term reconcile some keys, without their earlier backoff.
// A layer needs it for work that the next term could not find. Finish returns
// when each key is no longer pending or is given up, or when ctx ends. Call it
// only from TermListener.TermCloses.
func (t *Term) Finish(ctx context.Context, keys []Key, pending func(Key) bool) {
	c := t.controller
	keys = slices.DeleteFunc(slices.Clone(keys), t.isGivenUp)
	if len(keys) == 0 || ctx.Err() != nil {
		return
	}

	c.mu.Lock()
	t.finishing = map[Key]bool{}
	t.finishingSince = time.Now()
	for _, k := range keys {
		t.finishing[k] = true

		// Forget resets the key's backoff, so that its retries come quickly.
		c.queue.Forget(k)
		c.queue.AddWith(k, workqueue.AddOptions{Class: workqueue.Urgent})
	}
	c.mu.Unlock()

	// The workers run the keys. Poll until none is left that is worth waiting for.
	for len(keys) > 0 && sleep.For(ctx, finishInterval) == nil {
		keys = slices.DeleteFunc(keys, func(k Key) bool {
			canRun := c.HasNamespace(k) && !t.isGivenUp(k)
			return !canRun || !pending(k)
		})
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	t.finishing = nil
}

// giveUpIfSlow ends the wait of Finish for a key that would not run again soon.
func (t *Term) giveUpIfSlow(last workqueue.Attempt[Key]) {
	t.controller.mu.Lock()
	defer t.controller.mu.Unlock()

	// Most waits end within a moment, so they are no reason to give up.
	if last.Outcome == workqueue.Waiting {
		return
	}

	// This reconcile began before Finish queued the key, so the one that Finish
	// has asked for is still to come.
	if last.Started.Before(t.finishingSince) {
		return
	}

	keepsFailing := last.Outcome == workqueue.Parked || last.Err != nil && last.Tries >= finishTries
	if t.finishing[last.Item] && (keepsFailing || last.Next > finishMaxPause) {
		t.givenUp[last.Item] = true
	}
}

func (t *Term) isGivenUp(k Key) bool {
	t.controller.mu.Lock()
	defer t.controller.mu.Unlock()
	return t.givenUp[k]
}
