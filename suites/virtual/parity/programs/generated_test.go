package programs

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"testing"

	"github.com/go-logr/logr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/gocampus/hark/internal/testing/randtest"
)

// defaultSeeds is the number of seeds that "make parity" runs.
const defaultSeeds = 200

var (
	seeds      = flag.Uint64("seeds", defaultSeeds, "the number of seeds")
	firstSeed  = flag.Uint64("first", 1, "the first seed")
	maxShrinks = flag.Int("shrink", 3, "the number of failures to shrink")
	printTrace = flag.Bool("trace", false, "print what happens in a failing program, on both sides")
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())

	// One of these handlers mixes real and virtual time, and the other only logs.
	utilruntime.ErrorHandlers = nil
	os.Exit(m.Run())
}

func TestGeneratedPrograms(t *testing.T) {
	first, count := *firstSeed, randtest.Scaled(*seeds)
	if seed, ok := randtest.Requested(t); ok {
		first, count = seed, 1
	}

	var ran, judged, failed uint64
	for seed := first; seed < first+count; seed++ {
		passed := t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			ran++
			j := newJudge(t, generate(seed))
			if !j.settlesOnPeer(0) {
				t.Skipf("it does not settle on the peer: %v\n%s", j.peerOutcomes[0].defects, j.description)
			}

			judged++
			for _, on := range harkSides {
				if broken, _ := j.verdict(on, peerAttempts); broken != nil {
					t.Errorf("%s is worse than the peer in\n%s%s", on, broken, j.description)
					t.Logf("to repeat: make parity-generated SEED=%d", seed)
					if failed < uint64(*maxShrinks) {
						reportSmallest(t, j.description, on, broken)
					}
				}
			}
		})
		if !passed {
			failed++
		}
	}

	fmt.Printf("GENERATED %d programs: %d settle on the peer, %d of those fail\n", ran, judged, failed)
	if ran >= 100 && judged < ran*3/4 {
		t.Error("too few programs settle on the peer, so the test shows little")
	}
}

// reportSmallest logs the smallest description that still breaks one of the rules.
func reportSmallest(t *testing.T, d description, on side, broken violations) {
	stillFails := func(peerAttempts int) func(description) bool {
		return func(d description) bool {
			found, _ := newJudge(t, d).verdict(on, peerAttempts)
			maps.DeleteFunc(found, func(r rule, _ string) bool { return broken[r] == "" })
			return len(found) > 0
		}
	}

	// Few attempts are quick, but may lead to a description that fails only by chance.
	small := shrink(d, stillFails(minRepeats))
	if !stillFails(peerAttempts)(small) {
		small = shrink(d, stillFails(peerAttempts))
	}
	j := newJudge(t, small)
	found, attempt := j.verdict(on, minRepeats)
	t.Logf("the smallest program that fails on %s is worse in\n%s%s", on, found, small)

	if *printTrace {
		for _, s := range []side{peer, on} {
			fmt.Printf("--- trace on %s\n", s)
			tr := j.trialOn(s, attempt)
			tr.trace = os.Stdout
			tr.run(t)
		}
	}
}
