package mvcc

import (
	"iter"

	"github.com/gocampus/hark/watch"
)

// This file defines what readers get from a Store: records, the events that
// lead from one record to the next, and snapshots of a whole resource. None of
// them changes once it is returned, so they are used without a lock.

// Value is a stored value. The store calls SetResourceVersion once, before the
// value becomes visible to readers, and never changes the value afterwards. The
// call is made under the store's lock, so it must be quick and must not use the
// store.
type Value interface{ SetResourceVersion(version uint64) }

// Record is one version of one object. It is immutable.
type Record[V any] struct {
	Key     watch.Key
	Version uint64
	Value   V
}

// EventType is the type of a change.
type EventType uint8

// The events of a store.
const (
	Created EventType = iota + 1
	Updated
	Deleted
)

// Event is one change of one object.
type Event[V any] struct {
	Type EventType
	// Prev is the record before the change. It is nil for Created.
	Prev *Record[V]
	// Current is the record after the change, and is never nil. For Deleted, it
	// holds the object's last state under the version of the deletion.
	Current *Record[V]
}

// Version returns the version at which the change happened.
func (e *Event[V]) Version() uint64 { return e.Current.Version }

// Snapshot is the state of one resource at one version. It is immutable and
// safe for concurrent use.
type Snapshot[V any] struct {
	// Version is the version of the whole store that the snapshot shows.
	Version uint64
	root    *tree[V]
}

// Get returns the record of k, or nil.
func (s Snapshot[V]) Get(k watch.Key) *Record[V] {
	record, _ := s.root.Get(&Record[V]{Key: k})
	return record
}

// All iterates over the records of a namespace, or of all namespaces for "". It
// begins after the key start and follows the order of "namespace/name". The zero
// start is before all keys.
func (s Snapshot[V]) All(namespace string, start watch.Key) iter.Seq[*Record[V]] {
	// A key without a name comes just before all objects of its namespace.
	if namespace != "" && compareKeys(start, watch.Key{Namespace: namespace}) < 0 {
		start = watch.Key{Namespace: namespace}
	}

	return func(yield func(*Record[V]) bool) {
		s.root.AscendGreaterOrEqual(&Record[V]{Key: start}, func(r *Record[V]) bool {
			if r.Key == start {
				return true // skip start itself, and go on
			}

			// The keys of a namespace are adjacent, so the first key of another one
			// ends the iteration.
			isInNamespace := namespace == "" || r.Key.Namespace == namespace
			return isInNamespace && yield(r)
		})
	}
}

// Named is like All, but yields only the records with a name. It takes a lookup for
// each namespace.
func (s Snapshot[V]) Named(name, namespace string, start watch.Key) iter.Seq[*Record[V]] {
	return func(yield func(*Record[V]) bool) {
		for next := s.first(namespace, start); next != nil; {
			k := watch.Key{Namespace: next.Key.Namespace, Name: name}
			if r := s.Get(k); r != nil && compareKeys(k, start) > 0 && !yield(r) {
				return
			}

			// No namespace has a slash, so this key lies between two namespaces.
			next = s.first(namespace, watch.Key{Namespace: k.Namespace + "/"})
		}
	}
}

// first returns the first record of All, or nil.
func (s Snapshot[V]) first(namespace string, start watch.Key) *Record[V] {
	for r := range s.All(namespace, start) {
		return r
	}
	return nil
}

// CountAfter returns how many records All(namespace, start) yields.
func (s Snapshot[V]) CountAfter(namespace string, start watch.Key) int {
	count := 0
	for range s.All(namespace, start) {
		count++
	}
	return count
}
