package scope

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// NamespaceSet holds the namespaces that some informers cache. It comes in two
// forms. A fixed set, from NamedNamespaces, keeps the names with which it was
// made. A set from NewNamespaceSet is changed by its owner, for example to
// follow a label selector, and the informers follow these changes through
// Notify.
//
// A changing set starts out unknown: its names may be incomplete, so informers
// wait rather than count as synced with too few namespaces. Set or MarkKnown
// makes it known, and it never becomes unknown again.
//
// A NamespaceSet is safe for concurrent use.
type NamespaceSet struct {
	description string // for Scope.String, such as "namespaces with team=web"
	isFixed     bool
	isOfProgram bool // it comes from ProgramNamespaces

	// listeners is told of each change while mu is still held, so that whoever
	// sees the new names also finds the change in its Changes. That is safe,
	// because Announce only records the names, and never waits for a listener.
	listeners Listeners

	mu      sync.RWMutex
	names   map[string]bool
	isKnown bool // names is complete
}

// NamedNamespaces returns a fixed set, which is known from the start. Informers
// give each of its namespaces a watch of its own. The caller must not change
// the set by Set, Add or Remove; nothing enforces that.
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

// ProgramNamespaces returns a set that the user's program fills by Set.
func ProgramNamespaces() *NamespaceSet {
	s := NewNamespaceSet("set by the program")
	s.isOfProgram = true
	return s
}

// WaitingForSet tells the user what to do while Scope.IsUnset is true.
const WaitingForSet = "waiting for the first call of NamespaceSet.Set: " +
	"call Set() before Run, without arguments if there are no namespaces yet"

// IsUnset reports whether the scope waits for the user's program to name its
// namespaces for the first time.
func (s Scope) IsUnset() bool {
	set := s.Namespaces
	if set == nil || !set.isOfProgram {
		return false
	}
	set.mu.RLock()
	defer set.mu.RUnlock()
	return !set.isKnown
}

// IsFixed reports whether the set comes from NamedNamespaces. RBAC may allow
// only those namespaces, so an informer must make no cluster-wide request.
func (s *NamespaceSet) IsFixed() bool { return s.isFixed }

// Notify adds each namespace that enters or leaves the set to changes, until
// stop is called. It also signals changes when the set becomes known.
func (s *NamespaceSet) Notify(changes *Changes) (stop func()) {
	return s.listeners.Add(changes)
}

// Set replaces the namespaces, and makes the set known. It does not wait for
// the informers to follow.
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

// Add adds one namespace. Unlike Set, it does not make the set known.
//
// Avoid adding a name that the set has already. Changes records only names, so
// informers conclude that the namespace has left the set and entered it again.
// They keep its objects if it has been listed completely, and otherwise start
// over with it.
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

// Names returns the namespaces, sorted. While isKnown is false, some may still
// be missing.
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
