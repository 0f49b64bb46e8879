package controller

import (
	"context"
	"slices"

	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// A mapping that fails may leave out any key. RequeueAll finds the keys that
// have an object, but only the mapping can name the others, such as that of an
// object which Reconcile is to create. So the controller maps the object again,
// with a backoff for each object, until that succeeds or the object is gone.
// Only the version in the store is mapped again, and not the event.

// mappedObject identifies an object of a secondary source.
type mappedObject struct {
	source *Source
	key    watch.Key
}

// noteMapping records a call of a mapping, and schedules a retry if err is not
// nil. queued are the keys that the call has queued. isDue reports whether a key
// needs a reconcile now, even if an earlier call has queued it.
func (c *Controller) noteMapping(
	s *Source, objectKey watch.Key, queued []Key, isDue func(Key) bool, err error,
) {
	hasResult := err != nil || len(queued) > 0
	if !hasResult || !s.isRemapped() {
		return
	}

	// A success matters only before a retry, which must not queue its keys again.
	o := mappedObject{source: s, key: objectKey}
	earlier, isRetried := c.handledKeysOf(o)
	if err == nil && !isRetried {
		return
	}
	o.key = objectKey.Clone()

	// A mapping may fail at a different point each time, so the keys of earlier
	// calls still count.
	handled := append(slices.DeleteFunc(slices.Clone(earlier), isDue), queued...)

	// A retry skips the keys that have an object anyway. And a key whose namespace
	// is not in the stores has not been handled, because the workers drop it.
	handled = slices.DeleteFunc(handled, func(k Key) bool {
		return c.Object(k) != nil || !c.HasNamespace(k)
	})
	slices.SortFunc(handled, resourcekey.Compare)
	handled = slices.Clone(slices.Compact(handled)) // without the spare capacity

	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.failedMappings.AddRateLimited(o)
	}

	// If the last retry has ended meanwhile, nothing would remove the entry.
	if _, isRetried = c.handledKeys[o]; isRetried || err != nil {
		c.handledKeys[o] = handled
	}
}

// retryFailedMappings runs the retries until ctx ends or the controller stops.
func (c *Controller) retryFailedMappings(ctx context.Context) {
	defer c.failedMappings.ShutDown()
	for {
		o, err := c.failedMappings.GetContext(ctx)
		if err != nil || chans.IsClosed(c.stopping) {
			return
		}
		c.retryMapping(o)
		c.failedMappings.Done(o)
	}
}

// retryMapping maps an object again, and queues the keys that the failed calls
// have missed and that have no object.
func (c *Controller) retryMapping(o mappedObject) {
	handled, _ := c.handledKeysOf(o)
	isMissed := func(k Key) bool {
		_, isHandled := slices.BinarySearchFunc(handled, k, resourcekey.Compare)
		return !isHandled && c.Object(k) == nil
	}

	if object, exists := o.source.Informer.Store().Get(o.key); exists {
		if err := c.enqueueKeysOf(o.source, object, telemetry.ReasonRequeueAll, isMissed); err != nil {
			// The next try is scheduled. Reporting each one would fill the log.
			return
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.handledKeys, o)
	c.failedMappings.Forget(o)
}

// handledKeysOf returns the entry of an object in Controller.handledKeys. The
// caller must not modify it.
func (c *Controller) handledKeysOf(o mappedObject) (keys []Key, isRetried bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys, isRetried = c.handledKeys[o]
	return keys, isRetried
}
