package informer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file passes the changes of the scope to the state machine of package
// placement, and carries out its effects. The machine's other inputs are in
// scope_watcher.go, and the queries of readers in scope_pins.go.

// wholeKind is the name of the only part if the objects are not divided.
const wholeKind = ""

// partSet has the parts of an informer, and their watchers.
type partSet struct {
	informer *Informer
	source   protocol.Source
	scope    Scope

	// isDivided is false if the only part is wholeKind. It changes at most once:
	// see DivisibleSource.Namespaced.
	isDivided atomic.Bool

	// shards has the shards that this process held at the last followShards. It
	// is nil before the first call, and without Scope.Shards.
	shards atomic.Pointer[[]int]

	// scopeChanges collects the changed namespaces that the machine has not been
	// told about yet. It also wakes run when a leaving part loses its last pin.
	scopeChanges *Changes

	listeners  listeners       // of NotifyParts
	goroutines sync.WaitGroup  // grows only while ctx is set
	ctx        context.Context // nil unless run runs; Informer.writing guards it

	// The fields below change only in step, which holds Informer.writing and mu.
	// Either is enough to read them.
	mu       sync.RWMutex
	machine  *placement.Machine
	watchers map[string]*watcher // those of the machine, by their names
	pins     map[string]*pins    // of each readable part

	// isScopeKnown is set when the machine has had its first Update.
	isScopeKnown bool

	endedCounts reflector.Counts // of the watchers that have stopped
}

func newPartSet(i *Informer, source protocol.Source, scope Scope) *partSet {
	s := &partSet{
		informer:     i,
		source:       source,
		scope:        scope,
		scopeChanges: NewChanges(),
		watchers:     map[string]*watcher{},
		pins:         map[string]*pins{},
	}

	s.isDivided.Store(!scope.IsAll() && s.divisibleSource().Namespaced())
	switch {
	case !s.hasNamespaceParts():
		s.machine = placement.New(placement.Always)
	case scope.Namespaces.isFixed:
		s.machine = placement.New(placement.Never)
	default:
		s.machine = placement.New(placement.WhenMany)
	}
	return s
}

// divisibleSource returns the source as a DivisibleSource. It may be called
// only if the scope is not the zero value: see Options.Scope.
func (s *partSet) divisibleSource() DivisibleSource { return s.source.(DivisibleSource) }

// hasNamespaceParts reports whether each part is a namespace.
func (s *partSet) hasNamespaceParts() bool { return s.isDivided.Load() && s.scope.Namespaces != nil }

// partOf returns the name of the part that has a namespace.
func (s *partSet) partOf(namespace string) string {
	switch {
	case !s.isDivided.Load(), namespace == "":
		return wholeKind
	case s.scope.Namespaces != nil:
		return namespace
	}
	return strconv.Itoa(s.scope.Shards.ShardOf(namespace))
}

// inScope reports whether the informer should have a namespace. It sees a
// change of the set before the machine does.
func (s *partSet) inScope(namespace string) bool {
	switch {
	case !s.isDivided.Load(), namespace == "":
		return true
	case s.scope.Namespaces != nil && !s.scope.Namespaces.has(namespace):
		return false
	}
	return s.scope.Shards == nil || slices.Contains(s.heldShards(), s.scope.Shards.ShardOf(namespace))
}

func (s *partSet) heldShards() []int {
	if held := s.shards.Load(); held != nil {
		return *held
	}
	return nil
}

// wantedParts returns the parts that the informer should have, unless they are
// not known yet.
func (s *partSet) wantedParts() (names []string, isKnown bool) {
	switch {
	case !s.isDivided.Load():
		return []string{wholeKind}, true
	case s.scope.Namespaces != nil:
		names, isKnown = s.scope.Namespaces.Names()
		return slices.DeleteFunc(names, func(name string) bool { return !s.inScope(name) }), isKnown
	}
	for _, shard := range s.heldShards() {
		names = append(names, strconv.Itoa(shard))
	}
	return names, true
}

// run keeps the parts equal to the scope until ctx ends. It returns when the
// watchers have stopped.
func (s *partSet) run(ctx context.Context) {
	if s.scope.Namespaces != nil {
		stopListening := s.scope.Namespaces.listeners.add(s.scopeChanges)
		defer stopListening()
	}

	s.startWatchers(ctx)
	for ctx.Err() == nil {
		// Take the channel before followScope reads the shards, so that no change
		// falls between the two.
		var shardsChanged <-chan struct{}
		if s.scope.Shards != nil {
			_, shardsChanged = s.scope.Shards.Held()
		}

		s.step(s.followScope)
		s.step(s.releaseUnpinned)

		select {
		case <-s.scopeChanges.Ready():
		case <-shardsChanged:
		case <-ctx.Done():
		}
	}

	// A step that has not seen the end of ctx may still start a goroutine. Rule
	// that out before waiting for them.
	s.informer.writing.Lock()
	s.ctx = nil
	s.informer.writing.Unlock()
	s.goroutines.Wait()
}

// startWatchers runs the watchers that exist, and lets later ones run.
func (s *partSet) startWatchers(ctx context.Context) {
	s.informer.writing.Lock()
	defer s.informer.writing.Unlock()
	s.ctx = ctx
	for _, w := range s.watchers {
		w.start()
	}
}

// followScope tells the machine how the scope has changed since the last call.
// It is an input for step.
func (s *partSet) followScope() []placement.Effect {
	changed := s.scopeChanges.Take()
	switch {
	case s.hasLostNamespaces():
		// Namespaces mean nothing for this kind, so one part replaces all others.
		s.isDivided.Store(false)
		s.isScopeKnown = true
		s.machine.ShareAlways()
		return s.machine.Update(s.machine.Parts(), []string{wholeKind}, time.Now())
	case s.isScopeKnown && !s.isDivided.Load():
		return nil
	}

	changed = append(changed, s.followShards()...)

	// The first Update must have the whole scope, or the informer could count as
	// synced with only some of its parts.
	if !s.isScopeKnown {
		wanted, isKnown := s.wantedParts()
		if !isKnown {
			return nil
		}
		s.isScopeKnown = true
		return s.machine.Update(nil, wanted, time.Now())
	}

	// A part that has changed and is in the scope has entered, or has left and
	// returned.
	entered := slices.DeleteFunc(slices.Clone(changed), func(name string) bool {
		return !s.wantsPart(name)
	})
	return s.machine.Update(changed, entered, time.Now())
}

// hasLostNamespaces reports whether an optional kind has turned out to have no
// namespaces, and the machine does not know that.
func (s *partSet) hasLostNamespaces() bool {
	return s.isDivided.Load() && !s.divisibleSource().Namespaced()
}

// wantsPart is like inScope, but takes the name of a part.
func (s *partSet) wantsPart(name string) bool {
	if s.scope.Namespaces != nil {
		return s.inScope(name)
	}
	return slices.ContainsFunc(s.heldShards(), func(shard int) bool {
		return strconv.Itoa(shard) == name
	})
}

// followShards updates s.shards, and returns the parts that belong to the
// shards that this process has gained or lost.
func (s *partSet) followShards() (parts []string) {
	if s.scope.Shards == nil {
		return nil
	}

	before := s.heldShards()
	held, _ := s.scope.Shards.Held()
	s.shards.Store(&held)

	isUnchanged := func(shard int) bool {
		return slices.Contains(before, shard) == slices.Contains(held, shard)
	}
	moved := slices.DeleteFunc(slices.Concat(before, held), isUnchanged)
	if s.scope.Namespaces == nil || len(moved) == 0 {
		for _, shard := range moved {
			parts = append(parts, strconv.Itoa(shard))
		}
		return parts
	}

	names, _ := s.scope.Namespaces.Names()
	return slices.DeleteFunc(names, func(name string) bool {
		return isUnchanged(s.scope.Shards.ShardOf(name))
	})
}

// releaseUnpinned drops the parts that are Leaving and that nobody reads any
// more. It is an input for step.
func (s *partSet) releaseUnpinned() (effects []placement.Effect) {
	for _, name := range s.machine.Leaving() {
		if isZero := s.pins[name].wakeAtZero(); isZero {
			effects = append(effects, s.machine.Release(name)...)
		}
	}
	return effects
}

// step calls a function that gives the machine an input, and carries out the
// effects. No store changes meanwhile.
func (s *partSet) step(input func() []placement.Effect) {
	s.informer.writing.Lock()
	defer s.informer.writing.Unlock()
	s.stepLocked(input)
}

// stepLocked is step for a caller that holds Informer.writing exclusively.
func (s *partSet) stepLocked(input func() []placement.Effect) {
	i := s.informer
	defer i.notifyChange()
	defer i.settleDelivered()
	i.mu.Lock()
	defer i.mu.Unlock()

	// Readers are locked out only for the input, because they see the same
	// objects before and after the effects.
	s.mu.Lock()
	effects := input()
	watchers := make([]*watcher, len(effects))
	for at, e := range effects {
		watchers[at] = s.updateTables(e)
	}
	s.mu.Unlock()

	for at, e := range effects {
		s.perform(e, watchers[at])
	}
	s.markSyncedIfDue()
	i.wakeHandlers()
}

// updateTables makes s.watchers and s.pins agree with the machine, and returns
// the watcher of the effect. The caller holds mu.
func (s *partSet) updateTables(e placement.Effect) *watcher {
	w := s.watchers[e.Watch]
	switch e.Kind {
	case placement.Start:
		w = newWatcher(s, e.Watch)
		s.watchers[e.Watch] = w
	case placement.Stop:
		delete(s.watchers, e.Watch)
		s.endedCounts = addCounts(s.endedCounts, w.reflector.Status().Counts)
	case placement.Open:
		for _, name := range e.Parts {
			if s.pins[name] == nil {
				s.pins[name] = newPins(s.scopeChanges)
			}
		}
	case placement.Drop:
		for _, name := range e.Parts {
			delete(s.pins, name)
		}
	}

	// Announce the change under mu, so that whoever reads the new state also
	// finds the announcement.
	if e.Kind == placement.Open || e.Kind == placement.Drop {
		s.listeners.announce(e.Parts...)
	}
	return w
}

// perform does the work of an effect that readers need not wait for. The caller
// holds Informer.writing and Informer.mu, but not s.mu.
func (s *partSet) perform(e placement.Effect, w *watcher) {
	switch e.Kind {
	case placement.Start:
		w.start()
	case placement.Stop:
		s.stop(w)
	case placement.Relist:
		w.requestList()
	case placement.Join:
		for _, name := range e.Parts {
			w.startJoin(name)
		}
	case placement.Show:
		s.show(w.objectsOf(e.Parts))
	case placement.Close:
		// Wake run, which releases the part once it has no pins.
		s.scopeChanges.add()
	case placement.Hide:
		for _, object := range w.objectsOf(e.Parts) {
			s.informer.pushChange(delta.Change{
				Key:   object.Key(),
				Old:   object,
				Cause: watch.CauseScope,
			})
		}
	case placement.Drop:
		w.drop(e.Parts)
	}
}

// show passes objects to the handlers: the newest first, as for the keys of a
// first list.
func (s *partSet) show(objects []*wire.Object) {
	slices.SortFunc(objects, func(a, b *wire.Object) int {
		newestFirst := cmp.Compare(b.Version().Number(), a.Version().Number())
		return cmp.Or(newestFirst, a.Key().Compare(b.Key()))
	})

	cause := watch.CauseInitial
	if chans.IsClosed(s.informer.synced) {
		cause = watch.CauseScope
	}
	for _, object := range objects {
		s.informer.pushChange(delta.Change{Key: object.Key(), New: object, Cause: cause})
	}
}

// stop ends a watcher that the machine no longer needs.
func (s *partSet) stop(w *watcher) {
	w.stop()

	// The namespace may return on the shared watch, which may be behind this one.
	// Its objects must not go back in time then.
	if shared := s.watchers[placement.Shared]; shared != nil && w.name != placement.Shared {
		shared.setFloor(w.name, w.reached)
	}

	// If w had found an optional kind unavailable and other watchers replace it,
	// the kind may be available now: it is cluster-scoped, or RBAC allows only
	// watches per namespace. The first lists of the new watchers do not report
	// that to the handlers.
	isUnavailable := func(w *watcher) bool { return w.unavailable.Load() != nil }
	isReplaced := w.name == placement.Shared || !s.isDivided.Load()
	if isReplaced && isUnavailable(w) {
		others := slices.Collect(maps.Values(s.watchers))
		if !slices.ContainsFunc(others, isUnavailable) {
			s.informer.markMissedChanges()
		}
	}
}

// updateSynced is called when the status of a watch reports its first list. The
// machine knows of that list already, so an empty step is enough to reach
// markSyncedIfDue.
func (s *partSet) updateSynced() {
	s.step(func() []placement.Effect { return nil })
}

// markSyncedIfDue closes Informer.synced when the machine is synced, and the
// status of each watch says so too.
func (s *partSet) markSyncedIfDue() {
	i := s.informer
	if chans.IsClosed(i.synced) || !s.machine.IsSynced() {
		return
	}

	for name, w := range s.watchers {
		hasListed := s.machine.IsRequired(name) || s.machine.HasReadableParts(name)
		if hasListed && !chans.IsClosed(w.reflector.Synced()) {
			return
		}
	}

	close(i.synced)
	for _, h := range i.handlers {
		h.fifo.Mark(h.synced)
	}
}

// allWatchers returns the running watchers.
func (s *partSet) allWatchers() []*watcher {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.watchers))
}

// watchersFor returns the watchers that receive the events of a namespace, its
// own watcher first. The shared one is included even if it ignores these events
// now, because the namespace may join it later.
func (s *partSet) watchersFor(namespace string) (found []*watcher) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	if own := s.watchers[namespace]; own != nil && namespace != placement.Shared {
		found = append(found, own)
	}
	if shared := s.watchers[placement.Shared]; shared != nil && !shared.isRetired.Load() {
		found = append(found, shared)
	}
	return found
}

// watcherOf returns the watcher of a part if readers see its objects, or nil.
// The caller holds mu.
func (s *partSet) watcherOf(name string) *watcher {
	if p := s.machine.Part(name); p.State.IsVisible() {
		return s.watchers[p.Watch]
	}
	return nil
}

// eachWatcherOf calls f for the watchers that may have visible objects of a
// namespace. "" stands for all. It holds mu meanwhile, so each part is
// complete, or left out.
func (s *partSet) eachWatcherOf(namespace string, f func(*watcher)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.eachWatcherOfLocked(namespace, f)
}

// eachWatcherOfLocked is eachWatcherOf for a caller that holds mu.
func (s *partSet) eachWatcherOfLocked(namespace string, f func(*watcher)) {
	if namespace != "" || !s.isDivided.Load() {
		if w := s.watcherOf(s.partOf(namespace)); w != nil {
			f(w)
		}
		return
	}

	for name, w := range s.watchers {
		if w.hasSeveralParts() || s.watcherOf(name) == w {
			f(w)
		}
	}
}

// collect returns the visible objects among those that read returns for each
// watcher of a namespace.
func (s *partSet) collect(namespace string, read func(*watcher) []*wire.Object) (all []*wire.Object) {
	s.eachWatcherOf(namespace, func(w *watcher) {
		objects := s.keepVisible(w, read(w))
		if all == nil {
			all = objects
		} else {
			all = append(all, objects...)
		}
	})
	return all
}

// keepVisible removes the objects of a watcher that readers must not see. The
// caller holds mu.
func (s *partSet) keepVisible(w *watcher, objects []*wire.Object) []*wire.Object {
	if !w.hasSeveralParts() {
		return objects
	}
	return slices.DeleteFunc(objects, func(o *wire.Object) bool {
		return s.watcherOf(s.partOf(o.Key().Namespace)) != w
	})
}

// isVisible reports whether handlers get the changes of a key. The caller holds
// writing.
func (i *Informer) isVisible(k watch.Key) bool {
	return i.parts.machine.Part(i.parts.partOf(k.Namespace)).State.IsVisible()
}
