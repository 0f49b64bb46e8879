package workqueue

import (
	"math/bits"
	"time"
)

// Histogram counts durations in buckets that double: up to 1 ms, 2 ms, 4 ms and so on.
type Histogram struct {
	// Counts holds the number of durations in each bucket. The last one has no bound.
	Counts [18]uint64
	Sum    time.Duration
}

// Bound returns the upper bound of a bucket other than the last. It panics if bucket is negative.
func (*Histogram) Bound(bucket int) time.Duration { return time.Millisecond << bucket }

func (h *Histogram) add(d time.Duration) {
	bucket := 0
	if d > 0 {
		bucket = min(bits.Len64(uint64((d-1)/time.Millisecond)), len(h.Counts)-1)
	}
	h.Counts[bucket]++
	h.Sum += d
}
