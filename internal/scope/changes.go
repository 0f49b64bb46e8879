package scope

import (
	"maps"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/chans"
)

// Changes collects the names of the namespaces or parts that have changed, for
// one goroutine that waits for Ready and then calls Take. Repeated changes of a
// name count as one, so senders never wait for that goroutine. It is safe for
// concurrent use.
type Changes struct {
	ready chan struct{}

	mu    sync.Mutex
	names map[string]bool
}

// NewChanges returns an empty collection.
func NewChanges() *Changes {
	return &Changes{ready: make(chan struct{}, 1), names: map[string]bool{}}
}

// Ready returns a channel that receives a value after a change.
func (c *Changes) Ready() <-chan struct{} { return c.ready }

// Signal wakes the receiver of Ready without recording a name.
func (c *Changes) Signal() { c.add() }

// Take returns the names that have changed since the last call, sorted.
func (c *Changes) Take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := slices.Sorted(maps.Keys(c.names))
	c.names = map[string]bool{}
	return names
}

// add records the names and signals Ready.
func (c *Changes) add(names ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		c.names[name] = true
	}
	chans.TrySignal(c.ready)
}

// Listeners broadcasts changed names to the registered Changes. The zero value
// is ready to use, and safe for concurrent use.
type Listeners struct {
	mu     sync.Mutex
	counts map[*Changes]int // how often each is registered
}

// Add registers changes until remove is called. If it is added several times,
// it stays until each of these calls is undone.
func (l *Listeners) Add(changes *Changes) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.counts == nil {
		l.counts = map[*Changes]int{}
	}
	l.counts[changes]++

	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.counts[changes]--
		if l.counts[changes] == 0 {
			delete(l.counts, changes)
		}
	}
}

// Announce passes the names to each listener. It wakes them even if there are
// no names.
func (l *Listeners) Announce(names ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for changes := range l.counts {
		changes.add(names...)
	}
}
