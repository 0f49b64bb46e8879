package harktest

import (
	"time"
)

// This file makes the requests of a controller under Check take virtual time,
// and stops a controller that sends them in a hot loop.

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

// With trialOptions.skipsLatency, only one in requestsPerPause requests sleeps.
const requestsPerPause = 100

const (
	// maxBurst requests with less than burstGap between them are a hot loop. The
	// run ends then, because virtual minutes of it would take real ones.
	maxBurst = 4000
	burstGap = 100 * time.Millisecond
)

// burst counts the requests that follow each other within burstGap. A write
// counts once for each of its latencies.
type burst struct {
	requests int
	last     time.Time // of the latest request
}

// add counts a request, and returns the length of the burst so far.
func (b *burst) add() int {
	if time.Since(b.last) >= burstGap {
		b.requests = 0
	}
	b.requests++
	b.last = time.Now()
	return b.requests
}

// simulateLatency lets a part of a request take its virtual time, and stops the
// run if the controller is in a hot loop.
//
// With skipsLatency it rarely sleeps: if the controller holds a lock during a
// request, another goroutine that waits for the lock stops the clock.
func (r *trial) simulateLatency(latency time.Duration) {
	r.mu.Lock()
	requests := r.burst.add()
	hasTooManyChanges := r.maxChanges > 0 && r.changes > r.maxChanges
	if requests >= maxBurst || hasTooManyChanges {
		r.stopAsRunaway()
	}
	loopsInShutdown := r.isOver && requests > maxBurst
	isLooping := r.isRunaway || loopsInShutdown
	r.mu.Unlock()

	switch {
	case isLooping:
		// Slow the loop down, so that the rest of the run costs little CPU time.
		time.Sleep(time.Second)
	case !r.skipsLatency || requests%requestsPerPause == 0:
		time.Sleep(latency)
	}
}

// stopAsRunaway ends the run as a hot loop, unless it has ended already. r.mu
// must be held.
func (r *trial) stopAsRunaway() {
	if !r.isRunaway && !r.isOver {
		r.isRunaway = true
		close(r.runaway)
	}
}
