package simulation

import (
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/testing/randtest"
)

var (
	seeds     = flag.Uint64("seeds", 300, "run the seeds from 1 to this number")
	allScoped = flag.Bool("scoped", false, "give each seed namespaces or shards that come and go")
)

// maxHistories is the number of failed seeds that print their history.
const maxHistories = 3

var results = struct {
	sync.Mutex
	ran, passed, printed int
	seeds                map[string][]uint64 // by kind of violation
}{seeds: map[string][]uint64{}}

func TestMain(m *testing.M) {
	debug.SetGCPercent(800)                           // the live heap is small
	klog.SetSlogLogger(slog.New(slog.DiscardHandler)) // client-go logs each response that is cut

	code := m.Run()

	for _, kind := range slices.Sorted(maps.Keys(results.seeds)) {
		failed := slices.Sorted(slices.Values(results.seeds[kind]))
		fmt.Printf("%5d seeds: %s, such as %v\n", len(failed), kind, failed[:min(len(failed), 8)])
	}

	// The totals count only the main simulation, and must not hide another failure.
	if code != 0 && results.passed == results.ran {
		fmt.Println("SIMULATE failed outside of the main simulation")
	} else if results.ran > 0 {
		fmt.Printf("SIMULATE passed %d of %d\n", results.passed, results.ran)
	}
	os.Exit(code)
}

func TestController_keepsItsGuarantees(t *testing.T) {
	if seed, ok := randtest.Requested(t); ok {
		// A seed does not fix the order of goroutines, so a failure may take several
		// runs to come back.
		for n := 0; n < 20 && !t.Failed(); n++ {
			runSeed(t, seed)
		}
		return
	}

	var next atomic.Uint64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for seed := next.Add(1); seed <= randtest.Scaled(*seeds); seed = next.Add(1) {
				runSeed(t, seed)
			}
		})
	}
	workers.Wait()
}

func runSeed(t *testing.T, seed uint64) {
	t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
		defer func() {
			results.Lock()
			defer results.Unlock()
			results.ran++
			if !t.Failed() {
				results.passed++
			}
		}()

		synctest.Test(t, func(t *testing.T) { simulate(t, seed, func(h *history) { report(t, seed, h) }) })
	})
}

func report(t *testing.T, seed uint64, h *history) {
	if len(h.violations) == 0 {
		return
	}

	results.Lock()
	defer results.Unlock()

	lines := []string{fmt.Sprintf("make simulate SEED=%d", seed), fmt.Sprintf("%+v", h.combination)}
	if *allScoped {
		lines[0] = randtest.Command(t, seed) + " -scoped"
	}
	for _, kind := range slices.Sorted(maps.Keys(h.violations)) {
		results.seeds[kind] = append(results.seeds[kind], seed)
		lines = append(lines, "VIOLATION "+kind+": "+h.violations[kind])
	}

	results.printed++
	if results.printed <= maxHistories {
		for _, line := range h.log {
			lines = append(lines, line())
		}
	}
	t.Error(strings.Join(lines, "\n"))
}

// runSmallSimulation runs some seeds of a test beside the main simulation. It counts
// each failed seed as the given violation.
func runSmallSimulation(t *testing.T, count uint64, violation string, simulate func(*testing.T, random)) {
	first := uint64(1)
	last := randtest.Scaled(count)
	if seed, ok := randtest.Requested(t); ok {
		first = seed
		last = seed
	}

	for seed := first; seed <= last; seed++ {
		passed := t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Logf("make simulate SEED=%d", seed)
			synctest.Test(t, func(t *testing.T) { simulate(t, newRandom(seed, 0)) })
		})
		if !passed {
			results.Lock()
			results.seeds[violation] = append(results.seeds[violation], seed)
			results.Unlock()
		}
	}
}
