package controller

import (
	"context"
	"maps"

	"github.com/gocampus/hark/internal/support/chans"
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

// noteMapping records the result of a mapping, and schedules a retry if err is
// not nil. wanted selects the keys that needed a reconcile, of which the caller
// has queued those that the mapping returned.
func (c *Controller) noteMapping(
	s *Source, objectKey watch.Key, wanted func(Key) bool, keys []Key, err error,
) {
	hasResult := err != nil || len(keys) > 0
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

	// A mapping may fail at a different point each time, so the keys that earlier
	// calls have queued still count, unless they are wanted again.
	handled := map[Key]bool{}
	for k, wasQueued := range earlier {
		if wasQueued && !wanted(k) {
			handled[k] = true
		}
	}
	for _, k := range keys {
		wasQueued, wasHandled := earlier[k]
		switch {
		case c.Object(k) != nil:
			// After a success, keeping these keys would only cost memory, because
			// the retry skips a key that has an object.
			if err != nil {
				handled[k] = false
			}
		case wanted(k):
			handled[k] = true
		case wasHandled:
			handled[k] = wasQueued
		}
	}

	// The workers drop a key whose namespace is not in the stores.
	maps.DeleteFunc(handled, func(k Key, _ bool) bool { return !c.HasNamespace(k) })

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
		_, isHandled := handled[k]
		return !isHandled && c.Object(k) == nil
	}

	store := o.source.Informer.Store()
	if object, exists := store.Get(o.key); exists {
		if err := c.enqueueKeysOf(o.source, object, telemetry.ReasonRequeueAll, isMissed); err != nil {
			// The next try is scheduled. Reporting each one would fill the log.
			return
		}

		// If the object has changed meanwhile, the call may have overwritten the
		// references of the new version. Another try restores them.
		if current, exists := store.Get(o.key); exists && current.Version() != object.Version() {
			c.failedMappings.AddRateLimited(o)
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
func (c *Controller) handledKeysOf(o mappedObject) (keys map[Key]bool, isRetried bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys, isRetried = c.handledKeys[o]
	return keys, isRetried
}
