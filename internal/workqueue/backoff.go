package workqueue

import (
	"cmp"
	"time"
)

// The defaults of Backoff.Base and Backoff.Max.
const (
	defaultBackoffBase = 10 * time.Millisecond
	defaultBackoffMax  = 1000 * time.Second
)

// Backoff is the pause after failures in a row: Base after the first one,
// doubled with each further one, up to Max.
type Backoff struct {
	// Base is the first pause; 0 or less means 10 ms.
	Base time.Duration
	// Max is the longest pause; 0 or less means 1000 s.
	Max time.Duration
}

// Delay returns the pause after a number of failures in a row. Less than one
// failure counts as one.
func (b Backoff) Delay(failures int) time.Duration {
	delay := cmp.Or(max(b.Base, 0), defaultBackoffBase)
	longest := cmp.Or(max(b.Max, 0), defaultBackoffMax)

	for range max(failures, 1) - 1 {
		// Compare before doubling, which could overflow.
		if delay > longest/2 {
			return longest
		}
		delay *= 2
	}
	return min(delay, longest)
}
