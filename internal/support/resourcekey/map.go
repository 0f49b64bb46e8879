package resourcekey

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// Map is a map from Keys to values that groups the keys by namespace. When a
// controller stops watching a namespace, In finds the keys of that namespace
// without scanning the others.
//
// The zero value is an empty map. A Map is not safe for concurrent use.
type Map[V any] struct {
	byNamespace map[string]map[Key]V // no inner map is empty
	size        int                  // the total length of the inner maps
}

// Get returns the value of a key, and whether it has one.
func (m *Map[V]) Get(k Key) (V, bool) {
	value, exists := m.byNamespace[k.Namespace][k]
	return value, exists
}

// At returns the value of a key, or the zero value.
func (m *Map[V]) At(k Key) V { return m.byNamespace[k.Namespace][k] }

// Set adds or replaces the value of a key.
func (m *Map[V]) Set(k Key, value V) {
	if m.byNamespace == nil {
		m.byNamespace = map[string]map[Key]V{}
	}
	values := m.byNamespace[k.Namespace]
	if values == nil {
		values = map[Key]V{}

		// The namespace may be a substring of a cached object's bytes. This entry
		// can outlive k, and must not keep that object in memory.
		m.byNamespace[strings.Clone(k.Namespace)] = values
	}

	before := len(values)
	values[k] = value
	m.size += len(values) - before
}

// Delete removes a key. It may be called during an iteration over All.
func (m *Map[V]) Delete(k Key) {
	values := m.byNamespace[k.Namespace]
	before := len(values)
	delete(values, k)
	m.size -= before - len(values)

	if len(values) == 0 {
		delete(m.byNamespace, k.Namespace)
	}
}

// Len returns the number of keys.
func (m *Map[V]) Len() int { return m.size }

// All iterates over the keys and their values, in no particular order.
func (m *Map[V]) All() iter.Seq2[Key, V] {
	return func(yield func(Key, V) bool) {
		for _, values := range m.byNamespace {
			for k, value := range values {
				if !yield(k, value) {
					return
				}
			}
		}
	}
}

// Part is a set of keys that a controller takes on or gives up together: those
// of one namespace, or those of one shard, which are guarded by the same Lease.
type Part interface {
	// Has reports whether a key belongs to the part.
	Has(Key) bool
	// Namespace returns the namespace of all its keys, and false if they may be
	// in several.
	Namespace() (string, bool)
}

// In returns the keys of a part, sorted.
func (m *Map[V]) In(p Part) (keys []Key) {
	if namespace, ok := p.Namespace(); ok {
		keys = slices.Collect(maps.Keys(m.byNamespace[namespace]))
	} else {
		// A shard spans many namespaces, so every key is a candidate.
		for k := range m.All() {
			keys = append(keys, k)
		}
	}

	keys = slices.DeleteFunc(keys, func(k Key) bool { return !p.Has(k) })
	slices.SortFunc(keys, Compare)
	return keys
}
