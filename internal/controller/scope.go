package controller

import (
	"context"
	"iter"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
)

// The scope of an informer is the set of namespaces that it caches at the
// moment. Namespaces enter and leave it in parts. A part is a single namespace,
// or a shard: all namespaces that one Lease stands for.
//
// A key can be reconciled only while its part is open. That means that the part
// is cached by the key's primary source, and by the secondary sources with the
// same scope, apart from those that isLeftOutOf excuses. The reconcile pins the
// namespace in these informers, so that it cannot leave meanwhile.
//
// Suppose that the namespace "a" enters the scope of a controller that watches
// Deployments and their pods:
//
//	the Deployments are listed   a/web cannot run, and is dropped if it is due
//	the pods are listed too      the part opens, and all its keys are queued
//	"a" leaves the scope         its keys are forgotten
//
// The cost of opening a part depends only on the size of that part.

// Part is a namespace or a shard of one primary source.
type Part struct {
	source *Source
	name   string
}

// partOf returns the part of a primary source to which a namespace belongs.
func (s *Source) partOf(namespace string) Part {
	return Part{source: s, name: s.Informer.PartOf(namespace)}
}

// Has reports whether a key belongs to the part.
func (p Part) Has(k Key) bool {
	return p.source.selects(k) && p.source.Informer.PartOf(k.Namespace) == p.name
}

// Objects iterates over the objects of the part with their keys, in no
// particular order.
func (p Part) Objects() iter.Seq2[Key, *wire.Object] {
	return func(yield func(Key, *wire.Object) bool) {
		for _, object := range p.source.Informer.Store().InPart(p.name) {
			if !yield(p.source.keyOf(object.Key()), object) {
				return
			}
		}
	}
}

// Namespace returns the name of the part, and reports whether the part is a
// namespace rather than a shard.
func (p Part) Namespace() (string, bool) {
	return p.name, p.source.Informer.Scope().Namespaces != nil
}

// ScopeListener is implemented by a layer (a wrapper around Reconcile) that
// keeps state for keys. Its methods are called one at a time.
type ScopeListener interface {
	// PartOpened is called when the keys of a part can be reconciled, after a
	// time in which they could not.
	PartOpened(Part)
	// PartLeft is called at least once after a part has left the scope. The part
	// may enter it again during the call, so ask Controller.Covers before
	// dropping the state of a key.
	PartLeft(Part)
}

// ListenToScope adds a listener, before Run.
func (c *Controller) ListenToScope(l ScopeListener) {
	c.scopeListeners = append(c.scopeListeners, l)
}

// neededInformers returns the informers that must cache a part before its keys
// can run. It returns none if the scope is all namespaces, because then no
// namespace can leave.
func (c *Controller) neededInformers(p Part) []*informer.Informer {
	primary := p.source
	primaryScope := primary.Informer.Scope()
	if primaryScope.IsAll() {
		return nil
	}

	needed := []*informer.Informer{primary.Informer}
	for _, s := range c.allSources() {
		isNeeded := !s.Primary && s.Informer.Scope() == primaryScope && !s.isLeftOutOf(p)
		if isNeeded && !slices.Contains(needed, s.Informer) {
			needed = append(needed, s.Informer)
		}
	}
	return needed
}

// isLeftOutOf reports whether the keys of a part run without waiting for s.
// That is so if s has not synced or cannot list the part, provided that
// reconciles read s. Such a read fails until s can answer, so only the keys
// that need s wait for it.
func (s *Source) isLeftOutOf(p Part) bool {
	if isReadByReconcile := s.Form != nil; !isReadByReconcile {
		return false
	}
	return !chans.IsClosed(s.Informer.Synced()) || s.Informer.CannotList(p.name)
}

// pinNamespace keeps the namespace of a key in the informers that it needs,
// until unpin is called. If one of them lacks it, ok is false and nothing is
// pinned. primary is the source that selects the key. If it is nil, there is
// nothing to pin.
func (c *Controller) pinNamespace(primary *Source, k Key) (unpin func(), ok bool) {
	unpin = func() {}
	if primary == nil {
		return unpin, true
	}

	for _, i := range c.neededInformers(primary.partOf(k.Namespace)) {
		unpinOthers := unpin
		unpinThis, ok := i.Pin(k.Namespace)
		if !ok {
			unpinOthers()
			return nil, false
		}
		unpin = func() {
			unpinThis()
			unpinOthers()
		}
	}
	return unpin, true
}

// withNamespace calls f with the namespace of a key pinned in the stores, so
// that f can trust the absence of an object. If the stores lack the namespace,
// it returns false without calling f.
func (c *Controller) withNamespace(k Key, f func()) bool {
	unpin, ok := c.pinNamespace(c.primarySourceOf(k), k)
	if ok {
		defer unpin()
		f()
	}
	return ok
}

// HasNamespace reports whether the stores have the namespace of a key now.
func (c *Controller) HasNamespace(k Key) bool { return c.withNamespace(k, func() {}) }

// serialOf returns 0 while a part is not open, and a different number each time
// that it opens. By comparing these numbers, handlePartChanges notices even a
// part that has closed and opened again since it last looked.
func (c *Controller) serialOf(p Part) (hash uint64) {
	for _, i := range c.neededInformers(p) {
		serial, _ := i.Serial(p.name)
		if serial == 0 {
			return 0
		}

		// Hash the serials, because a plain sum could repeat an earlier result
		// when a source is left out.
		const prime = 1_000_003
		hash = hash*prime + serial
	}
	return hash
}

// allParts stands for all parts in place of the name of one, as it does in
// informer.Informer.NotifyParts.
const allParts = ""

// partsNamed returns the parts with the given names, for each primary source
// that does not watch all namespaces. A name may be allParts.
func (c *Controller) partsNamed(names ...string) (parts []Part) {
	for _, s := range c.primarySources() {
		if s.Informer.Scope().IsAll() {
			continue
		}
		all := names
		if slices.Contains(names, allParts) {
			all = slices.Concat(names, s.Informer.Parts())
		}
		for _, name := range all {
			parts = append(parts, Part{source: s, name: name})
		}
	}
	return parts
}

// partTable is the state of followScope.
type partTable struct {
	changes *scope.Changes     // the names of the parts that have changed
	flushes chan chan struct{} // the requests of flushScopeChanges

	// serials holds the result of serialOf at the time when the keys of each part
	// were last queued. After noteOpenParts, only followScope uses it.
	serials map[Part]uint64
}

// noteOpenParts records the parts that are open at the start. Term.begin queues
// their keys, so followScope need not. Call it before followScope.
func (c *Controller) noteOpenParts() {
	c.parts.serials = map[Part]uint64{}
	for _, p := range c.partsNamed(allParts) {
		c.parts.serials[p] = c.serialOf(p)
	}
}

// followScope calls handlePartChanges after each change, until ctx ends.
func (c *Controller) followScope(ctx context.Context) {
	for {
		select {
		case <-c.parts.changes.Ready():
			c.handlePartChanges(ctx)
		case flushed := <-c.parts.flushes:
			c.handlePartChanges(ctx)
			close(flushed)
		case <-ctx.Done():
			return
		}
	}
}

// flushScopeChanges waits until followScope has handled the changes of the
// scope so far, or until ctx ends. Once followScope has taken the request, it
// always answers.
func (c *Controller) flushScopeChanges(ctx context.Context) {
	flushed := make(chan struct{})
	select {
	case c.parts.flushes <- flushed:
		<-flushed
	case <-ctx.Done():
	}
}

// handlePartChanges queues the keys of the parts that have opened, and forgets
// those of the parts that have left.
func (c *Controller) handlePartChanges(ctx context.Context) {
	var opened []Part
	for _, p := range c.partsNamed(c.parts.changes.Take()...) {
		if _, exists := p.source.Informer.Serial(p.name); !exists {
			delete(c.parts.serials, p)
			c.forgetPart(p)
			continue
		}
		if serial := c.serialOf(p); serial != 0 && serial != c.parts.serials[p] {
			c.parts.serials[p] = serial
			opened = append(opened, p)
		}
	}
	c.openParts(ctx, opened)
}

// openParts queues all keys of some parts as routine work.
func (c *Controller) openParts(ctx context.Context, opened []Part) {
	var listed []listedObject
	for _, p := range opened {
		for _, l := range c.scopeListeners {
			l.PartOpened(p)
		}
		for _, object := range p.Objects() {
			listed = append(listed, listedObject{source: p.source, object: object})
		}
	}
	c.enqueueListed(listed, telemetry.ReasonScope)

	// The keys without an object remain: those whose object was deleted while the
	// part was closed, and those to which other sources map.
	for _, p := range opened {
		for _, k := range keysIn(c, &c.dropped, p) {
			c.withNamespace(k, func() { c.enqueueIfGone(k) })
		}
		for _, s := range c.allSources() {
			if s.isRemapped() {
				c.remap(ctx, s, p)
			}
		}
	}
}

// handleScopeEvent handles the event of an object that has entered or left the
// scope. If the object is secondary, and maps to keys in other parts, these
// keys are queued, because their reconciles now see something else. The keys in
// the object's own part are left to followScope.
func (c *Controller) handleScopeEvent(s *Source, cause telemetry.Cause, e informer.Event) {
	if s.Primary {
		if e.New == nil {
			c.handleDroppedObject(s.keyOf(e.Key))
		}
		return
	}

	keys, err := c.mapEvent(s, cause.Kind, e)
	keys = slices.DeleteFunc(keys, func(k Key) bool { return c.opensWithKey(s, e.Key, k) })
	cause.IsViaRead = s.MapsToReaders
	for _, k := range keys {
		c.enqueueOrDrop(k, cause, routine)
	}
	c.noteMapping(s, e.Key, everyKey, keys, err)
	c.handleMappingError(s, e, err)
}

// handleDroppedObject handles a primary object that has left its store without
// being deleted. If its part has left the scope, the key is forgotten.
// Otherwise the part is moving to another watch. No event would report a
// deletion during the move, so the key is remembered until the part opens
// again.
func (c *Controller) handleDroppedObject(k Key) {
	// The key's strings may point into the object, which must not be kept alive.
	k.Key = k.Clone()
	c.mu.Lock()
	if c.coversLocked(k) {
		c.dropped.Set(k, struct{}{})
	} else {
		c.forgetLocked(k)
	}
	c.mu.Unlock()

	// The handler may be so far behind that the part has already opened.
	c.withNamespace(k, func() { c.enqueueIfGone(k) })
}

// enqueueIfGone takes a key from Controller.dropped, and queues it if its object
// has not come back.
func (c *Controller) enqueueIfGone(k Key) {
	c.mu.Lock()
	_, wasDropped := c.dropped.Get(k)
	c.dropped.Delete(k)
	c.mu.Unlock()

	if wasDropped && c.Object(k) == nil {
		c.enqueueOrDrop(k, CauseWithoutObject(telemetry.ReasonScope), routine)
	}
}

// keysIn returns the keys of a part in a map that c.mu guards.
func keysIn[V any](c *Controller, m *resourcekey.Map[V], p Part) []Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	return m.In(p)
}

// ForgetIfOutside calls Forget unless the controller covers the key. A primary
// source without a Map has no event handler here, so its owner must call
// ForgetIfOutside for each object that leaves the scope.
func (c *Controller) ForgetIfOutside(k Key) {
	// Check and forget under one lock. Otherwise the part could enter the scope
	// again in between, and its key would be queued and then wrongly forgotten.
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.coversLocked(k) {
		c.forgetLocked(k)
	}
}

// forgetPart handles a part that has left the scope. It forgets the part's keys
// that have no object, and calls the listeners. The keys with an object are
// left to handleDroppedObject.
//
// A key that has no object and has never run is in none of the maps. It stays
// in the queue until it is due, and beginReconcile then drops it.
func (c *Controller) forgetPart(p Part) {
	for _, k := range slices.Concat(keysIn(c, &c.unfinishedAbsent, p), keysIn(c, &c.dropped, p)) {
		c.ForgetIfOutside(k)
	}
	for _, l := range c.scopeListeners {
		l.PartLeft(p)
	}
}
