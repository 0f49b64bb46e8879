package lease

import "time"

// Times are the durations of the protocol. All processes that share a Lease
// should use the same ones.
type Times struct {
	// Duration is how long a Lease must go without a renewal before another
	// process may take it. It is rounded up to whole seconds in the Lease.
	Duration time.Duration

	// Deadline is how long the holder may work after its last acknowledged write.
	// It is less than Duration. The difference allows for clocks that run at
	// different rates, and for runs that end slowly.
	Deadline time.Duration

	// Retry is the usual time between two attempts to acquire or renew the Lease.
	// An attempt may take longer than that, so several can be in flight.
	Retry time.Duration
}

// elapsed returns the time between from and to by the monotonic clock or by the
// wall clock, whichever is longer. The monotonic clock stops while the computer is
// suspended, and the wall clock can be set back.
func elapsed(from, to time.Time) time.Duration {
	wall := to.Round(0).Sub(from.Round(0)) // Round(0) strips the monotonic reading
	return max(to.Sub(from), wall)
}

// later returns the later of two times.
func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
