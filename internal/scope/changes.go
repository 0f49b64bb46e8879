package scope

import (
	"maps"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/support/chans"
)

// Changes collects the names of things that have changed, for one goroutine
// that waits for Ready and then calls Take. The names are those of namespaces,
// or of the parts of a Scope. Changes does not record how a thing has changed,
// or how often, so the goroutine must look up its current state. In return, a
// slow goroutine never makes a sender wait.
//
// Changes is safe for concurrent use.
type Changes struct {
	// ready has room for one value, which stands for all changes since the last
	// receive.
	ready chan struct{}

	mu    sync.Mutex
	names map[string]bool // the set of names since the last Take
}

// NewChanges returns an empty collection.
func NewChanges() *Changes {
	return &Changes{ready: make(chan struct{}, 1), names: map[string]bool{}}
}

// Ready returns a channel that receives a value after one or more changes. Take
// may return no names then, for example after Signal.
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
	mu  sync.Mutex
	all []*Changes // each as often as it is registered
}

// Add registers changes until remove is called, which must happen only once. If
// the same Changes is added several times, it stays registered until the remove
// of each call has been called.
func (l *Listeners) Add(changes *Changes) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.all = append(l.all, changes)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()

		at := slices.Index(l.all, changes)
		l.all = slices.Delete(l.all, at, at+1)
	}
}

// Announce adds the names to each registered Changes, and signals its Ready
// even if there are no names. It does not wait for the receivers and calls none
// of their code, so the caller may hold a lock.
func (l *Listeners) Announce(names ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, changes := range l.all {
		changes.add(names...)
	}
}
