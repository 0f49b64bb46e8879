package workqueue

import (
	"math"
	"testing"
	"time"
)

func TestBackoff_doublesFrom10MillisecondsTo1000Seconds(t *testing.T) {
	var b Backoff
	want := 10 * time.Millisecond
	for failures := 1; failures <= 17; failures++ {
		if got := b.Delay(failures); got != want {
			t.Errorf("Delay(%d) = %v; want %v", failures, got, want)
		}
		want *= 2
	}

	// The 18th pause would be 1,311 s, so it is the first to be capped.
	for _, failures := range []int{18, 19, 63, 64, 65, 1000, math.MaxInt} {
		if got := b.Delay(failures); got != 1000*time.Second {
			t.Errorf("Delay(%d) = %v; want 1000s", failures, got)
		}
	}

	for _, failures := range []int{0, -1, math.MinInt} {
		if got := b.Delay(failures); got != 10*time.Millisecond {
			t.Errorf("Delay(%d) = %v; want 10ms", failures, got)
		}
	}
}

func TestBackoff_neitherOverflowsNorFalls(t *testing.T) {
	for _, b := range []Backoff{
		{},
		{Base: 1, Max: math.MaxInt64},
		{Base: math.MaxInt64, Max: math.MaxInt64},
		{Base: 3, Max: math.MaxInt64 - 1},
		{Base: time.Hour, Max: time.Second},
		{Base: -1, Max: -1},
	} {
		limit := b.Delay(math.MaxInt)
		last := time.Duration(0)
		for failures := range 200 {
			got := b.Delay(failures)
			if got <= 0 || got < last || got > limit {
				t.Fatalf("%+v: Delay(%d) = %v after %v; the maximum is %v", b, failures, got, last, limit)
			}
			last = got
		}
		if last != limit {
			t.Errorf("%+v: Delay(199) = %v; want the maximum, %v", b, last, limit)
		}
	}
}
