package programs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// allowance is a cost that Hark may have beyond the rules, because the docs tell
// users about it.
type allowance struct {
	name string
	// page is the file that has the sentence, relative to the repository.
	page, sentence string
	sides          []side
	// size returns what the allowance adds to the limits of a run, or nil.
	size func(d description, c counts) figures
}

func (a allowance) grant(d description, on side, c counts) figures {
	if !slices.Contains(a.sides, on) {
		return nil
	}
	return a.size(d, c)
}

var onlyManager = []side{managerSide}

var allowances = []allowance{
	{
		name:     "writes that meet another writer's change",
		page:     "docs/reference/rare-cases.md",
		sentence: "Such a write returns only when the watch has delivered the other change",
		sides:    onlyManager,
		size:     func(_ description, c counts) figures { return delay(c.waitsForOthers) },
	},
	{
		name:     "applies after an outdated read",
		page:     "docs/reference/rare-cases.md",
		sentence: "`Apply` can return a conflict until the watch has delivered that change",
		sides:    onlyManager,
		size:     description.outdatedReads,
	},
	{
		name:     "the lists of Apply and Prune",
		page:     "docs/reference/rare-cases.md",
		sentence: "so they wait as long as that list takes",
		sides:    onlyManager,
		size:     func(_ description, c counts) figures { return delay(c.slowListsOfWrites) },
	},
	{
		name:     "the backoff",
		page:     "docs/start/from-controller-runtime.md",
		sentence: "A reconcile's own write does not cut its backoff short.",
		sides:    onlyManager,
		size: func(d description, _ counts) figures {
			var pauses time.Duration
			for _, s := range d.steps {
				if s.failures > 0 {
					pauses += 11 * time.Millisecond << s.failures
				}
			}
			return delay(pauses)
		},
	},
	{
		name:     "retries of lists",
		page:     "docs/reference/differences.md",
		sentence: "waits for up to 40 s, retries sooner after a fault of the network",
		sides:    harkSides,
		size: func(d description, _ counts) figures {
			if d.throttledTime() == 0 {
				return nil
			}

			// A later start can fall into a time of conflicts that the peer has escaped. The
			// backoff after them can be as long again.
			return delay(min(d.throttledTime(), 40*time.Second) + 2*d.conflictTime())
		},
	},
	{
		name:     "evictions",
		page:     "docs/guide/reads.md",
		sentence: "Instead of returning the old pod, a read [waits for the new version]",
		sides:    onlyManager,
		size:     func(d description, c counts) figures { return d.slowLookups(c.evictions) },
	},
	{
		name:     "moves between selectors",
		page:     "contributing/mechanisms.md",
		sentence: "A read asks the API server whether it has entered the other, so it never seems to be absent.",
		sides:    onlyManager,
		size: func(d description, _ counts) figures {
			if !d.has(twoSelectors) {
				return nil
			}
			moves := 0
			for _, e := range d.events {
				if e.what == moveChild {
					moves++
				}
			}
			return d.slowLookups(moves)
		},
	},
	{
		name:     "a new leader's caches",
		page:     "docs/guide/replicas.md",
		sentence: "So the new leader first brings its caches up to date.",
		sides:    onlyManager,
		size: func(d description, _ counts) figures {
			if !d.hasStandby() {
				return nil
			}
			return delay(d.listDelay + d.throttledTime())
		},
	},
}

func delay(d time.Duration) figures { return figures{timeWrong: d.Seconds(), timeIdle: d.Seconds()} }

func (d description) throttledTime() (sum time.Duration) {
	for _, e := range d.events {
		if e.what == throttleLists {
			sum += e.lasts
		}
	}
	return sum
}

// conflictTime returns for how long another writer is faster than the watch, so that each
// write with a cached resourceVersion fails, on all sides.
func (d description) conflictTime() (sum time.Duration) {
	for _, e := range d.events {
		if lag := d.lags[e.resource]; e.what == otherWriter && e.period <= lag {
			sum += e.lasts + lag
		}
	}
	return sum
}

// slowLookups returns the cost of reads that wait for the list of one object,
// while lists are slow. Each wait can refuse a reconcile twice, and a program may
// write that error into its status, and remove it again.
func (d description) slowLookups(n int) figures {
	if n == 0 || d.listDelay+d.throttledTime() == 0 {
		return nil
	}
	cost := delay(time.Duration(n)*d.listDelay + d.throttledTime())
	cost[reconciles] = float64(2 * n)
	if d.has(reportsErrors) {
		cost[reconciles] *= 2
		cost[writes] = float64(2 * n)
	}
	return cost
}

// maxConflictsPerTask is twice the number of retries that a backoff fits into the longest
// silence of a watch. More than that would be a hot loop, which nothing excuses.
const maxConflictsPerTask = 30

// outdatedReads returns the cost of the reconciles in which hark.Apply has returned a
// conflict for another writer's change. Each can repeat all writes of the program.
func (d description) outdatedReads(c counts) figures {
	n := min(c.outdatedApplies, maxConflictsPerTask*d.tasks)
	cost := delay(c.lagOfOutdated)
	cost[reconciles] = float64(n)
	cost[writes] = float64(n * (len(d.steps) + 1))
	return cost
}

func TestAllowances_excuseAConflictWhileTheWatchIsSilent(t *testing.T) {
	d := description{
		steps:      []step{{action: keepChild, verb: byApply, child: 1}},
		statusVerb: byUpdate,
		tasks:      1,
		events: []event{
			{at: 5 * time.Second, what: silentWatch, resource: configMaps, lasts: time.Minute},
			{at: 10 * time.Second, what: moveChild, task: taskName(0)},
			{at: 20 * time.Second, what: editTask, task: taskName(0)},
		},
	}
	j := newJudge(t, d)
	if broken, _ := j.verdict(managerSide, minRepeats); broken != nil {
		t.Errorf("it is worse than the peer in\n%s", broken)
	}

	// The writes are refused, so none of them waits, and that allowance excuses nothing.
	o := j.run(j.trialOn(managerSide, 0))
	if o.waitsForOthers != 0 {
		t.Errorf("writes have waited for %v, want 0", o.waitsForOthers)
	}
	o.outdatedApplies = 0
	o.lagOfOutdated = 0
	if compare(d, managerSide, o, j.peersWorst())[timeWrong] == "" {
		t.Errorf("a Task that is wrong for %v needs no allowance", o.longestWrong)
	}
}

func TestAllowances_grantAWriteTheTimeThatItHasWaited(t *testing.T) {
	const lag = 300 * time.Millisecond
	d := description{
		steps:      []step{{action: annotateTask, verb: byPatch}},
		statusVerb: byPatch,
		tasks:      1,
		lags:       map[resource]time.Duration{tasks: lag},
		stamped:    tasks,
	}
	o := trial{description: d, side: managerSide, budget: 50}.run(t)
	if o.waitsForOthers < lag-maxOneWay || o.waitsForOthers > lag {
		t.Errorf("one stamped write has waited for %v, want nearly %v", o.waitsForOthers, lag)
	}
}

func TestAllowances_quoteTheDocs(t *testing.T) {
	for _, a := range allowances {
		page, err := os.ReadFile(filepath.Join("../../../..", a.page))
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Join(strings.Fields(string(page)), " ")
		if a.sentence == "" || !strings.Contains(text, a.sentence) {
			t.Errorf("the allowance for %s quotes %q, which is not in %s", a.name, a.sentence, a.page)
		}
	}
}
