package store

import "github.com/gocampus/hark/internal/encoding/wire"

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

// Version returns the store's version. It takes no lock, because only the
// Writer's goroutine changes it.
func (w *Writer) Version() wire.Version { return w.store.version }
