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
	return []Group{
		{Name: "pods", sides: []string{stock, hark, stripped, "floor"}, rounds: s.Rounds, job: client.Job{Sets: set(input.Pods, n), Runs: runs, ReadFor: readFor / 4}, rows: []row{
			{name: "heap", work: fmt.Sprintf("live heap for each of %d pods", n), measure: client.Heap, goal: 10},
			{name: "heap-updated", work: "the same after all have changed", measure: client.FinalHeap, goal: 10},
			{name: "heap-stripped", work: "the first row, if only client-go drops managedFields", measure: client.Heap, peer: stripped},
			{name: "rss", work: "peak RSS through sync, updates and a relist", measure: client.PeakRSS, goal: 5, needsFullSize: true},
			{name: "rss-stripped", work: "the same, if only client-go drops managedFields", measure: client.PeakRSS, peer: stripped},
			{name: "sync-cpu", work: "CPU a pod until the worker has read all", measure: client.SyncCPU, goal: 1.4},
			{name: "sync-floor", work: "the same; the peer only reads the stream", measure: client.SyncCPU, peer: "floor"},
			{name: "update-1000", work: "CPU an update, 1,000 a second", measure: "1000 cpu", goal: 1.1},
			{name: "update-floor", work: "the same; the peer only reads the stream", measure: "1000 cpu", peer: "floor"},
			{name: "update-flood", work: "CPU an update, as many as the server sends", measure: "flood cpu", goal: 1.4},
			{name: "latency-p50", work: "time from the server to the handler, 1,000 updates a second, median", measure: "1000 p50"},
			{name: "latency-p99", work: "the same, 99 of 100 take less", measure: "1000 p99"},
			{name: "list", work: "CPU to list all pods; client-go returns shared pointers", measure: client.ListCPU, goal: 1},
		}},
		viewGroup(s, runs[:2]),
		viewHeapGroup(s, input.Alike, "alike", "one template"),
		viewHeapGroup(s, input.Public, "mixed", "150 templates"),
		siblingsGroup(s, "", client.Run{Name: "flood", Updates: n / 4}),
		groupOfKind("replicasets", set(input.ReplicaSets, n/2)[0], s, 1),
		groupOfKind("secrets", set(input.Secrets, n/2)[0], s, 1),
		groupOfKind("unstructured", set(input.Gadgets, n/2)[0], s, 12),
		{Name: "manager", sides: []string{manager, managerWithHark}, rounds: s.Rounds, job: client.Job{Sets: operator(n), Runs: runs, ReadFor: readFor}, rows: []row{
			{name: "manager-heap", work: "controller-runtime, without and with the one line: live heap after updates, a relist and reads", measure: client.ProcessHeap, goal: 5},
			{name: "manager-heap-updated", work: "the same for each pod, before the reads", measure: client.FinalHeap},
			{name: "manager-rss", work: "peak RSS through start, updates and a relist", measure: client.PeakRSS, goal: 1 / 0.4, needsFullSize: true},
			{name: "manager-start", work: "CPU to start, a pod", measure: client.SyncCPU, goal: 1},
			{name: "manager-update", work: "CPU an update, 1,000 a second", measure: "1000 cpu", goal: 0.9},
			{name: "manager-get", work: "CPU to get a random pod", measure: client.GetCPU, goal: 0.8},
			{name: "manager-label", work: "CPU to list a few pods by label", measure: client.LabelCPU, goal: 20, needsFullSize: true},
			{name: "manager-list", work: "CPU to list all pods", measure: client.ListCPU},
		}},
		{Name: "label", sides: []string{manager, hark}, rounds: 1, job: client.Job{Sets: operator(n), ReadFor: readFor / 2}, rows: []row{
			{name: "list-label", work: "CPU to list a few pods by label: controller-runtime, and Hark's own informer", measure: client.LabelCPU, goal: 20, needsFullSize: true},
		}},
		labelGrowthGroup(s, operator(max(n/2, minPodsWithLabel))),
		{Name: "large", sides: []string{hark}, rounds: 1, job: client.Job{Sets: set(input.Pods, n*15/2), Runs: []client.Run{flood, relist}}, rows: []row{
			{name: "large-rss", work: fmt.Sprintf("peak RSS with %d pods, updates and a relist; the peer is the limit", n*15/2), measure: client.PeakRSS, ours: hark, limit: 400 << 20, goal: 1},
		}},
		{Name: "growth", sides: []string{hark}, rounds: s.Rounds, job: client.Job{Sets: set(input.Pods, n/2)}, measure: (*Runner).measureGrowth, rows: []row{
			{name: "growth-heap", work: fmt.Sprintf("Hark with %d and with %d pods: live heap a pod", n/2, 50*n), measure: client.Heap, ours: grown, goal: 1 / 1.5},
			{name: "growth-cpu", work: "CPU a pod until synced", measure: client.SyncCPU, ours: grown, goal: 1 / 1.5},
		}},
		{Name: "idle", sides: []string{stock, hark}, rounds: 1, job: client.Job{Sets: set(input.Pods, 1), Idle: 30}, rows: []row{
			{name: "idle", work: "CPU a second of 30 informers that get nothing but a bookmark a second each", measure: client.IdleCPU},
		}},
		customGroup(s),
		queueGroup(s),
		orderGroup(s),
		readsGroup(s),
		writeThenReadGroup(s),
		scopeGroup(s),
		{Name: "real", sides: []string{stock, hark, withView, manager, managerWithHark}, rounds: min(s.Rounds, 2), measure: (*Runner).measureRealServer,
			job: client.Job{Sets: operator(n), Runs: []client.Run{{Name: "real", Updates: n / 10}}, ReadFor: readFor / 20}, rows: []row{
				{name: "real-heap", work: "real API server: live heap a pod", measure: client.Heap, goal: 10},
				{name: "real-rss", work: "peak RSS through sync and some updates, without a relist", measure: client.PeakRSS},
				{name: "real-sync-cpu", work: "CPU a pod until synced", measure: client.SyncCPU, goal: 1.4},
				{name: "real-update", work: "CPU an update, as many as the server takes", measure: "real cpu", goal: 1.1},
				{name: "real-view-heap", work: "with a view: live heap a pod", measure: client.Heap, ours: withView, goal: 20, needsFullSize: true},
				{name: "real-view-update", work: "with a view: CPU an update", measure: "real cpu", ours: withView, goal: 1.3},
				{name: "real-manager-heap", work: "the manager's live heap after updates and reads", measure: client.ProcessHeap, peer: manager, ours: managerWithHark, goal: 5},
				{name: "real-manager-update", work: "its CPU an update", measure: "real cpu", peer: manager, ours: managerWithHark},
				{name: "real-manager-rss", work: "its peak RSS, without a relist", measure: client.PeakRSS, peer: manager, ours: managerWithHark, goal: 1 / 0.4, needsFullSize: true},
			}},
		realSiblingsGroup(s),
	}
}

// GroupsOf returns the rows for a user's objects.
func GroupsOf(sets []input.Set, s Scale) (groups []Group) {
	for _, set := range sets {
		g := groupOfKind(set.Kind.GVR.Resource, set, s, 1)
		g.sides = append(g.sides, stripped)
		g.rows = append(g.rows, row{name: g.Name + "-heap-stripped", work: "live heap, if only client-go drops managedFields", measure: client.Heap, peer: stripped},
			row{name: g.Name + "-rss", work: "peak RSS until synced", measure: client.PeakRSS})
		groups = append(groups, g)
	}
	return groups
}

func groupOfKind(name string, set input.Set, s Scale, goal report.Goal) Group {
	return Group{Name: name, sides: []string{stock, hark}, rounds: s.Rounds, job: client.Job{Sets: []input.Set{set}}, rows: []row{
		{name: name + "-heap", work: fmt.Sprintf("live heap for each of %d objects", set.Count), measure: client.Heap, goal: goal},
		{name: name + "-sync-cpu", work: "CPU an object until synced", measure: client.SyncCPU},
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
		for _, w := range g.rows {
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
	if measure == client.PeakRSS || strings.HasSuffix(measure, client.Heap) {
		return report.Bytes
	}
	if slices.Contains([]string{order.HerdCalls, order.LoopCalls, client.ReadRequests}, measure) {
		return report.Count
	}
	return report.Seconds
}

// line returns the row with the medians of the samples.
func (w row) line(s samples, sides []string) report.Line {
	peer, ours := s[cmp.Or(w.peer, sides[0])][w.measure], s[cmp.Or(w.ours, sides[min(1, len(sides)-1)])][w.measure]
	l := report.Line{
		Name: w.name, Work: w.work, Unit: unitOf(w.measure), Goal: w.goal,
		Base: cmp.Or(w.limit, report.Median(peer)), Hark: report.Median(ours), BaseSpread: report.Spread(peer), Spread: report.Spread(ours),
	}
	l.Ratio = l.Base / l.Hark
	if w.atMost != nil {
		l.Goal = report.Goal(l.Base / w.atMost(l.Base))
	}
	return l
}
