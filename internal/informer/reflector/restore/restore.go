// Package restore lets the informers of one server tell each other that the
// server was restored from a backup. Each would otherwise find out alone, up to
// minutes later. In the meantime a controller would compare the restored
// objects of one kind with the outdated objects of another, such as Pods with
// their owners.
package restore

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A server that keeps contradicting itself, as some aggregated ones do, must
// not make all informers list again and again. So after each report that is
// passed on, further ones are ignored for a pause. The pause grows each time up
// to maxPause, and never shrinks.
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

	// reported is the time of the last report that was passed on.
	reported time.Time
	// pause is how long after reported further reports are ignored. It is 0
	// before the first report, so that one is always passed on.
	pause time.Duration
}

// Listen makes Report call f, until stop is called. A Report that has already
// begun may still call f after that. f must return soon.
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

// Report says that the server has gone back to an earlier state. It calls the
// listeners before it returns, unless the pause after an earlier report is
// still running.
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
