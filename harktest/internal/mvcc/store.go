package mvcc

import (
	"errors"
	"fmt"
	"sync"

	"github.com/gocampus/hark/internal/key"
)

// DefaultHistory is how many past events of each resource a store keeps.
const DefaultHistory = 10_000

// Options of a store.
type Options struct {
	// Start is the version before the first change; default 0.
	Start uint64
	// History is how many past events of each resource are kept; older ones are
	// forgotten. Default DefaultHistory.
	History int
}

// Store keeps the records of any number of resources. A resource is created when
// it is first used. A Store is safe for concurrent use; writes are serialized.
type Store[V Value] struct {
	history int

	mu      sync.RWMutex // guards everything below
	version uint64

	// compacted is the lowest version that can be listed or watched from. A
	// table's floor may be higher.
	compacted uint64
	// epoch counts the calls of SimulateRestore. Cursors of an earlier epoch get
	// ErrReset.
	epoch  uint64
	tables map[string]*resourceTable[V]

	// wake is closed at the next change of any resource. It is nil while nobody
	// waits.
	wake chan struct{}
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

// CompactedError is returned when a version is older than the kept window.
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
	Key      key.Key
	// Expect is the version that the key must be at; 0 means that it must not
	// exist. Otherwise Commit returns ErrConflict.
	Expect uint64
	// Value is the new state, or for a deletion the last one. The store owns it.
	Value  V
	Delete bool
}

// Commit makes one change under the next version and returns its record.
func (s *Store[V]) Commit(c Change[V]) (*Record[V], error) {
	record, wakes, err := s.commit(c)
	for _, wake := range wakes {
		if wake != nil {
			close(wake)
		}
	}
	return record, err
}

// commit makes a change under the lock. It returns the wake channels of the
// table and of the store, for the caller to close. Either may be nil.
func (s *Store[V]) commit(c Change[V]) (*Record[V], [2]chan struct{}, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	t := s.ensureTable(c.Resource)
	prev := Snapshot[V]{root: t.root}.Get(c.Key)
	if at := prev.version(); at != c.Expect || (c.Delete && prev == nil) {
		return nil, [2]chan struct{}{}, ErrConflict
	}

	s.version++
	c.Value.SetResourceVersion(s.version)
	record := &Record[V]{Key: c.Key, Version: s.version, Value: c.Value}

	wake := s.wake
	s.wake = nil
	return record, [2]chan struct{}{t.applyChange(prev, record, c.Delete), wake}, nil
}

// Changed returns the version of the newest change, and a channel that is closed
// at the next change of any resource.
func (s *Store[V]) Changed() (version uint64, wake <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wake == nil {
		s.wake = make(chan struct{})
	}
	return s.version, s.wake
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
		t = &resourceTable[V]{limit: s.history, root: empty, floorRoot: empty}
		s.tables[resource] = t
	}
	return t
}

// Get returns the newest record of a key, or nil.
func (s *Store[V]) Get(resource string, k key.Key) *Record[V] {
	return s.LatestSnapshot(resource).Get(k)
}

// LatestSnapshot returns the newest state of a resource.
func (s *Store[V]) LatestSnapshot(resource string) Snapshot[V] {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.latestSnapshot(resource)
}

func (s *Store[V]) latestSnapshot(resource string) Snapshot[V] {
	if t := s.tables[resource]; t != nil {
		return Snapshot[V]{Version: s.version, root: t.root}
	}
	return Snapshot[V]{Version: s.version, root: newTree[V]()}
}

// SnapshotAt returns the state of a resource at exactly one version. It fails with a
// *CompactedError or a *FutureError.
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
func (s *Store[V]) oldestVersion(resource string) uint64 {
	oldest := s.compacted
	if t := s.tables[resource]; t != nil {
		oldest = max(oldest, t.floor)
	}
	return oldest
}

// Compact forgets all versions below version. 0 or a version in the future means
// the newest one. Open cursors continue.
func (s *Store[V]) Compact(version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if version == 0 || version > s.version {
		version = s.version
	}
	s.compacted = max(s.compacted, version)
}
