package controller

import (
	"context"
	"errors"
	"slices"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/scope"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
)

// The informers of a controller may have a scope, which is the same for all: see informer.NewScoped. A key needs its
// namespace in its primary source, and in all sources that are not primary. A reconcile holds it there. A key that is
// due without its namespace becomes idle, because all keys of a part are queued when it is complete.

// ScopeListener is a layer above the controller that keeps state for keys. Its methods are called one at a time.
type ScopeListener interface {
	// PartsOpened is called when the keys that has selects can be reconciled, after a time in which they could not.
	PartsOpened(has func(Key) bool)
	// PartsLeft is called after parts have left the scope. Covers tells their keys. It may change during the call.
	PartsLeft()
}

// ListenToScope adds a listener, before Run.
func (c *Controller) ListenToScope(l ScopeListener) { c.scopeListeners = append(c.scopeListeners, l) }

// neededInformers returns the informers with a scope that the keys of a primary source need.
func (c *Controller) neededInformers(primary *Source) []*informer.Informer {
	if !primary.Informer.Scoped() {
		return nil
	}
	needed := []*informer.Informer{primary.Informer}
	for _, s := range c.allSources() {
		if !s.Primary && s.Informer.Scoped() && !slices.Contains(needed, s.Informer) {
			needed = append(needed, s.Informer)
		}
	}
	return needed
}

// holdNamespace keeps the namespace of a key in the informers that it needs. ok is false if one of them lacks it.
// primary may be nil.
func (c *Controller) holdNamespace(primary *Source, k Key) (release func(), ok bool) {
	if primary == nil || !primary.Informer.Scoped() {
		return func() {}, true
	}
	var held []func()
	release = func() {
		for _, release := range held {
			release()
		}
	}
	for _, i := range c.neededInformers(primary) {
		one, ok := i.Hold(k.Namespace)
		if !ok {
			release()
			return nil, false
		}
		held = append(held, one)
	}
	return release, true
}

// WithNamespace calls f while the stores have the namespace of a key, and reports whether it has done so. At other
// times the lack of an object means nothing.
func (c *Controller) WithNamespace(k Key, f func()) bool {
	release, ok := c.holdNamespace(c.primarySourceOf(k), k)
	if ok {
		defer release()
		f()
	}
	return ok
}

// HasNamespace reports whether the stores have the namespace of a key now.
func (c *Controller) HasNamespace(k Key) bool { return c.WithNamespace(k, func() {}) }

// partID names a part of the informer of a primary source.
type partID struct {
	source *Source
	name   string
}

// serialsOfParts returns a number for each part. It is 0 while the keys of the part cannot be reconciled, and new after that.
func (c *Controller) serialsOfParts() map[partID]uint64 {
	serials := map[partID]uint64{}
	for _, s := range c.primarySources() {
		needed := c.neededInformers(s)
		if len(needed) == 0 {
			continue
		}
		for _, name := range s.Informer.Parts() {
			serials[partID{s, name}] = sumOfSerials(needed, name)
		}
	}
	return serials
}

func sumOfSerials(informers []*informer.Informer, part string) (sum uint64) {
	for _, i := range informers {
		serial := i.Serial(part)
		if serial == 0 {
			return 0
		}
		sum += serial
	}
	return sum
}

// followScope queues the keys of the parts that open, and forgets those of the parts that leave, until ctx ends. known
// has the parts whose keys the terms find.
func (c *Controller) followScope(ctx context.Context, known map[partID]uint64) {
	for {
		select {
		case <-c.partsChanged:
		case <-ctx.Done():
			return
		}
		serials := c.serialsOfParts()
		opened := map[partID]bool{}
		for id, serial := range serials {
			if serial != 0 && serial != known[id] {
				opened[id] = true
			}
		}
		if len(opened) > 0 {
			c.openParts(ctx, opened)
		}
		for id := range known {
			if _, stays := serials[id]; !stays {
				c.forgetKeysOutsideScope()
				break
			}
		}
		known = serials
	}
}

// openParts queues all keys of some parts as routine work.
func (c *Controller) openParts(ctx context.Context, opened map[partID]bool) {
	has := func(k Key) bool {
		s := c.primarySourceOf(k)
		return s != nil && s.Informer.Scoped() && opened[partID{s, s.Informer.PartOf(k.Namespace)}]
	}
	for _, l := range c.scopeListeners {
		l.PartsOpened(has)
	}
	c.enqueueObjects(has, observe.ReasonScope)

	names := map[string]bool{}
	for id := range opened {
		names[id.name] = true
	}
	for _, s := range c.allSources() {
		if s.Primary || s.Map == nil || s.Read {
			continue
		}
		for object := range s.Informer.Store().All() {
			if ctx.Err() != nil {
				return
			}
			isOpened := s.Informer.Scoped() && names[s.Informer.PartOf(object.Key().Namespace)]
			if isOpened || !s.Informer.Scoped() {
				c.enqueueKeysOf(s, object, observe.ReasonScope, func(k Key) bool {
					if has(k) {
						return c.Object(k) == nil
					}
					return isOpened // its mapping may have failed while the part was incomplete
				})
			}
		}
	}
}

// handleScopeEvent handles an object that has entered or left the scope. That concerns the keys of other namespaces
// like a change. followScope sees to those of its own.
func (c *Controller) handleScopeEvent(s *Source, cause observe.Cause, e informer.Event) {
	if s.Primary {
		return
	}
	keys, err := c.mapEvent(s, cause.Kind, e)
	cause.Read = s.Read
	for _, k := range keys {
		if k.Namespace != e.Key.Namespace {
			c.enqueue(k, cause, routine)
		}
	}
	c.handleMappingError(e, err)
}

// handleMappingError queues all keys after an error of a mapping. err may be nil. A mapping may fail to read the
// namespace of its object while that is incomplete. openParts repeats it then.
func (c *Controller) handleMappingError(e informer.Event, err error) {
	if err == nil || isIncompleteNamespace(e.Key.Namespace, err) {
		return
	}
	c.RequeueAll()
	c.options.OnProblem("mapping failed, reconciling all keys", err)
}

// isIncompleteNamespace reports whether an error says that a namespace is not in the stores.
func isIncompleteNamespace(namespace string, err error) bool {
	unreadable, ok := errors.AsType[*informer.UnreadableError](err)
	return ok && unreadable.Namespace == namespace
}

// forgetKeysOutsideScope makes the keys idle whose parts have left.
func (c *Controller) forgetKeysOutsideScope() {
	for _, k := range c.keysWithState() {
		c.mu.Lock() // if the part returns, Enqueue comes later
		if !c.coversLocked(k) {
			c.forgetLocked(k)
		}
		c.mu.Unlock()
	}
	c.observers.forgetAll(func(k Key) bool { return !c.Covers(k) })
	for _, l := range c.scopeListeners {
		l.PartsLeft()
	}
}

// ShardsOf returns the shards of an Elector as the rule of a scope, or nil unless it divides the cache. e may be nil.
func ShardsOf(e *replicas.Elector) scope.Shards {
	if e == nil || !e.DividesCache() {
		return nil
	}
	return electorShards{e}
}

// electorShards implements scope.Shards. A process has a shard until it has released the Lease, or sees another holder.
// So the shard outlasts the last reconcile of its term, and a late renewal.
type electorShards struct{ elector *replicas.Elector }

func (s electorShards) ShardOf(namespace string) int {
	return s.elector.ShardOf(watch.Key{Namespace: namespace})
}

func (s electorShards) Held() (shards []int, changed <-chan struct{}) {
	changed = s.elector.StatusChanged()
	status := s.elector.Status()
	for shard, l := range status.Leases {
		if l.Working || l.Holder == status.Identity {
			shards = append(shards, shard)
		}
	}
	return shards, changed
}
