package soak

import (
	"flag"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/testing/randtest"
)

var (
	lastFlag = flag.Duration("last", 2*time.Second, "how long to start new episodes, in real time")
	episodes = flag.Int("episodes", 0, "how many episodes to run; 0 means as many as possible")
	changes  = flag.Int("changes", 3000, "changes of objects per episode")
)

// The test runs episodes until its time is over. Each has the next seed.
func TestSoak_convergesUnderRandomFaults(t *testing.T) {
	seed := randtest.Seed(t)
	over := alarm(*lastFlag)

	var total report
	for n := 0; *episodes == 0 || n < *episodes; n++ {
		if over.Load() && n > 0 || t.Failed() {
			break
		}
		synctest.Test(t, func(t *testing.T) { total.add(episode(t, seed)) })
		if t.Failed() {
			t.Errorf("to repeat only the failed episode: %s -episodes 1", randtest.Command(t, seed))
		}
		seed++
	}

	t.Logf("seeds up to %d\n%s", seed-1, total)
}

// alarm returns a value that becomes true after d of real time. In a synctest bubble time.Now is
// virtual.
func alarm(d time.Duration) *atomic.Bool {
	var over atomic.Bool
	time.AfterFunc(d, func() { over.Store(true) })
	return &over
}
