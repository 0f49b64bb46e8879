package factory

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/watch"
)

// confirmations asks the server for the results of pending writes: those whose
// response did not show the new state, so that the readers of an informer wait.
// It sends a small list for that. Writes that need the same list share it, and
// only one such request is in flight at a time.
//
// Suppose that three writes to one pod have unknown results. The first starts a
// list of that pod. The other two arrive while it is in flight, so it may not
// show them. They share a second list, which is sent when the first has
// returned.
//
// Failed lists of one namespace take turns to retry, so a server that refuses
// them gets one at a time, and other namespaces do not wait.
type confirmations struct {
	log *slog.Logger // with the name of the watch

	// mu guards all fields below.
	mu sync.Mutex
	// ctx is the informer's context, so a list outlives the context of its
	// writer. It is nil unless the informer is running.
	ctx context.Context

	// pending has an entry for each list that a goroutine is sending. The value
	// holds the writes that this goroutine has not taken yet.
	pending map[listID][]*informer.PendingWrite

	// retries holds the namespaces in which a list is being retried.
	retries map[string]*retries

	running sync.WaitGroup // grows only under mu, while ctx is set
}

func newConfirmations(log *slog.Logger) confirmations {
	return confirmations{
		log:     log,
		pending: map[listID][]*informer.PendingWrite{},
		retries: map[string]*retries{},
	}
}

// listFunc sends a list, and shows its result in the informer's store.
type listFunc func(context.Context) error

// listID is equal for lists that answer the same writes.
type listID struct {
	key watch.Key

	// labels is set for a creation without a name, whose object can only be found
	// by its labels.
	labels string

	// collection is set for the deletion of a collection, which shares its list
	// with no other write.
	collection *writes.Write
}

// retries is shared by the failed lists of one namespace.
type retries struct {
	turn  chan struct{} // a semaphore, held while one of them pauses or is sent
	users int           // confirmations.mu guards it
}

// confirmationBackoff is the pause before a failed list is sent again.
var confirmationBackoff = workqueue.Backoff{Base: 100 * time.Millisecond, Max: 30 * time.Second}

// maxRetryAfter limits the pause that a server can ask for.
const maxRetryAfter = 5 * time.Minute

// start confirms a write in the background. It gives the watch the time
// forWatch to deliver the result, and then calls list until that succeeds or
// the write ends in another way. Writes with equal ids must pass equivalent
// list functions, because only that of the first is called.
func (c *confirmations) start(
	write *informer.PendingWrite, id listID, forWatch time.Duration, list listFunc,
) {
	c.mu.Lock()
	defer c.mu.Unlock()

	ctx := c.ctx

	// The informer is stopping, which ends all its pending writes.
	if ctx == nil {
		return
	}

	// A write without a version may never have been stored. Its readers must not
	// wait forever if the lists fail too.
	if write.Version == 0 && !write.IsEvent {
		c.running.Go(func() { c.expire(ctx, write, informer.WaitLimit) })
	}

	c.running.Go(func() {
		write.AwaitWatch(ctx, forWatch)
		if isFirst := c.add(id, write); isFirst {
			c.send(ctx, id, list)
		}
	})
}

// leaveToWatch is like start for a write that must not cause a list. Its
// readers wait until the limit has passed: see expire.
func (c *confirmations) leaveToWatch(write *informer.PendingWrite, limit time.Duration) {
	write.Delay()

	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx := c.ctx; ctx != nil {
		c.running.Go(func() { c.expire(ctx, write, limit) })
	}
}

// add queues a write for a list. It returns true if no goroutine is sending
// that list yet, and the caller must then do so.
func (c *confirmations) add(id listID, write *informer.PendingWrite) (isFirst bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting, isBeingSent := c.pending[id]
	c.pending[id] = append(waiting, write)
	return !isBeingSent
}

// take returns the pending writes that the next list answers: earlier ones, and
// those that have come since. If there are none, the caller must send no
// further list.
func (c *confirmations) take(id listID, earlier []*informer.PendingWrite) []*informer.PendingWrite {
	c.mu.Lock()
	defer c.mu.Unlock()

	isDone := func(p *informer.PendingWrite) bool { return chans.IsClosed(p.Done()) }
	waiting := slices.DeleteFunc(append(earlier, c.pending[id]...), isDone)

	// The entry stays while there is work, so that add starts no second sender.
	c.pending[id] = nil
	if len(waiting) == 0 {
		delete(c.pending, id)
	}
	return waiting
}

// send lists until no write is left, or ctx ends.
func (c *confirmations) send(ctx context.Context, id listID, list listFunc) {
	var waiting []*informer.PendingWrite
	endTurn := func() {}
	defer func() { endTurn() }()

	failures := 0
	for ctx.Err() == nil {
		waiting = c.take(id, waiting)
		if len(waiting) == 0 {
			return
		}

		err := list(ctx)
		if err == nil {
			for _, write := range waiting {
				write.Settle()
			}
			continue
		}

		// Reconciles should not block their workers during the retries.
		for _, write := range waiting {
			write.Delay()
		}

		failures++
		if failures == quietFailures+1 && ctx.Err() == nil {
			c.log.Warn("cannot read the result of a write, retrying; reads of these objects wait",
				"key", id.key, "reason", err,
				"hint", "check the load of the API server, and the permission to list")
		}

		// The wait for the turn counts toward the pause. Once this goroutine has
		// the turn, it keeps it until it returns.
		due := time.Now().Add(pauseAfter(failures, err))
		if failures == 1 {
			endTurn = c.awaitTurn(ctx, id.key.Namespace)
		}
		_ = sleep.For(ctx, time.Until(due)) // the loop checks ctx
	}
}

// awaitTurn blocks until no other list of a namespace is being retried, or ctx
// ends. The caller must call end in both cases.
func (c *confirmations) awaitTurn(ctx context.Context, namespace string) (end func()) {
	shared := c.join(namespace)
	select {
	case shared.turn <- struct{}{}:
		return func() {
			<-shared.turn
			c.leave(namespace)
		}
	case <-ctx.Done():
		return func() { c.leave(namespace) }
	}
}

// pauseAfter returns the pause that the server has asked for, or else that of
// the backoff.
func pauseAfter(failures int, err error) time.Duration {
	if refusal, ok := errors.AsType[*watch.Error](err); ok && refusal.RetryAfter > 0 {
		return min(refusal.RetryAfter, maxRetryAfter)
	}
	return confirmationBackoff.Delay(failures)
}

// join returns the retries of a namespace, which exist until each caller has
// called leave.
func (c *confirmations) join(namespace string) *retries {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retries[namespace] == nil {
		c.retries[namespace] = &retries{turn: make(chan struct{}, 1)}
	}
	c.retries[namespace].users++
	return c.retries[namespace]
}

// leave undoes one join.
func (c *confirmations) leave(namespace string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retries[namespace].users--
	if c.retries[namespace].users == 0 {
		delete(c.retries, namespace)
	}
}

// open lets lists start, until close is called.
func (c *confirmations) open(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ctx = ctx
}

// close prevents further goroutines, so that it is safe to wait for c.running.
func (c *confirmations) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ctx = nil
}

// expire ends a pending write after a limit. A working watch is trusted to have
// delivered the result by then, if there is one. While the watch is failing,
// the wait starts over.
func (c *confirmations) expire(
	ctx context.Context, write *informer.PendingWrite, limit time.Duration,
) {
	for {
		select {
		case <-write.Done():
			return
		case <-ctx.Done():
			return
		case <-time.After(limit):
		}

		if !write.IsWatchFailing() {
			c.giveUp(write)
		}
	}
}

// giveUp ends a pending write whose result is still unknown, and logs that.
func (c *confirmations) giveUp(write *informer.PendingWrite) {
	if chans.IsClosed(write.Done()) {
		return
	}

	write.Settle()
	c.log.Warn(
		"the result of a write is still unknown; reads go on, and miss it if the watch is late",
		"key", write.Key, "hint", "check the load of the API server, and the permission to list")
}

// ExpectEvent makes readers wait until the informer shows an event that another
// informer of the same kind delivered, such as one that keeps only metadata. It
// sends a list only if a reader asks.
func (s *Shared) ExpectEvent(event informer.PendingWrite) {
	event.IsEvent = true
	p := s.Informer.AddPendingWrite(event)

	// p is nil if there is nothing to wait for. A key outside of the selection gets
	// no list, because its object must not enter the store.
	if p == nil || !s.selectionCovers(p.Key) {
		return
	}

	s.confirmations.start(p, listID{key: p.Key}, unlessFailing, func(ctx context.Context) error {
		return s.Source.ReadThrough(ctx, s.Informer, p.Key)
	})
}
