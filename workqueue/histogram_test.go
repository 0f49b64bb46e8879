package workqueue

import (
	"testing"
	"time"
)

func TestHistogram_countsEachDurationUpToItsBound(t *testing.T) {
	for d, bucket := range map[time.Duration]int{
		-1: 0, 0: 0, time.Microsecond: 0, time.Millisecond: 0, time.Millisecond + 1: 1, 2 * time.Millisecond: 1, 3 * time.Millisecond: 2,
		4*time.Millisecond + 1: 3, 65536 * time.Millisecond: 16, 65536*time.Millisecond + 1: 17, time.Hour: 17,
	} {
		var h Histogram
		h.add(d)
		if h.Counts[bucket] != 1 || h.Sum != d {
			t.Errorf("%s is counted as %v; want bucket %d", d, h, bucket)
		}
		if bucket < len(h.Counts)-1 && d > h.Bound(bucket) || bucket > 0 && d <= h.Bound(bucket-1) {
			t.Errorf("%s is not within the bounds of bucket %d", d, bucket)
		}
	}
}
