package harktest

import (
	"time"
)

// This file makes the requests of a controller under Check take virtual time,
// and stops a controller that sends them in a hot loop.

// The virtual clock advances only when all goroutines wait. So while a request
// sleeps for its latency, the controller's informers handle all pending events.
// The caches thus have each write before its response arrives, unless a fault
// delays them, and the outcome depends less on the scheduler.
const (
	readLatency  = time.Millisecond
	writeLatency = 2 * time.Millisecond // before and after it is stored
	// orphanLatency is for the creation of a child whose owner is gone. As long as
	// its cache has the owner, the controller creates the child again whenever the
	// garbage collector has deleted it. No controller can avoid that, so it must
	// not look like a hot loop.
	orphanLatency = time.Second
)

// With trialOptions.skipsLatency, only one in latenciesPerSleep calls of
// simulateLatency sleeps. If none did, a controller that sends requests without
// a pause would keep the virtual clock from advancing.
const latenciesPerSleep = 100

const (
	// A burst of the length maxBurst is a hot loop. The run ends then, because
	// virtual minutes of it would take real ones.
	maxBurst = 4000
	// burstGap is the pause that ends a burst.
	burstGap = 100 * time.Millisecond
)

// A burst is a series of calls of simulateLatency with less than burstGap
// between them. A read makes one such call, and a write usually two.
type burst struct {
	length int
	last   time.Time // when add was last called
}

// add extends the burst, or begins a new one after a pause, and returns its
// length.
func (b *burst) add() int {
	if time.Since(b.last) >= burstGap {
		b.length = 0
	}
	b.length++
	b.last = time.Now()
	return b.length
}

// simulateLatency lets a read, or one half of a write, take its virtual time.
// It also detects a hot loop, by the length of the burst or by
// trialOptions.maxChanges, and then stops the run. Such a run is called a
// runaway.
//
// With trialOptions.skipsLatency it rarely sleeps. That option is for a
// controller that holds a mutex during a request. If a second goroutine waits
// for the mutex, synctest does not advance the clock, and the sleep never ends.
func (r *trial) simulateLatency(latency time.Duration) {
	r.mu.Lock()
	burstLength := r.burst.add()
	hasTooManyChanges := r.maxChanges > 0 && r.controllerChanges > r.maxChanges
	if burstLength >= maxBurst || hasTooManyChanges {
		r.stopAsRunaway()
	}

	// A run that is over no longer becomes a runaway, because its results are
	// final. But shutDown still waits for a virtual minute, so a loop that begins
	// then must be slowed down too.
	loopsInShutdown := r.isOver && burstLength > maxBurst
	isLooping := r.isRunaway || loopsInShutdown
	r.mu.Unlock()

	switch {
	case isLooping:
		// Slow the loop down, so that the rest of the run costs little CPU time.
		time.Sleep(time.Second)
	case !r.skipsLatency || burstLength%latenciesPerSleep == 0:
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
