package informer

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// Scope says which namespaces an informer has. The zero value has all that its
// source selects. Scopes are comparable.
//
// A scope consists of parts, which enter and leave as a whole. With Namespaces,
// each namespace is a part. With Shards alone, each shard is one. Otherwise,
// and for a kind without namespaces, there is just one part. Package placement
// decides which watcher stores each part.
//
// A part that enters is listed, and handlers get its objects as Added events
// with watch.CauseScope. A part that leaves stays readable while it is pinned.
// After that, handlers get Deleted events with the same cause, although the
// objects still exist on the server.
type Scope struct {
	// Namespaces limits the scope to a set. It may be nil.
	Namespaces *NamespaceSet

	// Shards limits the scope to the namespaces in the shards of this process. It
	// may be nil.
	Shards Shards
}

// Shards divides the namespaces among processes. An implementation must be
// comparable.
type Shards interface {
	// ShardOf returns the shard of a namespace. It must not block.
	ShardOf(namespace string) int

	// Held returns the shards of this process, and a channel that is closed when
	// they may have changed.
	Held() (shards []int, changed <-chan struct{})
}

// IsAll reports whether the scope leaves nothing out.
func (s Scope) IsAll() bool { return s == Scope{} }

// String returns a text such as "namespaces with team=web in own shards", or ""
// if the scope leaves nothing out.
func (s Scope) String() string {
	switch {
	case s.IsAll():
		return ""
	case s.Namespaces == nil:
		return "namespaces in own shards"
	case s.Shards == nil:
		return s.Namespaces.description
	}
	return s.Namespaces.description + " in own shards"
}

// NamespaceSet is a set of namespaces that informers follow. It is safe for
// concurrent use.
type NamespaceSet struct {
	description string
	isFixed     bool // RBAC may allow only these namespaces, so no request is cluster-wide
	listeners   listeners

	mu      sync.RWMutex
	names   map[string]bool
	isKnown bool // informers wait until it is set
}

// NamedNamespaces returns a set that never changes. Each of its namespaces has
// a watch of its own.
func NamedNamespaces(names []string) *NamespaceSet {
	s := &NamespaceSet{
		description: "namespaces " + strings.Join(slices.Sorted(slices.Values(names)), ", "),
		isFixed:     true,
	}
	s.Set(names)
	return s
}

// NewNamespaceSet returns a set whose members are unknown until Set or Follow
// provides them. The description completes the phrase "namespaces …".
func NewNamespaceSet(description string) *NamespaceSet {
	return &NamespaceSet{description: "namespaces " + description, names: map[string]bool{}}
}

// Set replaces the namespaces. It does not wait for the informers.
func (s *NamespaceSet) Set(names []string) {
	next := make(map[string]bool, len(names))
	for _, name := range names {
		next[name] = true
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	var changed []string
	for name := range s.names {
		if !next[name] {
			changed = append(changed, name)
		}
	}
	for name := range next {
		if !s.names[name] {
			changed = append(changed, name)
		}
	}

	s.names = next
	s.isKnown = true
	s.listeners.announce(changed...)
}

// Follow keeps the set equal to the objects of an informer of Namespaces, until
// ctx ends. The caller runs that informer.
func (s *NamespaceSet) Follow(ctx context.Context, namespaces *Informer) {
	handler, err := namespaces.Handle(s.handleNamespace, HandlerOptions{Name: "scope"})
	if err != nil {
		return // it has stopped
	}

	// The set is incomplete until the handler has seen the whole first list.
	if handler.WaitSync(ctx) == nil {
		s.markKnown()
	}

	<-ctx.Done()
	handler.Close()
	<-handler.Done()
}

func (s *NamespaceSet) handleNamespace(e Event) {
	name := e.Key.Clone().Name

	s.mu.Lock()
	defer s.mu.Unlock()

	switch e.Type {
	case watch.EventAdded:
		s.names[name] = true
		s.listeners.announce(name)
	case watch.EventDeleted:
		delete(s.names, name)
		s.listeners.announce(name)
	}
}

// markKnown declares the set complete, and wakes the informers that wait for
// it.
func (s *NamespaceSet) markKnown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isKnown = true
	s.listeners.announce()
}

// Names returns the namespaces, sorted. isKnown is false while they are
// incomplete.
func (s *NamespaceSet) Names() (names []string, isKnown bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Sorted(maps.Keys(s.names)), s.isKnown
}

// has reports whether a namespace is in the set. It is false while that is not
// known.
func (s *NamespaceSet) has(name string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.isKnown && s.names[name]
}

// Changes collects the names of namespaces or parts that have changed. It is
// safe for concurrent use.
type Changes struct {
	ready chan struct{}

	mu    sync.Mutex
	names map[string]bool
}

// NewChanges returns an empty collection.
func NewChanges() *Changes {
	return &Changes{ready: make(chan struct{}, 1), names: map[string]bool{}}
}

// Ready returns a channel that receives a value after a change.
func (c *Changes) Ready() <-chan struct{} { return c.ready }

// Take returns the names that have changed since the last call, sorted.
func (c *Changes) Take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := slices.Sorted(maps.Keys(c.names))
	c.names = map[string]bool{}
	return names
}

// add records the names and signals Ready. Without names, it only signals.
func (c *Changes) add(names ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		c.names[name] = true
	}
	chans.TrySignal(c.ready)
}

// listeners broadcasts changed names to the registered Changes. It is safe for
// concurrent use.
type listeners struct {
	mu     sync.Mutex
	counts map[*Changes]int // the calls of add without one of remove
}

// add registers l until remove is called. If l is added several times, it stays
// until each of these has been undone.
func (s *listeners) add(l *Changes) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.counts == nil {
		s.counts = map[*Changes]int{}
	}
	s.counts[l]++

	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.counts[l]--
		if s.counts[l] == 0 {
			delete(s.counts, l)
		}
	}
}

func (s *listeners) announce(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.counts {
		l.add(names...)
	}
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
