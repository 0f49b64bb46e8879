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
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// The controller requeues all keys after a change whose keys are not known: a
// handler has missed a state, a mapping has failed, or an optional kind has come
// or gone.

// requeueAllPauses determines the pauses between the rounds in which all keys
// are queued. They limit the work caused by a mapping that keeps failing.
var requeueAllPauses = workqueue.Backoff{Base: 5 * time.Second, Max: 2 * time.Minute}

// requeueAll is the state of these rounds.
type requeueAll struct {
	requested chan struct{} // signaled when a round is due
	skipPause chan struct{} // signaled when that round must begin at once
	hasRecent chan struct{} // signaled when recent may contain keys

	listeners []func() // does not change during Run

	mu sync.Mutex
	// recent contains the keys whose last reconcile may have read a state that the
	// handlers have not received yet, with the time when it ended.
	//
	// Suppose that an object is created, reconciled and deleted while a handler is
	// behind, and that the handler misses both events. The key needs another
	// reconcile, but no store has it, so only recent leads to it.
	recent map[Key]time.Time
}

func (r *requeueAll) init() {
	r.requested = make(chan struct{}, 1)
	r.skipPause = make(chan struct{}, 1)
	r.hasRecent = make(chan struct{}, 1)
	r.recent = map[Key]time.Time{}
}

// ListenToRequeueAll makes each round call f, which queues the keys that only a
// layer knows. Call it before Run.
func (c *Controller) ListenToRequeueAll(f func()) {
	c.requeueAll.listeners = append(c.requeueAll.listeners, f)
}

// addRecent notes that a reconcile has ended.
func (r *requeueAll) addRecent(k Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recent[k] = time.Now()
	chans.TrySignal(r.hasRecent)
}

// RequeueAll queues all keys: at once, or after the pause that follows the
// previous round.
func (c *Controller) RequeueAll() {
	// The round finds its keys through the stores, and so could miss those
	// without an object. Queue them here.
	for _, k := range c.runningAndRecentKeys() {
		if c.Object(k) == nil {
			c.enqueue(k, CauseWithoutObject(telemetry.ReasonRequeueAll), routine)
		}
	}
	chans.TrySignal(c.requeueAll.requested)
}

// runningAndRecentKeys returns the keys whose reconciles may have read a state
// that the handlers have not received. The result may contain duplicates.
func (c *Controller) runningAndRecentKeys() []Key {
	// Read running before recent. A key enters recent before it leaves running,
	// so in this order it cannot be missed in both.
	c.mu.Lock()
	keys := slices.Collect(maps.Keys(c.running))
	c.mu.Unlock()

	c.requeueAll.mu.Lock()
	defer c.requeueAll.mu.Unlock()
	return slices.AppendSeq(keys, maps.Keys(c.requeueAll.recent))
}

// missedChangesHandler returns the OnMissedChanges function for a handler of i.
//
// If an optional kind has been installed or removed, the round begins without a
// pause. That happens when the first of its watches notices the change, and
// again when the last one does. The informer's own backoff limits these rounds.
func (c *Controller) missedChangesHandler(i *informer.Informer) func() {
	before := i.Availability()
	return func() {
		now := i.Availability()
		c.RequeueAll()
		if now != before {
			chans.TrySignal(c.requeueAll.skipPause)
		}
		before = now
	}
}

// runRequeueAll runs the rounds until ctx ends.
func (c *Controller) runRequeueAll(ctx context.Context) {
	// rounds counts the consecutive rounds. It starts again after a pause during
	// which no round was requested.
	rounds := 0
	for {
		if len(c.requeueAll.requested) == 0 {
			rounds = 0
		}
		select {
		case <-c.requeueAll.requested:
		case <-ctx.Done():
			return
		}

		rounds++
		c.enqueueAll(ctx)

		select {
		case <-time.After(requeueAllPauses.Delay(rounds)):
		case <-c.requeueAll.skipPause:
		case <-ctx.Done():
			return
		}
	}
}

// enqueueAll runs one round.
func (c *Controller) enqueueAll(ctx context.Context) {
	all := func(Key) bool { return true }
	c.enqueueObjects(all, telemetry.ReasonRequeueAll)
	for _, enqueueOwnKeys := range c.requeueAll.listeners {
		enqueueOwnKeys()
	}
	c.enqueueMappedKeys(ctx, all, telemetry.ReasonRequeueAll)
}

// forgetRecentKeys drops the recent keys that the handlers have caught up with,
// until ctx ends.
func (c *Controller) forgetRecentKeys(ctx context.Context) {
	for {
		select {
		case <-c.requeueAll.hasRecent:
		case <-ctx.Done():
			return
		}

		// Pause, so that one flush serves all reconciles that end meanwhile.
		if sleep.For(ctx, time.Second) != nil {
			return
		}

		// After the flush, the handlers have seen every state that a reconcile
		// could have read before this moment.
		caughtUp := time.Now()
		if flushHandlers(ctx, c.allSources()) != nil {
			return
		}
		c.requeueAll.dropRecentBefore(caughtUp)
	}
}

// dropRecentBefore drops the recent keys whose reconciles ended before caughtUp.
func (r *requeueAll) dropRecentBefore(caughtUp time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	// Build a new map, because a Go map never shrinks.
	later := map[Key]time.Time{}
	for k, ended := range r.recent {
		if !ended.Before(caughtUp) {
			later[k] = ended
			chans.TrySignal(r.hasRecent)
		}
	}
	r.recent = later
}
