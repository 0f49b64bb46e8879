package parity

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/go-logr/logr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

var (
	printAll  = flag.Bool("v", false, "also print the rows that pass")
	printLogs = flag.Bool("logs", false, "print the logs of each run, and its requests")
)

var scenarios = []*scenario{
	&schedule, &renewal, &polling,
	&rollout, &stepsWithErrors, &statusSteps, &requeueSteps, &oneKey,
	&drain, &drainBesideTenant, &autoscaler, &pruning, &metadataPatches,
	&errorInStatus, &errorInStatusUnfiltered, &sharedSecret,
	&missingChildren, &appliedChildren, &surplusChildren, &finalizer,
}

// row is the result of one of Hark's sides, for one scenario under one
// condition. For the 429s it has the worst comparison, so the number of rows
// does not depend on the requests that Hark sends.
type row struct {
	scenario, side, condition string
	comparison
}

var rows []row

// TestMain ends the output with the table, and fails if one of its rows does.
func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.FromSlogHandler(warnings.handler()))
	klog.SetLogger(logr.Discard())

	// Keep only the handler that logs. The other one mixes real and virtual time.
	utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1]

	code := m.Run()
	if passed := printRows(); passed < len(rows) {
		code = 1
	}
	os.Exit(code)
}

func TestParity(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			compareUnder(t, s, "no limit", condition{})
			compareUnder(t, s, "5 QPS", condition{rateLimit: true})
		})
	}
}

func TestWrapper_reconcilesAtExactlyTheTimesOfThePeer(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			for _, c := range []condition{{}, {lateWatch: true}} {
				want := reconcileTimes(t, s, peer, c)
				got := reconcileTimes(t, s, harkSides[0], c)
				if !slices.Equal(got, want) {
					t.Errorf("%+v: reconciles at\n%v, want\n%v", c, got, want)
				}
			}
		})
	}
}

func reconcileTimes(t *testing.T, s *scenario, on side, c condition) (times []string) {
	var mu sync.Mutex
	timed := *s
	timed.reconcile = func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		mu.Lock()
		times = append(times, time.Now().Format("15:04:05.999999999"))
		mu.Unlock()
		return s.reconcile(ctx, c, task)
	}

	run(t, &timed, on, c)
	return times
}

// compareUnder adds the rows of a scenario for one rate limit: undisturbed,
// with a late watch, and with 429s.
func compareUnder(t *testing.T, s *scenario, name string, base condition) {
	undisturbed := compareSides(t, s, base)
	addRows(s, name, undisturbed)

	late := base
	late.lateWatch = true
	addRows(s, name+", late watch", compareSides(t, s, late))

	worst := make([]comparison, len(harkSides))
	for _, r := range refusals(undisturbed) {
		refusing := base
		refusing.refusal = r
		for i, c := range compareSides(t, s, refusing) {
			if c.hark.refused && (!worst[i].hark.refused || c.isWorseThan(worst[i])) {
				worst[i] = c
			}
		}
	}
	addRows(s, name+", 429", worst)
}

// compareSides returns a comparison with the peer for each of Hark's sides.
func compareSides(t *testing.T, s *scenario, c condition) []comparison {
	runOn := func(on side) outcome {
		o := run(t, s, on, c)
		if *printLogs {
			fmt.Printf("that was %s on %s, %+v: %v %v\n", s.name, on.name, c, o.classes, o.timings)
		}
		return o
	}

	peerOutcome := runOn(peer)
	if peerOutcome.missing != "" {
		t.Fatalf("the scenario is wrong: under %+v the peer reaches no end state for %s",
			c, peerOutcome.missing)
	}
	if len(peerOutcome.timings) == 0 {
		t.Fatal("the scenario is wrong: it records no time")
	}

	var comparisons []comparison
	for _, on := range harkSides {
		compared := comparison{hark: runOn(on), peer: peerOutcome, refusal: c.refusal}
		if on.name == controllerSide {
			compared.guaranteeCost = s.guaranteeCost
		} else {
			// The drop-ins leave a write without a version to the watch, so they get no
			// extra request for it.
			compared.hark.unversioned = 0
		}
		comparisons = append(comparisons, compared)
	}
	return comparisons
}

// refusals returns the requests to refuse, one in each run: the middle request
// of each class. It counts on the side that sends the fewest, so that every
// side that sends the class gets the 429.
func refusals(undisturbed []comparison) []refusal {
	fewest := map[string]int{}
	for _, c := range undisturbed {
		for _, o := range []outcome{c.hark, c.peer} {
			for class, n := range o.classes {
				if fewest[class] == 0 || n < fewest[class] {
					fewest[class] = n
				}
			}
		}
	}

	var all []refusal
	for _, class := range slices.Sorted(maps.Keys(fewest)) {
		all = append(all, refusal{class, (fewest[class] + 1) / 2})
	}
	return all
}

func addRows(s *scenario, condition string, comparisons []comparison) {
	for i, c := range comparisons {
		rows = append(rows, row{
			scenario:   s.name,
			side:       harkSides[i].name,
			condition:  condition,
			comparison: c,
		})
	}
}

// printRows prints the table and the total, and returns the number of rows that
// pass.
func printRows() (passed int) {
	var lines []string
	for _, r := range rows {
		ok := len(r.failures()) == 0
		if ok {
			passed++
		}
		if !ok || *printAll {
			lines = append(lines, r.String())
		}
	}

	if len(lines) > 0 {
		table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "reconciler\tside\tcondition\ttime: Hark / peer\t"+
			"requests\tKiB\tof the limit\tresult")
		fmt.Fprintln(table, strings.Join(lines, "\n"))
		table.Flush()
	}
	fmt.Printf("PARITY %d of %d\n", passed, len(rows))
	return passed
}

func (r row) String() string {
	condition := r.condition
	if r.refusal != (refusal{}) {
		condition += " for " + r.refusal.String()
	}

	took := r.time()
	times := formatTime(took.hark) + " / " + formatTime(took.peer)
	load := fmt.Sprintf("%.0f %%", 100*r.load())
	if r.hark.missing != "" {
		load = "-"
		times = "never / " + formatTime(took.peer)
	}

	result := "ok"
	if failures := r.failures(); len(failures) > 0 {
		result = "FAIL: " + strings.Join(failures, "; ")
	}

	return fmt.Sprintf("%s\t%s\t%s\t%s\t%d / %d\t%d / %d\t%s\t%s",
		r.scenario, r.side, condition, times,
		r.hark.requests(), r.peer.requests(), r.hark.bytes>>10, r.peer.bytes>>10, load, result)
}

func formatTime(nanoseconds float64) string {
	return fmt.Sprintf("%.3f s", time.Duration(nanoseconds).Seconds())
}
