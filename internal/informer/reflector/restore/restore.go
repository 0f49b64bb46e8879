// Package restore lets the informers of one server tell each other that it was
// restored from a backup. Each would otherwise find out alone, up to minutes
// later, and a controller would compare new children with old owners.
package restore

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A server that keeps contradicting itself, as some aggregated ones do, must
// not make all informers list again and again. So reports are ignored for a
// pause, which grows with each one that is passed on.
const (
	firstPause  = time.Minute
	pauseGrowth = 4
	maxPause    = 24 * time.Hour
)

// Notifier passes reports on to listeners. The zero value is ready to use. It
// is safe for concurrent use.
type Notifier struct {
	mu        sync.Mutex
	listeners map[*func()]bool // a set; pointers, because functions are not comparable

	// reported is the time of the last report that was passed on, and pause is how
	// long further ones are ignored.
	reported time.Time
	pause    time.Duration
}

// Listen makes Report call f, until stop is called. f must return soon.
func (n *Notifier) Listen(f func()) (stop func()) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.listeners == nil {
		n.listeners = map[*func()]bool{}
	}
	n.listeners[&f] = true

	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.listeners, &f)
	}
}

// Report says that the server has gone back to an earlier state.
func (n *Notifier) Report() {
	for _, f := range n.admitReport() {
		(*f)()
	}
}

// admitReport starts the next pause and returns the listeners, so that
// Report can call them without the lock. During a pause it returns nil.
func (n *Notifier) admitReport() []*func() {
	n.mu.Lock()
	defer n.mu.Unlock()

	if time.Since(n.reported) < n.pause {
		return nil
	}

	n.reported = time.Now()
	n.pause = min(max(pauseGrowth*n.pause, firstPause), maxPause)
	return slices.Collect(maps.Keys(n.listeners))
}
