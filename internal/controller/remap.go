package controller

import (
	"context"
	"errors"
	"slices"

	"github.com/gocampus/hark/internal/controller/report"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// A mapping (a Source.Map) may return a key whose Part, that is, its namespace
// or shard, is not cached at the moment. Such a key is dropped, so the mapping
// must run again when the part opens: when the informers have it, and its keys
// can be reconciled. part.go describes how parts enter and leave the scope of
// an informer.
//
// Suppose that the namespace "a" opens. Two groups of secondary objects may map
// to its keys: those in "a" itself, which their store can list, and those
// elsewhere, such as a Node, which noteReferences has recorded.

// mappingFailed is the first argument of Options.OnProblem if a mapping fails
// for an object of a store, rather than for an event.
const mappingFailed = "mapping failed"

// handleScopeEvent handles the event of an object that has entered or left the
// scope. If the object is secondary, and maps to keys in other parts, these
// keys are queued, because their reconciles now see something else. The keys in
// the object's own part are left to scopeFollower.
func (m *mapper) handleScopeEvent(s *addedSource, cause telemetry.Cause, e informer.Event) {
	if s.Primary {
		if e.New == nil {
			m.handleDroppedObject(s.keyOf(e.Key))
		}
		return
	}

	keys, err := m.mapEvent(s, cause.Kind, e)
	keys = slices.DeleteFunc(keys, func(k Key) bool { return m.opensWithKey(s, e.Key, k) })
	cause.IsViaRead = s.MapsToReaders
	for _, k := range keys {
		m.scheduler.enqueueOrDrop(k, cause, routine)
	}
	m.noteMapping(s, e.Key, everyKey, keys, err)
	m.handleMappingError(s, e, err)
}

// handleDroppedObject handles a primary object that has left its store without
// being deleted. If its part has left the scope, the key is forgotten.
// Otherwise the part is moving to another watch. No event would report a
// deletion during the move, so the key is remembered until the part opens
// again.
func (m *mapper) handleDroppedObject(k Key) {
	// The key's strings may point into the object, which must not be kept alive.
	k.Key = k.Clone()
	m.scheduler.markDroppedOrForget(k)

	// The handler may be so far behind that the part has already opened.
	m.enqueueIfGone(k)
}

// enqueueIfGone queues a dropped key if its part is open, and its object has not
// come back. With an open part, the key no longer counts as dropped.
func (m *mapper) enqueueIfGone(k Key) {
	m.sources.withNamespace(k, func() {
		if m.scheduler.takeDropped(k) && m.sources.Object(k) == nil {
			m.scheduler.enqueueOrDrop(k, report.CauseWithoutObject(telemetry.ReasonScope), routine)
		}
	})
}

// isRemapped reports whether remap runs the mapping of s again when a part
// opens, and whether that mapping is retried after a failure. Neither is needed
// for a primary source, whose objects are their own keys, nor for one that maps
// to readers, which read again when they run.
func (s *addedSource) isRemapped() bool { return s.Map != nil && !s.Primary && !s.MapsToReaders }

// remap runs the mapping of a secondary source again after a part has opened.
// openParts has already queued the part's keys that have a primary object, so
// remap queues the other mapped keys.
func (m *mapper) remap(ctx context.Context, s *addedSource, p Part) {
	// First map the objects outside of the part that refer to it. If one of them
	// fails, its retry is enough, because only keys without an object are wanted.
	lacksObject := func(k Key) bool { return p.Has(k) && m.sources.Object(k) == nil }
	for _, objectKey := range s.references.to(p) {
		if object, exists := s.Informer.Store().Get(objectKey); exists && ctx.Err() == nil {
			m.remapObject(s, object, lacksObject)
		}
	}

	// Only a source with the same scope has objects that open with the part.
	if s.Informer.Scope() != p.source.Informer.Scope() {
		return
	}

	// The mappings of the part's own objects may have failed while it was
	// incomplete, so their keys in other parts are queued too.
	isUnqueued := func(k Key) bool { return !p.Has(k) || m.sources.Object(k) == nil }
	needsRound := false
	for _, object := range s.Informer.Store().InPart(p.name) {
		if ctx.Err() == nil {
			hasFailed := m.remapObject(s, object, isUnqueued)
			needsRound = needsRound || hasFailed
		}
	}

	// A failure may have left out any of those keys, as that of an event may.
	// RequeueAll would also queue the recent keys, which only events need.
	if needsRound {
		chans.TrySignal(m.roundRequested)
	}
}

// remapObject maps one object for remap, and queues its wanted keys. It returns
// true if the mapping has failed although it could read the object's namespace.
func (m *mapper) remapObject(s *addedSource, object *wire.Object, wanted func(Key) bool) (hasFailed bool) {
	switch err := m.enqueueKeysOf(s, object, telemetry.ReasonScope, wanted); {
	case err == nil:
	case isIncompleteNamespace(object.Key().Namespace, err):
		// That is not the mapping's fault, but keys may have been missed.
		m.handleMappingError(s, InitialEvent(object), err)
	default:
		m.options.OnProblem(mappingFailed, err)
		return true
	}
	return false
}

// opensWithKey reports whether an object of s enters and leaves the scope
// together with the key k.
func (m *mapper) opensWithKey(s *addedSource, objectKey watch.Key, k Key) bool {
	primary := m.sources.primaryOf(k)
	if primary == nil || s.Informer.Scope() != primary.Informer.Scope() {
		return false
	}
	return s.Informer.PartOf(objectKey.Namespace) == primary.Informer.PartOf(k.Namespace)
}

// noteReferences records the parts of the keys to which an event was mapped,
// except for the object's own part, in which remap finds it anyway.
func (m *mapper) noteReferences(s *addedSource, e informer.Event, keys []Key) {
	// The event handler removes the references of a deleted object: see addHandler.
	if !s.isRemapped() || e.New == nil {
		return
	}

	// No keys may only mean that a filter has stopped the event. The object may
	// still refer to the same keys, so the earlier references remain.
	if len(keys) == 0 {
		return
	}

	var parts []Part
	isNoted := map[Part]bool{}
	for _, k := range keys {
		primary := m.sources.primaryOf(k)
		hasParts := primary != nil && !primary.Informer.Scope().IsAll()
		if !hasParts || m.opensWithKey(s, e.Key, k) {
			continue
		}
		if p := primary.partOf(k.Namespace); !isNoted[p] {
			isNoted[p] = true
			parts = append(parts, p)
		}
	}
	s.references.set(e.Key, parts)
}

// handleMappingError handles the error of a mapping, which may be nil. A failed
// mapping may have left out any key, so all keys are queued. The exception is a
// mapping that could not read the namespace of its own object, if
// canDoWithoutMapping finds that harmless.
func (m *mapper) handleMappingError(s *addedSource, e informer.Event, err error) {
	switch {
	case err == nil:
	case !isIncompleteNamespace(e.Key.Namespace, err):
		m.requeueAll()
		m.options.OnProblem("mapping failed, reconciling all keys", err)
	case !m.canDoWithoutMapping(s, e.Key):
		// The namespace is entering or leaving the caches. The mapping is not at
		// fault, so no problem is reported.
		m.requeueAll()
	}
}

// canDoWithoutMapping reports whether it is harmless that the mapping of an
// object could not read the object's namespace.
func (m *mapper) canDoWithoutMapping(s *addedSource, objectKey watch.Key) bool {
	parts := m.sources.partsNamed(s.Informer.PartOf(objectKey.Namespace))

	// Find the part of the object's namespace in a primary source that has the
	// same scope as s.
	at := slices.IndexFunc(parts, func(p Part) bool {
		return p.source.Informer.Scope() == s.Informer.Scope()
	})
	switch {
	case at < 0:
		// No primary source shares the scope, so nothing repeats the mapping.
		return false
	case s.Informer.InScope(objectKey.Namespace):
		// A serial of 0 means that the part has yet to open. When it does, remap
		// repeats the mapping. If it is open already, nothing will.
		return m.sources.serialOf(parts[at]) == 0
	default:
		// The part has left with its keys. Only keys in other parts still matter.
		return !s.references.has(objectKey)
	}
}

// isIncompleteNamespace reports whether an error says that the stores cannot
// answer reads of a namespace: it is outside their scope, or they cannot answer
// yet.
func isIncompleteNamespace(namespace string, err error) bool {
	// A cluster-scoped object has no namespace that could be incomplete. In an
	// error, the empty namespace stands for a whole kind.
	if namespace == "" {
		return false
	}

	if outside, ok := errors.AsType[*informer.OutsideScopeError](err); ok {
		return outside.Namespace == namespace
	}
	notYet, ok := errors.AsType[*watch.NotYetError](err)
	return ok && notYet.Key.Namespace == namespace
}
