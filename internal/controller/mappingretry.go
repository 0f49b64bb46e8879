package controller

import (
	"context"

	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// A mapping that fails may leave out any key. RequeueAll finds the keys that
// have an object, but only the mapping can name the others, such as that of an
// object which Reconcile is to create. So the controller maps the object again,
// with a backoff for each object, until that succeeds or the object is gone.
//
// Only the version in the store is mapped again, and not the event. If the
// mapping of an event fails, a round of RequeueAll comes first, and the retries
// begin if it fails there too: see handleMappingError.

// mappedObject identifies an object of a secondary source.
type mappedObject struct {
	source *Source
	key    watch.Key
}

// retryMappingLater schedules the next try of a mapping that has failed. The
// failed call was to queue the keys for which wanted returns true, and has
// queued those that the mapping returned with its error.
func (c *Controller) retryMappingLater(o mappedObject, wanted func(Key) bool, queued []Key) {
	handled := map[Key]bool{}
	for _, k := range queued {
		handled[k] = true
	}

	// A mapping may fail at a different point each time, so the keys of earlier
	// calls still count. The exceptions are those that this call should have
	// queued again, and those that will be due when their namespace returns.
	for k := range c.handledKeysOf(o) {
		if !wanted(k) && c.Covers(k) {
			handled[k] = true
		}
	}

	c.setHandledKeys(o, handled)
	c.failedMappings.AddRateLimited(o)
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
	if object, exists := o.source.Informer.Store().Get(o.key); exists {
		handled := c.handledKeysOf(o)
		isMissed := func(k Key) bool { return !handled[k] && c.Object(k) == nil }
		if c.enqueueKeysOf(o.source, object, telemetry.ReasonRequeueAll, isMissed) != nil {
			// The next try is scheduled. Reporting each one would fill the log.
			return
		}
	}

	c.setHandledKeys(o, nil)
	c.failedMappings.Forget(o)
}

// handledKeysOf returns the entry of an object in Controller.handledKeys. The
// caller must not modify it.
func (c *Controller) handledKeysOf(o mappedObject) map[Key]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.handledKeys[o]
}

// setHandledKeys replaces the entry of an object in Controller.handledKeys.
func (c *Controller) setHandledKeys(o mappedObject, keys map[Key]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(keys) == 0 {
		delete(c.handledKeys, o)
	} else {
		c.handledKeys[o] = keys
	}
}
