package informer

import (
	"maps"
	"sync"

	"github.com/gocampus/hark/internal/chans"
)

// Scope says which namespaces its informers have: see NewScoped. It consists of parts. A part is a namespace, or a
// group of them such as a shard. A Scope is safe for concurrent use.
type Scope struct {
	options ScopeOptions

	mu sync.RWMutex
	// epochs has the parts in the scope. It is nil before the first Set, and is replaced, never modified. A part
	// gets a new epoch whenever it enters. So an informer notices that a part has left and returned.
	epochs    map[string]uint64
	lastEpoch uint64
	// refreshedEpoch is lastEpoch at the end of the newest SetBeforeRefresh.
	refreshedEpoch uint64
	listeners      signals
}

// ScopeOptions describe a Scope. The zero value is ready to use.
type ScopeOptions struct {
	// Name is for watch.InformerStatus.Scope.
	Name string
	// PartOf returns the part of a namespace, which must not be "". If it is nil, each namespace is a part of its name.
	PartOf func(namespace string) string
	// IsElsewhere reports whether a namespace belongs to another process. It may be nil, and must not block. A server
	// with sharded watches is asked to omit such namespaces, so each of them takes a list of all when it enters.
	IsElsewhere func(namespace string) bool
}

// NewScope returns a scope whose parts are not known before Set.
func NewScope(o ScopeOptions) *Scope { return &Scope{options: o} }

// Set replaces the parts. It does not wait for the informers.
func (s *Scope) Set(parts []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setLocked(parts)
}

// SetBeforeRefresh is like Set, if a call of Informer.RefreshTogether follows. The new parts then share its list.
func (s *Scope) SetBeforeRefresh(parts []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setLocked(parts)
	s.refreshedEpoch = s.lastEpoch
}

// awaitsRefresh reports whether a part has entered with a call of SetBeforeRefresh, or before one.
func (s *Scope) awaitsRefresh(p *part) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	epoch := s.epochs[p.name]
	return epoch != 0 && epoch <= s.refreshedEpoch
}

func (s *Scope) setLocked(parts []string) {
	epochs := make(map[string]uint64, len(parts))
	for _, name := range parts {
		epochs[name] = s.epochs[name]
		if epochs[name] == 0 {
			s.lastEpoch++
			epochs[name] = s.lastEpoch
		}
	}
	if s.epochs == nil || !maps.Equal(epochs, s.epochs) {
		s.epochs = epochs
		s.listeners.notify()
	}
}

// Parts returns the parts with their epochs, or nil before the first Set. Do not modify the map.
func (s *Scope) Parts() map[string]uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.epochs
}

// Notify signals each change of the parts, until stop is called. The channel needs room for one value.
func (s *Scope) Notify(changed chan<- struct{}) (stop func()) { return s.listeners.add(changed) }

// signals is a set of channels that have room for one value.
type signals struct {
	mu       sync.Mutex
	channels map[chan<- struct{}]int // with the number of calls of add
}

func (s *signals) add(c chan<- struct{}) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.channels == nil {
		s.channels = map[chan<- struct{}]int{}
	}
	s.channels[c]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.channels[c]--
		if s.channels[c] == 0 {
			delete(s.channels, c)
		}
	}
}

func (s *signals) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.channels {
		chans.TrySignal(c)
	}
}
