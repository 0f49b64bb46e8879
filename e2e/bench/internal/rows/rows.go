// Package rows defines the rows of the benchmark and measures them. Each side runs
// in its own process, in turn. A row compares medians.
package rows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/failover"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/order"
	"github.com/gocampus/hark/e2e/bench/internal/report"
	"github.com/gocampus/hark/kube"
)

// Scale is how much is done. All other amounts follow from Pods.
type Scale struct{ Rounds, Pods int }

// Full is the scale for published results, Quick for daily use.
var (
	Full  = Scale{Rounds: 2, Pods: 20_000}
	Quick = Scale{Rounds: 1, Pods: 4000}
)

// row compares one measured value of two sides.
type row struct {
	name, work, measure string
	goal                report.Goal
	peer, ours          string  // "" means the first and the second side of the group
	limit               float64 // stands in for the peer's value
	// tuned, if set, is the side that has the peer as an expert sets it up. It gets a row of its own, without a goal.
	tuned string
	// compares names the two sides for the reader; "" takes their names from sideTitles.
	compares string
	// atMost, if set, returns the largest value that passes. The goal then follows from the peer's value.
	atMost func(peer float64) float64
	// needsFullSize says that the goal does not hold for fewer objects: the program's own memory, or a short scan, hides the gain.
	needsFullSize bool
}

// Group is a set of rows that are measured together.
type Group struct {
	Name    string
	sides   []string
	rounds  int
	job     client.Job
	rows    []row
	measure func(*Runner, context.Context, []string, int, client.Job) (samples, error) // nil means runSidesAgainstServer
}

// NeedsRealServer reports whether the group starts a real control plane.
func (g Group) NeedsRealServer() bool { return strings.HasPrefix(g.Name, "real") }

const (
	stock, stripped, hark    = "client-go", "client-go+strip", "hark"
	manager, managerWithHark = "manager", "manager+hark"
	tunedManager             = "manager+tuned"
)

// Groups returns the rows for generated objects.
func Groups(s Scale) []Group {
	groups := groupsWithAllGoals(s)
	for _, g := range groups {
		for i, w := range g.rows {
			if w.needsFullSize && s.Pods < Full.Pods {
				g.rows[i].goal = 0
			}
		}
	}
	return groups
}

func groupsWithAllGoals(s Scale) []Group {
	n := s.Pods
	set := func(kind kube.Kind, count int) []input.Set { return []input.Set{{Kind: kind, Count: count}} }
	operator := func(n int) []input.Set {
		return slices.Concat(set(input.Pods, n), set(input.Widgets, n/20), set(input.Deployments, n*7/40), set(input.Secrets, n/4), set(input.Gadgets, n/4))
	}
	// A shorter run could fall between two garbage collections of client-go.
	flood, paced, relist := client.Run{Name: "flood", Updates: n}, client.Run{Name: "1000", Updates: n, Rate: 1000}, client.Run{Name: "relist"}
	runs, readFor := []client.Run{flood, paced, relist}, time.Duration(n)*100*time.Microsecond
	growth := fmt.Sprintf("Hark with %d vs. with %d pods", n/2, 50*n)
	return []Group{
		{Name: "pods", sides: []string{stock, hark, stripped, "floor"}, rounds: s.Rounds, job: client.Job{Sets: set(input.Pods, n), Runs: runs, ReadFor: readFor / 4}, rows: []row{
			{name: "heap", work: fmt.Sprintf("Heap per pod, with %d pods", n), tuned: stripped, measure: client.Heap, goal: 10},
			{name: "heap-updated", work: "Heap per pod after every pod has changed", tuned: stripped, measure: client.FinalHeap, goal: 10},
			{name: "rss", work: fmt.Sprintf("Peak RSS with %d pods, through the start, updates and a relist", n), tuned: stripped, measure: client.PeakRSS, goal: 5, needsFullSize: true},
			{name: "sync-cpu", work: "CPU per pod at the start", tuned: stripped, measure: client.SyncCPU, goal: 1.4},
			{name: "sync-floor", work: "CPU per pod at the start", measure: client.SyncCPU, peer: "floor"},
			{name: "update-1000", work: "CPU per pod update, at 1,000 a second", tuned: stripped, measure: "1000 cpu", goal: 1.1},
			{name: "update-floor", work: "CPU per pod update, at 1,000 a second", measure: "1000 cpu", peer: "floor"},
			{name: "update-flood", work: "CPU per pod update, at full load", tuned: stripped, measure: "flood cpu", goal: 1.4},
			{name: "latency-p50", work: "Median time from the server to the handler, at 1,000 updates a second", tuned: stripped, measure: "1000 p50"},
			{name: "latency-p99", work: "99th percentile of the time from the server to the handler, at 1,000 updates a second", tuned: stripped, measure: "1000 p99"},
			{name: "list", work: fmt.Sprintf("CPU to list all %d pods", n), compares: "client-go's lister, which copies nothing, vs. Hark", measure: client.ListCPU, goal: 1},
		}},
		viewGroup(s, runs[:2]),
		viewHeapGroup(s, input.Alike, "alike", "one template"),
		viewHeapGroup(s, input.Public, "mixed", "150 templates"),
		siblingsGroup(s, "", client.Run{Name: "flood", Updates: n / 4}),
		groupOfKind("replicasets", set(input.ReplicaSets, n/2)[0], s, 1),
		groupOfKind("secrets", set(input.Secrets, n/2)[0], s, 1),
		groupOfKind("unstructured", set(input.Gadgets, n/2)[0], s, 12),
		{Name: "manager", sides: []string{manager, managerWithHark, tunedManager}, rounds: s.Rounds, job: client.Job{Sets: operator(n), Runs: runs, ReadFor: readFor}, rows: []row{
			{name: "manager-heap", work: fmt.Sprintf("An operator's heap with %d pods and four other kinds, after updates, a relist and reads", n), tuned: tunedManager, measure: client.ProcessHeap, goal: 5},
			{name: "manager-heap-updated", work: "An operator's heap per pod after updates, before the reads", tuned: tunedManager, measure: client.FinalHeap},
			{name: "manager-rss", work: "An operator's peak RSS through the start, updates and a relist", tuned: tunedManager, measure: client.PeakRSS, goal: 1 / 0.4, needsFullSize: true},
			{name: "manager-start", work: "An operator's CPU per pod at the start", tuned: tunedManager, measure: client.SyncCPU, goal: 1},
			{name: "manager-update", work: "An operator's CPU per pod update, at 1,000 a second", tuned: tunedManager, measure: "1000 cpu", goal: 0.9},
			{name: "manager-get", work: "CPU to get one pod", tuned: tunedManager, measure: client.GetCPU, goal: 0.8},
			{name: "manager-label", work: fmt.Sprintf("CPU to list a few of %d pods by label, in all namespaces", n), tuned: tunedManager, measure: client.LabelCPU, goal: 20, needsFullSize: true},
			{name: "manager-list", work: fmt.Sprintf("CPU to list all %d pods", n), tuned: tunedManager, measure: client.ListCPU},
		}},
		{Name: "label", sides: []string{manager, hark, tunedManager}, rounds: 1, job: client.Job{Sets: operator(n), ReadFor: readFor / 2}, rows: []row{
			{name: "list-label", work: fmt.Sprintf("CPU to list a few of %d pods by label, in all namespaces", n), tuned: tunedManager, measure: client.LabelCPU, goal: 20, needsFullSize: true},
		}},
		listsGroup(s),
		labelGrowthGroup(s, operator(max(n/2, minPodsWithLabel))),
		{Name: "large", sides: []string{hark}, rounds: 1, job: client.Job{Sets: set(input.Pods, n*15/2), Runs: []client.Run{flood, relist}}, rows: []row{
			{name: "large-rss", work: fmt.Sprintf("Peak RSS with %d pods, through the start, updates and a relist", n*15/2), measure: client.PeakRSS, ours: hark, limit: 400 << 20, goal: 1},
		}},
		{Name: "growth", sides: []string{hark}, rounds: s.Rounds, job: client.Job{Sets: set(input.Pods, n/2)}, measure: (*Runner).measureGrowth, rows: []row{
			{name: "growth-heap", work: "Heap per pod as the cluster grows", compares: growth, measure: client.Heap, ours: grown, goal: 1 / 1.5},
			{name: "growth-cpu", work: "CPU per pod at the start as the cluster grows", compares: growth, measure: client.SyncCPU, ours: grown, goal: 1 / 1.5},
		}},
		{Name: "idle", sides: []string{stock, hark}, rounds: 1, job: client.Job{Sets: set(input.Pods, 1), Idle: 30}, rows: []row{
			{name: "idle", work: "CPU per second of 30 idle informers, each of which gets one bookmark a second", measure: client.IdleCPU},
		}},
		customGroup(s),
		queueGroup(s),
		orderGroup(s),
		failoverGroup(),
		readsGroup(s),
		writeThenReadGroup(s),
		scopeGroup(s),
		{Name: "real", sides: []string{stock, hark, withView, manager, managerWithHark, stripped, slimmed, tunedManager}, rounds: min(s.Rounds, 2), measure: (*Runner).measureRealServer,
			job: client.Job{Sets: operator(n), Runs: []client.Run{{Name: "real", Updates: n / 10}}, ReadFor: readFor / 20}, rows: []row{
				{name: "real-heap", work: "Real API server: heap per pod", tuned: stripped, measure: client.Heap, goal: 10},
				{name: "real-rss", work: "Real API server: peak RSS through the start and some updates", tuned: stripped, measure: client.PeakRSS},
				{name: "real-sync-cpu", work: "Real API server: CPU per pod at the start", tuned: stripped, measure: client.SyncCPU, goal: 1.4},
				{name: "real-update", work: "Real API server: CPU per pod update, at full load", tuned: stripped, measure: "real cpu", goal: 1.1},
				{name: "real-view-heap", work: "Real API server: heap per pod", tuned: slimmed, measure: client.Heap, ours: withView, goal: 20, needsFullSize: true},
				{name: "real-view-update", work: "Real API server: CPU per pod update, at full load", tuned: slimmed, measure: "real cpu", ours: withView, goal: 1.3},
				{name: "real-manager-heap", work: "Real API server: an operator's heap after updates and reads", tuned: tunedManager, measure: client.ProcessHeap, peer: manager, ours: managerWithHark, goal: 5},
				{name: "real-manager-update", work: "Real API server: an operator's CPU per pod update", tuned: tunedManager, measure: "real cpu", peer: manager, ours: managerWithHark},
				{name: "real-manager-rss", work: "Real API server: an operator's peak RSS through the start and some updates", tuned: tunedManager, measure: client.PeakRSS, peer: manager, ours: managerWithHark, goal: 1 / 0.4, needsFullSize: true},
			}},
		realSiblingsGroup(s),
	}
}

// GroupsOf returns the rows for a user's objects.
func GroupsOf(sets []input.Set, s Scale) (groups []Group) {
	for _, set := range sets {
		g := groupOfKind(set.Kind.GVR.Resource, set, s, 1)
		g.rows = append(g.rows, row{name: g.Name + "-rss", work: "Peak RSS through the start", measure: client.PeakRSS})
		groups = append(groups, g)
	}
	return groups
}

func groupOfKind(name string, set input.Set, s Scale, goal report.Goal) Group {
	return Group{Name: name, sides: []string{stock, hark, stripped}, rounds: s.Rounds, job: client.Job{Sets: []input.Set{set}}, rows: []row{
		{name: name + "-heap", work: fmt.Sprintf("Heap per object, with %d objects (%s)", set.Count, name), tuned: stripped, measure: client.Heap, goal: goal},
		{name: name + "-sync-cpu", work: "CPU per object at the start (" + name + ")", tuned: stripped, measure: client.SyncCPU},
	}}
}

// minPodsWithLabel are enough pods for input.FewPods to select some.
const minPodsWithLabel = 300

// grown names the results with a hundred times the objects.
const grown = "grown"

func (r *Runner) measureGrowth(ctx context.Context, sides []string, rounds int, job client.Job) (samples, error) {
	measured, err := r.runSidesAgainstServer(ctx, sides, rounds, job)
	if err != nil {
		return nil, err
	}
	job.Sets = []input.Set{{Kind: input.Pods, Count: 100 * job.Sets[0].Count}}
	large, err := r.runSidesAgainstServer(ctx, sides[:1], 1, job)
	measured[grown] = large[sides[0]]
	return measured, err
}

// All measures the groups, and prints each line to out at once. If a group fails, All goes on with
// the others, and returns its error together with their lines.
func (r *Runner) All(ctx context.Context, groups []Group, out io.Writer) ([]report.Line, error) {
	var all []report.Line
	var errs []error
	for _, g := range groups {
		if g.measure == nil {
			g.measure = (*Runner).runSidesAgainstServer
		}
		if r.Sides != nil {
			g.sides = r.Sides
			g.rows = nil
		}
		measured, err := g.measure(r, ctx, g.sides, g.rounds, g.job)
		if ctx.Err() != nil {
			return all, context.Cause(ctx)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", g.Name, err))
			fmt.Fprintln(r.Log, "#", errs[len(errs)-1])
		}
		for _, w := range g.allRows() {
			all = append(all, w.line(measured, g.sides))
			fmt.Fprintln(out, all[len(all)-1])
		}
		for _, side := range g.sides {
			fmt.Fprint(out, "SIDE ", g.Name, " ", side)
			for _, measure := range slices.Sorted(maps.Keys(measured[side])) {
				fmt.Fprint(out, ", ", measure, " ", report.Format(measured.median(side, measure), unitOf(measure)))
			}
			fmt.Fprintln(out)
		}
	}
	return all, errors.Join(errs...)
}

func unitOf(measure string) report.Unit {
	if measure == client.PeakRSS || measure == failover.Traffic || strings.HasSuffix(measure, client.Heap) {
		return report.Bytes
	}
	if slices.Contains([]string{order.HerdCalls, order.LoopCalls, order.UnseenLoopCalls, client.ReadRequests}, measure) {
		return report.Count
	}
	return report.Seconds
}

// sidesAmong returns the sides that the row compares, given those of its group.
func (w row) sidesAmong(sides []string) (peer, ours string) {
	return cmp.Or(w.peer, sides[0]), cmp.Or(w.ours, sides[min(1, len(sides)-1)])
}

// line returns the row with the medians of the samples.
func (w row) line(s samples, sides []string) report.Line {
	peerSide, ourSide := w.sidesAmong(sides)
	peer, ours := s[peerSide][w.measure], s[ourSide][w.measure]
	l := report.Line{
		Name: w.name, Work: w.title(sides), Unit: unitOf(w.measure), Goal: w.goal,
		Base: cmp.Or(w.limit, report.Median(peer)), Hark: report.Median(ours), BaseSpread: report.Spread(peer), Spread: report.Spread(ours),
	}
	l.Ratio = l.Base / l.Hark
	if w.atMost != nil {
		l.Goal = report.Goal(l.Base / w.atMost(l.Base))
	}
	return l
}
