package scope

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// NamespaceSet is a set of namespaces that informers follow. It is safe for
// concurrent use.
type NamespaceSet struct {
	description string
	isFixed     bool
	listeners   Listeners

	mu      sync.RWMutex
	names   map[string]bool
	isKnown bool // names is complete; informers wait until then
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

// NewNamespaceSet returns a set whose members are unknown until Set or
// MarkKnown is called. The description completes the phrase "namespaces …".
func NewNamespaceSet(description string) *NamespaceSet {
	return &NamespaceSet{description: "namespaces " + description, names: map[string]bool{}}
}

// IsFixed reports whether the set comes from NamedNamespaces. RBAC may allow
// only those namespaces, so an informer must make no cluster-wide request.
func (s *NamespaceSet) IsFixed() bool { return s.isFixed }

// Notify adds each namespace that enters or leaves the set to changes, until
// stop is called. It also signals changes when the set becomes known.
func (s *NamespaceSet) Notify(changes *Changes) (stop func()) {
	return s.listeners.Add(changes)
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
	s.listeners.Announce(changed...)
}

// Add adds one namespace. Unlike Set, it does not make the set known. If the
// set has the name already, informers take it to have left and returned.
func (s *NamespaceSet) Add(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names[name] = true
	s.listeners.Announce(name)
}

// Remove removes one namespace.
func (s *NamespaceSet) Remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.names, name)
	s.listeners.Announce(name)
}

// MarkKnown declares the set complete, and wakes the informers that wait for
// it.
func (s *NamespaceSet) MarkKnown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isKnown = true
	s.listeners.Announce()
}

// Names returns the namespaces, sorted. isKnown is false while they are
// incomplete.
func (s *NamespaceSet) Names() (names []string, isKnown bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Sorted(maps.Keys(s.names)), s.isKnown
}

// Contains reports whether a namespace is in the set. It returns false until
// the set is known.
func (s *NamespaceSet) Contains(name string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.isKnown && s.names[name]
}
