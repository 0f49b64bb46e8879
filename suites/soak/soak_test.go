package soak

import (
	"flag"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var (
	seedFlag = flag.Uint64("seed", 0, "seed of the first episode; 0 means a random seed")
	lastFlag = flag.Duration("last", 2*time.Second, "how long to start new episodes, in real time")
	episodes = flag.Int("episodes", 0, "how many episodes to run; 0 means as many as possible")
	changes  = flag.Int("changes", 3000, "changes of objects per episode")
)

// The test runs episodes until its time is over. A failure names its seed. Use -seed N -episodes 1
// to repeat that episode.
func TestSoak_convergesUnderRandomFaults(t *testing.T) {
	seed := *seedFlag
	if seed == 0 {
		seed = rand.Uint64N(1 << 40)
	}
	over := alarm(*lastFlag)
	var total report
	for n := 0; *episodes == 0 || n < *episodes; n++ {
		if over.Load() && n > 0 || t.Failed() {
			break
		}
		synctest.Test(t, func(t *testing.T) { total.add(episode(t, seed)) })
		if t.Failed() {
			t.Errorf("the failed episode has seed %d", seed)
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
