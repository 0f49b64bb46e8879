package store

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// record is the entry of one key.
type record struct {
	object  *wire.Object
	round   uint64      // the list in which the object was last seen
	buckets *bucketList // its places in the indexes: by index, then by value
}

// Options of a Store. The zero value keeps no index.
type Options struct {
	// Indexes by name.
	Indexes map[string]IndexFunc
}

// Store is the read side of the cache; Writer is the write side. It is safe for concurrent use.
type Store struct {
	mu      sync.RWMutex
	version wire.Version // records has every change up to it
	records map[watch.Key]*record
	overlay overlay
	peak    int // largest len(records) since the map was made
	bytes   int // of all objects in records
	indexes []*index
	failed  uint64 // failed calls of index functions
	lastErr error

	// period counts the periods in which the watch has made progress: see Writer.NoteProgress.
	period      uint64
	periodBegan time.Time // only the writer uses it
}

// New returns an empty store and its Writer.
func New(o Options) (*Store, *Writer) {
	s := &Store{records: map[watch.Key]*record{}}
	for _, name := range slices.Sorted(maps.Keys(o.Indexes)) {
		s.indexes = append(s.indexes, &index{name: name, values: o.Indexes[name], sets: map[string]*indexBucket{}})
	}
	w := &Writer{store: s, scratch: make([][]string, len(s.indexes))}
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

// All iterates over a snapshot of all objects, in no particular order.
func (s *Store) All() iter.Seq[*wire.Object] {
	return func(yield func(*wire.Object) bool) {
		slices.Values(s.Snapshot())(yield)
	}
}

// Snapshot returns the objects of All.
func (s *Store) Snapshot() []*wire.Object { return s.Select(nil, 0) }

// indexPosition returns the number of an index, or -1.
func (s *Store) indexPosition(name string) int {
	return slices.IndexFunc(s.indexes, func(x *index) bool { return x.name == name })
}

// Stats are the numbers of a store.
type Stats struct {
	Objects int
	// Bytes is the size of the objects as the server sent them.
	Bytes int
	// Assumed is the number of assumed states that the watch has not reached yet.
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
	return Stats{Objects: s.visibleCount(), Bytes: s.bytes, Assumed: len(s.overlay.entries), IndexFailures: s.failed, LastIndexError: s.lastErr}
}
