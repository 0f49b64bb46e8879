package controller

import (
	"context"
	"errors"
	"slices"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// remap runs the mapping of a secondary source again after a part has opened. It
// queues the mapped keys that have no primary object, which openParts would
// miss.
func (c *Controller) remap(ctx context.Context, s *Source, p Part) {
	lacksObject := func(k Key) bool { return p.Has(k) && c.Object(k) == nil }
	for _, name := range s.references.to(p) {
		if object, exists := s.Informer.Store().Get(name); exists && ctx.Err() == nil {
			c.enqueueKeysOf(s, object, telemetry.ReasonScope, lacksObject)
		}
	}
	if s.Informer.Scope() != p.source.Informer.Scope() {
		return
	}

	// The mappings of the part's own objects may have failed while it was
	// incomplete, so their keys in other parts are queued too.
	isUnqueued := func(k Key) bool { return !p.Has(k) || c.Object(k) == nil }
	for _, object := range s.Informer.Store().InPart(p.name) {
		if ctx.Err() == nil {
			c.enqueueKeysOf(s, object, telemetry.ReasonScope, isUnqueued)
		}
	}
}

// opensWithKey reports whether an object of a source enters and leaves together
// with a key.
func (c *Controller) opensWithKey(s *Source, object watch.Key, k Key) bool {
	primary := c.primarySourceOf(k)
	if primary == nil || s.Informer.Scope() != primary.Informer.Scope() {
		return false
	}
	return s.Informer.PartOf(object.Namespace) == primary.Informer.PartOf(k.Namespace)
}

// noteReferences records the parts in which the mapping of an event has named
// keys, unless remap finds its object anyway. An update without keys changes
// nothing, because a filter may have stopped it.
func (c *Controller) noteReferences(s *Source, e informer.Event, keys []Key) {
	isRemapped := !s.Primary && !s.Read
	if !isRemapped || e.New == nil || len(keys) == 0 {
		return
	}

	var parts []Part
	isNoted := map[Part]bool{}
	for _, k := range keys {
		primary := c.primarySourceOf(k)
		if primary == nil || primary.Informer.Scope().IsAll() || c.opensWithKey(s, e.Key, k) {
			continue
		}
		if p := (Part{primary, primary.Informer.PartOf(k.Namespace)}); !isNoted[p] {
			isNoted[p] = true
			parts = append(parts, p)
		}
	}
	s.references.set(e.Key, parts)
}

// handleMappingError queues all keys after a mapping has failed, unless no key
// can have been missed. err may be nil.
func (c *Controller) handleMappingError(s *Source, e informer.Event, err error) {
	switch {
	case err == nil:
	case !isIncompleteNamespace(e.Key.Namespace, err):
		c.RequeueAll()
		c.options.OnProblem("mapping failed, reconciling all keys", err)
	case !c.canDoWithoutMapping(s, e.Key):
		// The mapping is not at fault, so no problem is reported.
		c.RequeueAll()
	}
}

// canDoWithoutMapping reports whether no key is lost if the mapping of an object
// cannot read the object's namespace: remap will repeat it when the part opens,
// or the part has left with all keys that the object has named.
func (c *Controller) canDoWithoutMapping(s *Source, object watch.Key) bool {
	parts := c.partsNamed(s.Informer.PartOf(object.Namespace))
	at := slices.IndexFunc(parts, func(p Part) bool {
		return p.source.Informer.Scope() == s.Informer.Scope()
	})
	switch {
	case at < 0:
		return false
	case s.Informer.InScope(object.Namespace):
		return c.serialOf(parts[at]) == 0
	}
	return !s.references.has(object)
}

// isIncompleteNamespace reports whether an error says that a namespace is not in
// the stores.
func isIncompleteNamespace(namespace string, err error) bool {
	if outside, ok := errors.AsType[*informer.OutsideScopeError](err); ok {
		return outside.Namespace == namespace
	}
	notYet, ok := errors.AsType[*watch.NotYetError](err)
	return ok && notYet.Key.Namespace == namespace
}
