package informer

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/scope/placement"
)

// An informer's scope is the set of namespaces that it caches, and may change
// while it runs: a namespace may gain a label, or the process may gain a shard,
// which is the group of namespaces that belongs to one Lease.
//
// The scope consists of parts, which enter and leave as a whole. A part is a
// namespace, a shard, or all objects: see scope.Scope. It is stored either by a
// watcher of its own namespace, or by the shared watcher of all namespaces. A
// state machine, placement.Machine, decides which.
//
// This file passes the changes of the scope to that machine. Its other inputs
// are in scope_watcher.go. scope_step.go carries out its decisions, and
// scope_read.go answers the questions of readers.

// wholeKind is the name of the only part if the objects are not divided.
const wholeKind = ""

// partSet holds the parts of an informer and their watchers.
type partSet struct {
	informer *Informer
	source   protocol.Source
	scope    scope.Scope

	// isDivided is false if the only part is wholeKind, because the scope is
	// unlimited or the kind has no namespaces. It changes at most once, to false,
	// if an optional kind turns out to have no namespaces: see hasLostNamespaces.
	isDivided atomic.Bool

	// shards holds the shards that this process held at the last followShards. It
	// is nil before the first call, and without Scope.Shards.
	shards atomic.Pointer[[]int]

	// scopeChanges collects the changed namespaces that the machine has not been
	// told about yet. It is also signaled to wake run when a part that is leaving
	// may have no readers left: see scope_pins.go.
	scopeChanges *scope.Changes

	// listeners holds the subscribers of Informer.NotifyParts.
	listeners scope.Listeners

	// ctx is the context of run, and is nil before and after it. Informer.writing
	// guards it.
	ctx context.Context

	// goroutines counts the goroutines of all watchers. It grows only while ctx is
	// set, so that run can wait for it.
	goroutines sync.WaitGroup

	// The fields below change only in step, which holds Informer.writing and mu.
	// Either is enough to read them.
	mu       sync.RWMutex
	machine  *placement.Machine
	watchers map[string]*watcher // those of the machine, by their names
	pins     map[string]*pins    // of each readable part

	// isScopeKnown is set when the machine has had its first Update.
	isScopeKnown bool

	endedCounts reflector.Counts // of the watchers that have stopped

	// readable caches the result of ReadableParts. Each step clears it under mu.
	readable atomic.Pointer[ReadableParts]
}

// newPartSet returns a set that has no parts until the first followScope. It
// chooses from the form of the scope whether parts may share a watch.
func newPartSet(i *Informer, source protocol.Source) *partSet {
	s := &partSet{
		informer:     i,
		source:       source,
		scope:        i.options.Scope,
		scopeChanges: scope.NewChanges(),
		watchers:     map[string]*watcher{},
		pins:         map[string]*pins{},
	}

	s.isDivided.Store(!s.scope.IsAll() && s.divisibleSource().Namespaced())
	switch {
	case !s.hasNamespaceParts():
		// There is one part, or the parts are shards, which no request can select.
		s.machine = placement.New(placement.Always)
	case s.scope.Namespaces.IsFixed():
		// The user has named the namespaces, and RBAC may allow only these, so each
		// gets a watch of its own.
		s.machine = placement.New(placement.Never)
	default:
		// The set of namespaces may grow to hundreds, too many for a watch each.
		s.machine = placement.New(placement.WhenMany)
	}
	return s
}

// divisibleSource returns the source as a DivisibleSource. It may be called
// only if the scope is not the zero value: see Options.Scope.
func (s *partSet) divisibleSource() DivisibleSource { return s.source.(DivisibleSource) }

// hasNamespaceParts reports whether each part is a namespace.
func (s *partSet) hasNamespaceParts() bool {
	return s.isDivided.Load() && s.scope.Namespaces != nil
}

// partOf returns the name of the part that contains a namespace.
func (s *partSet) partOf(namespace string) string {
	switch {
	case !s.isDivided.Load(), namespace == "":
		return wholeKind
	case s.scope.Namespaces != nil:
		return namespace
	}
	return strconv.Itoa(s.scope.Shards.ShardOf(namespace))
}

// inScope reports whether the informer should cache a namespace. It consults
// Scope.Namespaces directly, so it sees a change of that set before the machine
// does. For shards it uses heldShards.
func (s *partSet) inScope(namespace string) bool {
	switch {
	case !s.isDivided.Load(), namespace == "":
		return true
	case s.scope.Namespaces != nil && !s.scope.Namespaces.Contains(namespace):
		return false
	case s.scope.Shards == nil:
		return true
	}
	return slices.Contains(s.heldShards(), s.scope.Shards.ShardOf(namespace))
}

// heldShards returns the shards of this process as of the last followShards.
func (s *partSet) heldShards() []int {
	if held := s.shards.Load(); held != nil {
		return *held
	}
	return nil
}

// wantedParts returns the parts that the informer should have. isKnown is false
// while Scope.Namespaces is still incomplete, as before the first list of the
// Namespaces that match a selector.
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
		stopListening := s.scope.Namespaces.Notify(s.scopeChanges)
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
		if task := s.informer.options.WhileRunning; task != nil {
			task(ctx)
		}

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

// startWatchers sets s.ctx, so that watchers start as soon as they are created.
// It also starts those that a step has created before Run.
func (s *partSet) startWatchers(ctx context.Context) {
	s.informer.writing.Lock()
	defer s.informer.writing.Unlock()
	s.ctx = ctx
	for _, w := range s.watchers {
		w.start()
	}
}

// followScope tells the machine how the scope has changed since the last call.
// Pass it to step, which takes the locks and carries out the effects.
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
		// The only part never leaves.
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

	// changed does not say in which direction a part has moved, or how often. So
	// report them all as having left, which the machine ignores for unknown parts,
	// and those that are in the scope now as having entered afterwards.
	entered := slices.DeleteFunc(slices.Clone(changed), func(name string) bool {
		return !s.wantsPart(name)
	})
	return s.machine.Update(changed, entered, time.Now())
}

// hasLostNamespaces reports whether an optional kind has turned out to be
// cluster-scoped, while the scope is still divided into parts. The next
// followScope then merges them into one.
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
	if len(moved) == 0 {
		return nil
	}

	// Without a set of namespaces, the shards themselves are the parts.
	if s.scope.Namespaces == nil {
		for _, shard := range moved {
			parts = append(parts, strconv.Itoa(shard))
		}
		return parts
	}

	// Otherwise the parts are the namespaces of the set that lie in those shards.
	// If the set is not known yet, followScope ignores the result.
	names, _ := s.scope.Namespaces.Names()
	return slices.DeleteFunc(names, func(name string) bool {
		return isUnchanged(s.scope.Shards.ShardOf(name))
	})
}

// DivisibleSource is a source that can be read one namespace at a time.
type DivisibleSource interface {
	protocol.Source

	// InNamespace returns the same selection in one namespace.
	InNamespace(namespace string) protocol.Source

	// Empty returns a source that needs the same RBAC permissions, but selects
	// almost no objects.
	Empty() protocol.Source

	// Namespaced reports whether the kind has namespaces. For an optional kind
	// that is a guess at first, and may become false when the server has the
	// kind.
	Namespaced() bool
}
