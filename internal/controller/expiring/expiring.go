// Package expiring provides a map whose entries expire, for facts that matter
// only for a short time.
package expiring

import (
	"sync"
	"time"
)

// Lifetime is the least time for which an entry is kept. It is gone after twice
// that time.
const Lifetime = time.Minute

// Map forgets each entry some time after it was last set. The zero value is
// ready to use. It is safe for concurrent use, and needs no closing, because its
// timer stops when all entries have expired.
//
// Entries expire in generations, so that they need no timestamps. If a is set at
// 0:00 and b at 0:50, both become old at 1:00, and are dropped at 2:00.
type Map[K comparable, V any] struct {
	mu sync.Mutex
	// newer holds the entries set since the last call of age, and older those of
	// the period before. If a key is in both, newer wins.
	newer, older map[K]V
	timer        *time.Timer // nil if both maps are nil
}

// Get returns the value of a key, and whether it has one.
func (m *Map[K, V]) Get(k K) (V, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if value, ok := m.newer[k]; ok {
		return value, true
	}
	value, ok := m.older[k]
	return value, ok
}

// Set adds or replaces an entry.
func (m *Map[K, V]) Set(k K, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.newer == nil {
		m.newer = map[K]V{}
	}
	m.newer[k] = value
	if m.timer == nil {
		m.timer = time.AfterFunc(Lifetime, m.age)
	}
}

// Delete removes an entry, if it exists.
func (m *Map[K, V]) Delete(k K) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.newer, k)
	delete(m.older, k)
}

// age drops the older generation, and begins a new one. The timer calls it.
func (m *Map[K, V]) age() {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.older = m.newer
	m.newer = nil
	if m.older == nil {
		m.timer = nil
		return
	}
	m.timer.Reset(Lifetime)
}
