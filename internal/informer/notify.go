package informer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
)

// Changes collects the names of namespaces or parts that have changed. It is safe for concurrent use.
type Changes struct {
	ready chan struct{}

	mu    sync.Mutex
	names map[string]bool
}

// NewChanges returns an empty collection.
func NewChanges() *Changes { return &Changes{ready: make(chan struct{}, 1), names: map[string]bool{}} }

// Ready has a value after a change.
func (c *Changes) Ready() <-chan struct{} { return c.ready }

// Take returns the names that have changed since the last call, sorted.
func (c *Changes) Take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := slices.Sorted(maps.Keys(c.names))
	c.names = map[string]bool{}
	return names
}

// add signals Ready, also without a name.
func (c *Changes) add(names ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		c.names[name] = true
	}
	chans.TrySignal(c.ready)
}

// listeners passes names on to some Changes. It is safe for concurrent use.
type listeners struct {
	mu     sync.Mutex
	counts map[*Changes]int // the calls of add without one of remove
}

func (s *listeners) add(l *Changes) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil {
		s.counts = map[*Changes]int{}
	}
	s.counts[l]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.counts[l]--
		if s.counts[l] == 0 {
			delete(s.counts, l)
		}
	}
}

func (s *listeners) announce(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.counts {
		l.add(names...)
	}
}

// debounce waits until no further request has come for a pause, but no longer than debounceLimit. The pause is
// minDebounce, or debounceGaps times the longest time between two requests: on a slow server, shards move slowly.
const (
	minDebounce   = 300 * time.Millisecond
	debounceGaps  = 4
	debounceLimit = 10 * time.Second
)

func debounce(ctx context.Context, requests <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, debounceLimit)
	defer cancel()
	pause := minDebounce
	for {
		last := time.Now()
		select {
		case <-requests:
			pause = max(pause, debounceGaps*time.Since(last))
		case <-time.After(pause):
			return
		case <-ctx.Done():
			return
		}
	}
}
