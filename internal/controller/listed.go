package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// listedObject is an object of a primary source.
type listedObject struct {
	source *Source
	object *wire.Object
}

// enqueueObjects queues the keys of all objects that wanted selects.
func (c *Controller) enqueueObjects(wanted func(Key) bool, reason telemetry.Reason) {
	var all []listedObject
	for _, s := range c.primarySources() {
		for object := range s.Informer.Store().All() {
			if wanted(Key{s.resource, object.Key()}) {
				all = append(all, listedObject{s, object})
			}
		}
	}
	c.enqueueListed(all, reason)
}

// enqueueListed queues the keys of some objects, the newest first.
func (c *Controller) enqueueListed(all []listedObject, reason telemetry.Reason) {
	slices.SortFunc(all, func(a, b listedObject) int {
		return CompareNewestFirst(a.object, b.object)
	})

	kinds := map[*Source]*kube.Kind{}
	for _, l := range all {
		if kinds[l.source] == nil {
			kinds[l.source] = new(l.source.Selection.Kind())
		}
		cause := telemetry.CauseOf(kinds[l.source], InitialEvent(l.object))
		cause.Reason = reason
		k := Key{l.source.resource, l.object.Key()}
		c.expectInOtherForms(l.source, InitialEvent(l.object), k)
		c.enqueue(k, cause, ListedOptions(l.object))
	}
}

// ListedOptions returns the options for an object that was found by a list. That
// is routine work, unless the object is terminating, because then somebody is
// waiting for it.
func ListedOptions(object *wire.Object) workqueue.AddOptions {
	if object.Deleting() {
		return workqueue.AddOptions{}
	}
	return routine
}

// CompareNewestFirst orders listed objects by their last change. So an object
// that has changed while no process worked comes early. Objects that are being
// deleted come first. Objects with equal versions, or versions that are no
// numbers, are ordered by key.
func CompareNewestFirst(a, b *wire.Object) int {
	if a.Deleting() != b.Deleting() {
		return cmp.Compare(ListedOptions(b).Class, ListedOptions(a).Class)
	}

	x := a.Version().Number()
	y := b.Version().Number()
	if x != y {
		return cmp.Compare(y, x)
	}
	return a.Key().Compare(b.Key())
}

// enqueueMappedKeys maps all objects of the other sources, and queues the keys
// without an object that wanted selects. Such a key may name an object that
// Reconcile is to create.
func (c *Controller) enqueueMappedKeys(
	ctx context.Context, wanted func(Key) bool, reason telemetry.Reason,
) {
	for _, s := range c.allSources() {
		if s.Primary || s.Map == nil {
			continue
		}
		for object := range s.Informer.Store().All() {
			if ctx.Err() != nil || chans.IsClosed(c.stopping) {
				return
			}
			c.enqueueKeysOf(s, object, reason, func(k Key) bool {
				return wanted(k) && c.Object(k) == nil
			})
		}
	}
}

// enqueueKeysOf maps an existing object, and queues the keys that wanted selects
// as routine work.
func (c *Controller) enqueueKeysOf(
	s *Source, object *wire.Object, reason telemetry.Reason, wanted func(Key) bool,
) {
	kind := new(s.Selection.Kind())
	e := InitialEvent(object)
	keys, err := c.mapEvent(s, kind, e)
	switch {
	case err == nil, reason == telemetry.ReasonRequeueAll:
		// In a round of RequeueAll, handleEvent has already reported the error.
	case !isIncompleteNamespace(e.Key.Namespace, err):
		c.options.OnProblem("mapping failed", err)
	case reason == telemetry.ReasonScope:
		c.handleMappingError(s, e, err)
	}

	cause := telemetry.CauseOf(kind, e)
	cause.Reason = reason
	for _, k := range keys {
		if wanted(k) {
			c.enqueue(k, cause, routine)
		}
	}
}

// InitialEvent returns the event that a new handler gets for an object.
func InitialEvent(o *wire.Object) informer.Event {
	return informer.Event{
		Type:     watch.EventAdded,
		Key:      o.Key(),
		New:      o,
		Cause:    watch.CauseInitial,
		Received: time.Now(),
	}
}
