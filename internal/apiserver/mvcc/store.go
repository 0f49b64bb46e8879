package mvcc

import (
	"errors"
	"fmt"
	"sync"

	"github.com/gocampus/hark/watch"
)

// DefaultHistory is how many past events of each resource a store keeps, unless
// Options.History says otherwise.
const DefaultHistory = 10_000

// Options configures a Store. The zero value is valid.
type Options struct {
	// Start is the version before the first change.
	Start uint64
	// History is the number of past events that are kept for each resource. 0
	// means DefaultHistory.
	History int
}

// Store holds the current and recent records of any number of resources, such
// as "pods". It plays the role of etcd: every change increments one version
// that all resources share, and succeeds only if its writer saw the key's
// newest record.
//
// A resource is created when it is first used. A Store is safe for concurrent
// use.
type Store[V Value] struct {
	history int // Options.History, or its default

	mu sync.RWMutex // guards everything below

	// tables holds the records and events of each resource.
	tables map[string]*resourceTable[V]
	// version is that of the newest change. Only SimulateRestore can lower it.
	version uint64
	// compacted is the lowest version that can be listed or watched from. Compact
	// and SimulateRestore set it. For a resource that has dropped old events, the
	// limit may be higher; see resourceTable.floor.
	compacted uint64
	// epoch counts the calls of SimulateRestore. Cursors of an earlier epoch get
	// ErrReset.
	epoch uint64
	// waiters are woken by the next change of any resource.
	waiters waiters
}

// New returns an empty store.
func New[V Value](o Options) *Store[V] {
	if o.History <= 0 {
		o.History = DefaultHistory
	}
	return &Store[V]{history: o.History, version: o.Start, tables: map[string]*resourceTable[V]{}}
}

// ErrConflict is returned by Commit when the key is not at the expected version.
var ErrConflict = errors.New("mvcc: the key is at another version")

// CompactedError is returned for a version that is too old: its events have
// left the history, or it precedes a call of Compact or SimulateRestore.
type CompactedError struct{ Version, Oldest uint64 }

// Error implements error.
func (e *CompactedError) Error() string {
	return fmt.Sprintf("too old resource version: %d (%d)", e.Version, e.Oldest)
}

// FutureError is returned when the store has not reached a version.
type FutureError struct{ Version, Current uint64 }

// Error implements error.
func (e *FutureError) Error() string {
	return fmt.Sprintf("Too large resource version: %d, current: %d", e.Version, e.Current)
}

// Version returns the version of the newest change.
func (s *Store[V]) Version() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.version
}

// Change is one write.
type Change[V any] struct {
	Resource string
	Key      watch.Key
	// Expect is the version that the key must be at; 0 means that it must not
	// exist. Otherwise Commit returns ErrConflict.
	Expect uint64
	// Value is the new state, or for a deletion the last one. The store owns it.
	Value V
	// Delete removes the key, which must exist.
	Delete bool
}

// eventType returns the type of the event that c causes if it is committed.
func (c Change[V]) eventType() EventType {
	switch {
	case c.Delete:
		return Deleted
	case c.Expect == 0:
		return Created
	}
	return Updated
}

// Commit makes one change under the next version and returns its record. It
// returns ErrConflict if the key is not at the version c.Expect, or if c
// deletes a key that does not exist.
func (s *Store[V]) Commit(c Change[V]) (*Record[V], error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	t := s.ensureTable(c.Resource)
	prev := Snapshot[V]{root: t.root}.Get(c.Key)
	deletesNothing := c.Delete && prev == nil
	if prev.version() != c.Expect || deletesNothing {
		return nil, ErrConflict
	}

	s.version++
	c.Value.SetResourceVersion(s.version)
	record := &Record[V]{Key: c.Key, Version: s.version, Value: c.Value}
	t.apply(Event[V]{Type: c.eventType(), Prev: prev, Current: record})

	t.waiters.wake()
	s.waiters.wake()
	return record, nil
}

// Changed returns the version of the newest change, and a channel that is closed
// at the next change of any resource.
func (s *Store[V]) Changed() (version uint64, wake <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.version, s.waiters.join()
}

// version returns the version of a record, or 0 for nil, as in Change.Expect.
func (r *Record[V]) version() uint64 {
	if r == nil {
		return 0
	}
	return r.Version
}

// ensureTable returns the table of a resource, and creates it if it is missing.
// The caller holds s.mu for writing.
func (s *Store[V]) ensureTable(resource string) *resourceTable[V] {
	t := s.tables[resource]
	if t == nil {
		empty := newTree[V]()
		t = &resourceTable[V]{limit: s.history, root: empty, floorRoot: empty, sizes: map[string]int{}}
		s.tables[resource] = t
	}
	return t
}

// Get returns the newest record of a key, or nil.
func (s *Store[V]) Get(resource string, k watch.Key) *Record[V] {
	return s.LatestSnapshot(resource).Get(k)
}

// LatestSnapshot returns the newest state of a resource.
func (s *Store[V]) LatestSnapshot(resource string) Snapshot[V] {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.latestSnapshot(resource)
}

// latestSnapshot is LatestSnapshot for a caller that holds s.mu.
func (s *Store[V]) latestSnapshot(resource string) Snapshot[V] {
	if t := s.tables[resource]; t != nil {
		return Snapshot[V]{Version: s.version, root: t.root}
	}
	return Snapshot[V]{Version: s.version, root: newTree[V]()}
}

// Count returns the number of records that a snapshot of a resource has in a namespace,
// or in all for "". That takes a scan only for one namespace of an outdated snapshot.
func (s *Store[V]) Count(resource string, snapshot Snapshot[V], namespace string) int {
	if namespace == "" {
		return snapshot.root.Len()
	}

	s.mu.RLock()
	if t := s.tables[resource]; t != nil && t.root == snapshot.root {
		defer s.mu.RUnlock()
		return t.sizes[namespace]
	}
	s.mu.RUnlock()
	return snapshot.CountAfter(namespace, watch.Key{})
}

// SnapshotAt returns the state of a resource at exactly one version. It fails
// with a *CompactedError or a *FutureError.
func (s *Store[V]) SnapshotAt(resource string, version uint64) (Snapshot[V], error) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	if err := s.checkVersion(resource, version); err != nil {
		return Snapshot[V]{}, err
	}

	if t := s.tables[resource]; t != nil {
		return Snapshot[V]{Version: version, root: t.rootAt(version)}, nil
	}
	return Snapshot[V]{Version: version, root: newTree[V]()}, nil
}

// checkVersion returns an error if a resource cannot be read at a version. The
// caller holds s.mu.
func (s *Store[V]) checkVersion(resource string, version uint64) error {
	if version > s.version {
		return &FutureError{Version: version, Current: s.version}
	}
	if oldest := s.oldestVersion(resource); version < oldest {
		return &CompactedError{Version: version, Oldest: oldest}
	}
	return nil
}

// oldestVersion returns the first version that can be listed or watched from.
// The caller holds s.mu.
func (s *Store[V]) oldestVersion(resource string) uint64 {
	oldest := s.compacted
	if t := s.tables[resource]; t != nil {
		oldest = max(oldest, t.floor)
	}
	return oldest
}

// Compact simulates a compaction of etcd: it makes the versions below version
// unavailable to new snapshots and cursors. 0 or a version in the future means
// the newest one. Compact discards no events, so open cursors continue.
func (s *Store[V]) Compact(version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if version == 0 || version > s.version {
		version = s.version
	}
	s.compacted = max(s.compacted, version)
}

// waiters stands for the goroutines that wait for a change. They share one
// channel, which is nil while nobody waits. join and wake require the store's
// lock, held for writing.
type waiters struct{ ch chan struct{} }

// join returns a channel that is closed at the next change.
func (w *waiters) join() <-chan struct{} {
	if w.ch == nil {
		w.ch = make(chan struct{})
	}
	return w.ch
}

// wake wakes the current waiters, if there are any.
func (w *waiters) wake() {
	if w.ch != nil {
		close(w.ch)
		w.ch = nil
	}
}
