package factory

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// confirmations sends the small lists that end the doubts of an informer. Each write gets one try at once. The retries
// of a namespace take turns, so a server that refuses them gets one at a time, and other namespaces do not wait.
type confirmations struct {
	log *slog.Logger // with the name of the watch

	mu sync.Mutex
	// ctx is that of the informer, so the writer's context does not matter. It is nil unless the informer runs.
	ctx context.Context
	// retries has the namespaces in which a list is being retried.
	retries map[string]*retries
	running sync.WaitGroup // grows only under mu, while ctx is set
}

// retries is shared by the failed lists of one namespace.
type retries struct {
	turn  chan struct{} // has a value while one of them pauses or is sent
	users int           // confirmations.mu guards it
}

var confirmationBackoff = workqueue.Backoff{Base: 100 * time.Millisecond, Max: 30 * time.Second}

const (
	// maxRetryAfter limits the pause that a server can ask for.
	maxRetryAfter = 5 * time.Minute
	// quietFailures is the number of failures of a list that are not logged. Healthy servers refuse single requests.
	quietFailures = 2
)

// start calls list in the background, after a delay, until it succeeds or the doubt ends in another way.
func (c *confirmations) start(doubt *untyped.Doubt, k watch.Key, delay time.Duration, list func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx == nil {
		return
	}
	ctx, cancel := context.WithCancel(c.ctx)
	c.running.Go(func() {
		defer cancel()
		select {
		case <-doubt.Settled():
		case <-ctx.Done():
		}
	})
	c.running.Go(func() {
		if sleep.For(ctx, delay) != nil {
			return
		}
		err := list(ctx)
		if err != nil {
			doubt.Fail()
			err = c.retry(ctx, k, err, list)
		}
		if err == nil {
			doubt.Settle()
		}
	})
}

// retry repeats a list that has failed with err. It fails only when ctx ends.
func (c *confirmations) retry(ctx context.Context, k watch.Key, err error, list func(context.Context) error) error {
	due := time.Now().Add(pauseAfter(1, err))
	shared := c.join(k.Namespace)
	defer c.leave(k.Namespace)
	select {
	case shared.turn <- struct{}{}:
		defer func() { <-shared.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for failures := 2; sleep.For(ctx, time.Until(due)) == nil; failures++ {
		err = list(ctx)
		if err == nil {
			return nil
		}
		if failures == quietFailures+1 && ctx.Err() == nil {
			c.log.Warn("cannot read the result of a write, retrying; reads of these objects wait", "key", k, "reason", err)
		}
		due = time.Now().Add(pauseAfter(failures, err))
	}
	return context.Cause(ctx)
}

// pauseAfter returns the pause that the server has asked for, or else that of the backoff.
func pauseAfter(failures int, err error) time.Duration {
	if refusal, ok := errors.AsType[*watch.Error](err); ok && refusal.RetryAfter > 0 {
		return min(refusal.RetryAfter, maxRetryAfter)
	}
	return confirmationBackoff.Delay(failures)
}

func (c *confirmations) join(namespace string) *retries {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retries[namespace] == nil {
		c.retries[namespace] = &retries{turn: make(chan struct{}, 1)}
	}
	c.retries[namespace].users++
	return c.retries[namespace]
}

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

func (c *confirmations) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ctx = nil
}
