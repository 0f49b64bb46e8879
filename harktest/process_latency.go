package harktest

import (
	"time"
)

// While a request takes its virtual time, all other goroutines run until they
// wait. So the controller's caches have each write before its response arrives,
// unless a fault delays them, and runs do not depend on the scheduler.
const (
	readLatency  = time.Millisecond
	writeLatency = 2 * time.Millisecond // before and after it is stored
	// orphanLatency is for the creation of a child whose owner is gone. As long as
	// its cache has the owner, the controller creates the child again whenever the
	// garbage collector has deleted it. No controller can avoid that, so it must
	// not look like a hot loop.
	orphanLatency = time.Second
)

const (
	// maxBurst requests with less than burstGap between them are a hot loop. The
	// run ends then, because virtual minutes of it would take real ones.
	maxBurst = 4000
	burstGap = 100 * time.Millisecond
	// In a run that skips latency, only one in requestsPerPause takes its time.
	requestsPerPause = 100
)

// burst counts the requests that follow each other without a pause.
type burst struct {
	requests int
	last     time.Time
}

// pause lets a part of a request take its virtual time, and detects hot loops.
// With skipsLatency it rarely sleeps: if the controller holds a lock during a
// request, another goroutine that waits for the lock stops the clock.
func (r *trial) pause(latency time.Duration) {
	r.mu.Lock()
	if time.Since(r.burst.last) >= burstGap {
		r.burst.requests = 0
	}
	r.burst.requests++
	r.burst.last = time.Now()
	requests := r.burst.requests

	hasTooManyChanges := r.maxChanges > 0 && r.changes > r.maxChanges
	isExcessive := requests >= maxBurst || hasTooManyChanges
	if isExcessive && !r.isRunaway && !r.isOver {
		r.isRunaway = true
		close(r.runaway)
	}
	isSlowed := r.isRunaway || r.isOver && requests > maxBurst
	r.mu.Unlock()

	switch {
	case isSlowed:
		// Slow the loop down, so that the rest of the run costs little CPU time.
		time.Sleep(time.Second)
	case !r.skipsLatency || requests%requestsPerPause == 0:
		time.Sleep(latency)
	}
}
