package store

import (
	"context"
	"fmt"
	"strconv"

	"github.com/gocampus/hark/internal/informer/wire"
)

// versionWaiter waits for a version.
type versionWaiter struct {
	number uint64
	done   chan struct{}
}

// Version returns the resourceVersion up to which the store has every change. It is "" before
// the first complete list.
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

// Version returns the store's Version.
func (w *Writer) Version() wire.Version { return w.store.version }

// WaitVersion waits until the store has every change up to resourceVersion, or returns the cause
// of ctx. It returns an error if resourceVersion is not an integer.
func (s *Store) WaitVersion(ctx context.Context, resourceVersion string) error {
	number, err := strconv.ParseUint(resourceVersion, 10, 64)
	if err != nil {
		return fmt.Errorf("store: cannot wait for resourceVersion %q: %w", resourceVersion, err)
	}
	w := s.addWaiter(number)
	if w == nil {
		return nil
	}
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		s.removeWaiter(w)
		return context.Cause(ctx)
	}
}

// addWaiter returns nil if the store has reached the version.
func (s *Store) addWaiter(number uint64) *versionWaiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.version.Number() >= number && s.version != (wire.Version{}) {
		return nil
	}
	w := &versionWaiter{number: number, done: make(chan struct{})}
	if s.waiting == nil {
		s.waiting = map[*versionWaiter]struct{}{}
	}
	s.waiting[w] = struct{}{}
	return w
}

func (s *Store) removeWaiter(w *versionWaiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waiting, w)
}
