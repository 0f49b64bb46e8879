package store

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Store is the read side of the cache; Writer is the write side. It is safe for
// concurrent use.
//
// It has two layers. The records are what lists and watches have delivered. The
// overlay holds the results of this process's writes until the watch delivers
// them too. Reads combine both: see visible.go.
type Store struct {
	mu sync.RWMutex // guards the fields below, except where they say otherwise
	// version is the resourceVersion up to which records has every change.
	version wire.Version
	// records holds the objects from lists and watches. It changes only through
	// the Writer, which may therefore read it without mu.
	records recordTable
	// overlay holds the results of writes, which readers see instead of the
	// records.
	overlay overlay

	bytes int // the total size of the objects in records

	// indexes holds the indexes in a fixed order. The index values of an object,
	// as in Plan.indexed and assumption.indexed, are kept in the same order.
	indexes        []*index
	indexFailures  uint64 // failed calls of index functions
	lastIndexError error  // of the newest such call
	passesPanics   bool   // see Options.PassesPanics; it never changes

	// period is a coarse clock for the age of the overlay's entries, which ticks
	// only while the watch makes progress: see Writer.NoteProgress.
	period uint64

	// periodBegan is when period last changed. Only the Writer uses it, so it
	// needs no lock.
	periodBegan time.Time
}

// Options configure a Store. The zero value keeps no index.
type Options struct {
	// Indexes maps the name of each index to its function.
	Indexes map[string]IndexFunc

	// PassesPanics lets the panic of an index function reach the caller of the
	// Writer. The change that has caused it is not stored.
	PassesPanics bool

	// IsSameState reports whether the response to a write and an object from the watch
	// hold the same state. It is called under the store's lock. The default is
	// wire.Object.Equal.
	IsSameState func(a, b *wire.Object) bool
}

// New returns an empty store and its Writer.
func New(o Options) (*Store, *Writer) {
	s := &Store{passesPanics: o.PassesPanics}
	s.overlay.isSameState = o.IsSameState
	if o.IsSameState == nil {
		s.overlay.isSameState = (*wire.Object).Equal
	}
	for _, name := range slices.Sorted(maps.Keys(o.Indexes)) {
		s.indexes = append(s.indexes, s.newIndex(name, o.Indexes[name]))
	}

	w := &Writer{store: s, scratch: make([][]string, len(s.indexes)), indexGeneration: 1}
	return s, w
}

// Get returns the newest version of one object.
func (s *Store) Get(k watch.Key) (*wire.Object, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	object := s.visibleObject(k)
	return object, object != nil
}

// Len returns the number of objects.
func (s *Store) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.visibleCount()
}

// Snapshot returns all objects of one moment, in no particular order.
func (s *Store) Snapshot() []*wire.Object { return s.Select(nil, 0 /* no limit */) }

// indexPosition returns the position of an index in s.indexes, or -1.
func (s *Store) indexPosition(name string) int {
	return slices.IndexFunc(s.indexes, func(x *index) bool { return x.name == name })
}

// Stats describes the size of a store and the failures of its indexes.
type Stats struct {
	// Objects is the number of objects that readers see.
	Objects int
	// Bytes is the size of the objects from lists and watches, as the server sent
	// them. It does not include the overlay.
	Bytes int
	// Assumed is the number of keys with a state that the watch has not reached.
	Assumed int
	// IndexFailures counts calls of index functions that failed or panicked.
	IndexFailures uint64
	// LastIndexError is the newest failure, or nil.
	LastIndexError error
}

// Stats returns the current numbers.
func (s *Store) Stats() Stats {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return Stats{
		Objects:        s.visibleCount(),
		Bytes:          s.bytes,
		Assumed:        len(s.overlay.entries),
		IndexFailures:  s.indexFailures,
		LastIndexError: s.lastIndexError,
	}
}

// Version returns the resourceVersion up to which the store has every change.
// It is "" before the first complete list.
func (s *Store) Version() string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.version.String()
}

// HasReached reports whether the store has every change up to a version.
func (s *Store) HasReached(version uint64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.version.Number() >= version
}
