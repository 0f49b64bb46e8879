package dash

import (
	"testing"
	"time"
)

func TestRate_isNotExaggeratedForShortTimes(t *testing.T) {
	// A time of less than 5 s counts as 5 s.
	for elapsed, want := range map[time.Duration]float64{
		40 * time.Millisecond: 0.8,
		10 * time.Second:      0.4,
		0:                     0.8,
	} {
		if got := rate(4, 0, elapsed); got != want {
			t.Errorf("4 events in %v: %v/s, want %v", elapsed, got, want)
		}
	}
}
