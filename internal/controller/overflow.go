package controller

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// An overflow is a change whose keys are not known: a handler has missed a state, or a mapping has failed.
// Then all keys are queued.

// overflowPauses lie between the rounds in which all keys are queued. So a mapping that keeps failing
// causes a bounded amount of work.
var overflowPauses = workqueue.Backoff{Base: 5 * time.Second, Max: 2 * time.Minute}

// overflows is the state of these rounds.
type overflows struct {
	requested chan struct{} // has a value if a round is due
	skipPause chan struct{} // has a value if that round must not wait for the pause after the previous one
	hasRecent chan struct{} // has a value if recent may have keys

	listeners []func() // does not change during Run

	mu sync.Mutex
	// recent has the keys whose reconciles may have read a state that the handlers have not got yet, with
	// the end of the reconcile. A round would not find those among them that have no object.
	recent map[Key]time.Time
}

func (o *overflows) init() {
	o.requested = make(chan struct{}, 1)
	o.skipPause = make(chan struct{}, 1)
	o.hasRecent = make(chan struct{}, 1)
	o.recent = map[Key]time.Time{}
}

// ListenToOverflows makes each round call f, which queues the keys that only a layer knows. Call it before Run.
func (c *Controller) ListenToOverflows(f func()) {
	c.overflows.listeners = append(c.overflows.listeners, f)
}

// addRecent notes that a reconcile has ended.
func (o *overflows) addRecent(k Key) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recent[k] = time.Now()
	chans.TrySignal(o.hasRecent)
}

// EnqueueAll queues all keys after an overflow: at once, or after the pause that follows the previous round.
func (c *Controller) EnqueueAll() {
	c.mu.Lock()
	keys := slices.Collect(maps.Keys(c.running)) // a key enters recent before it leaves running
	c.mu.Unlock()
	c.overflows.mu.Lock()
	keys = slices.AppendSeq(keys, maps.Keys(c.overflows.recent))
	c.overflows.mu.Unlock()

	for _, k := range keys {
		if c.Object(k) == nil {
			c.enqueue(k, CauseWithoutObject(observe.ReasonMissedChanges), routine)
		}
	}
	chans.TrySignal(c.overflows.requested)
}

// overflowHandler returns the OnMissedChanges of an informer's handler. If an optional kind has come or gone, the round
// begins at once: after the first of its watches has noticed that, and after the last. The informer's own pauses bound
// these rounds.
func (c *Controller) overflowHandler(i *informer.Informer) func() {
	before := i.Availability()
	return func() {
		now := i.Availability()
		c.EnqueueAll()
		if now != before {
			chans.TrySignal(c.overflows.skipPause)
		}
		before = now
	}
}

// enqueueAfterOverflows runs the rounds until ctx ends.
func (c *Controller) enqueueAfterOverflows(ctx context.Context) {
	all := func(Key) bool { return true }
	rounds := 0 // that have followed each other without a rest
	for {
		if len(c.overflows.requested) == 0 {
			rounds = 0
		}
		select {
		case <-c.overflows.requested:
		case <-ctx.Done():
			return
		}
		rounds++
		c.enqueueObjects(all, observe.ReasonMissedChanges)
		for _, enqueueOwnKeys := range c.overflows.listeners {
			enqueueOwnKeys()
		}
		c.enqueueMappedKeys(ctx, all, observe.ReasonMissedChanges)
		select {
		case <-time.After(overflowPauses.Delay(rounds)):
		case <-c.overflows.skipPause:
		case <-ctx.Done():
			return
		}
	}
}

// forgetRecentKeys drops the recent keys that the handlers have caught up with, until ctx ends.
func (c *Controller) forgetRecentKeys(ctx context.Context) {
	o := &c.overflows
	for {
		select {
		case <-o.hasRecent:
		case <-ctx.Done():
			return
		}
		if sleep.For(ctx, time.Second) != nil {
			return
		}
		caughtUp := time.Now()
		if flushHandlers(ctx, c.allSources()) != nil {
			return
		}
		o.mu.Lock()
		later := map[Key]time.Time{} // a new map, because a Go map never becomes smaller
		for k, ended := range o.recent {
			if !ended.Before(caughtUp) {
				later[k] = ended
				chans.TrySignal(o.hasRecent)
			}
		}
		o.recent = later
		o.mu.Unlock()
	}
}
