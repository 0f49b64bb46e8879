// Package rows defines the rows of the benchmark and measures them. A row
// compares one value, such as the heap, of two programs, which are called its
// sides. Each side runs in its own process, once in each round, and the row
// shows the medians of the rounds.
package rows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/order"
	"github.com/gocampus/hark/suites/bench/internal/report"
	"github.com/gocampus/hark/suites/bench/internal/rollouts"
)

// Scale sets the size and the duration of the benchmark.
type Scale struct {
	Rounds   int           // how many times each side is measured
	Pods     int           // the base from which each group derives its number of objects
	Idle     time.Duration // the wait before the heap of an idle process is measured
	Resync   time.Duration // the period in the rows about resyncs
	Steady   time.Duration // how long the CPU of an ordinary day is measured
	Rollouts int           // the number of frequent rollouts; see kubernetesGroup
	Clusters int           // the size of a fleet
}

// Full is the scale for published results, and Quick the one for daily use.
var (
	Full = Scale{
		Rounds: 3, Pods: 20_000, Rollouts: 36, Clusters: 300,
		Idle: 3 * time.Minute, Resync: 30 * time.Second, Steady: 6 * time.Minute,
	}
	Quick = Scale{
		Rounds: 1, Pods: 4000, Rollouts: 12, Clusters: 30,
		Idle: time.Second, Resync: 6 * time.Second, Steady: time.Minute,
	}
)

// side is a program that is measured. name is its client.Job.Side, and title
// describes it for the reader.
type side struct{ name, title string }

// value is what is measured. name is its key in a client.Result, and title
// describes it for the reader.
type value struct{ name, title string }

// row compares one value of two sides. ours runs on Hark. peer is the baseline,
// which runs on client-go or controller-runtime unless noPeer is set.
type row struct {
	name       string
	value      value
	peer, ours side
	noPeer     bool // see report.Line.NoPeer
	// peerValue is the name of the value that is taken from the peer. It is
	// usually empty, which means value.name.
	peerValue string
}

// Group is a set of rows whose sides all do the same job. A side runs once in
// each round for the whole group, and that run yields its values for all rows.
type Group struct {
	Name string     // what the flag -rows matches
	job  client.Job // measure fills in the side and the server
	// measure starts the server that the job needs, and runs the sides.
	measure func(r *Runner, ctx context.Context, sides []string, job client.Job) (samples, error)
	rows    []row
	// isCharted says that the sides record their memory over time.
	isCharted bool
	// IsMeasuredOnce limits the group to one round, whatever Runner.Rounds says.
	IsMeasuredOnce bool
}

// sides returns the names of the sides that the rows compare.
func (g Group) sides() (names []string) {
	for _, r := range g.rows {
		names = append(names, r.peer.name, r.ours.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// All measures the groups in turn, and prints the lines of each to out as soon
// as the group is done. It returns all lines. If a group fails, All goes on
// with the others, and returns the joined errors at the end. It stops early
// only if ctx ends.
func (r *Runner) All(ctx context.Context, groups []Group, out io.Writer) ([]report.Line, error) {
	var all []report.Line
	var errs []error
	for _, g := range groups {
		if r.Profiles != "" {
			g.job.Profile = filepath.Join(r.Profiles, g.Name)
		}
		if g.isCharted {
			g.job.Timelines = r.Timelines
		}

		runner := *r
		if g.IsMeasuredOnce {
			runner.Rounds = 1
		}

		began := time.Now()
		measured, err := g.measure(&runner, ctx, g.sides(), g.job)
		if ctx.Err() != nil {
			return all, context.Cause(ctx)
		}
		fmt.Fprintf(r.Log, "# the group %s took %v\n", g.Name, time.Since(began).Round(time.Second))
		if err != nil {
			err = fmt.Errorf("%s: %w", g.Name, err)
			errs = append(errs, err)
			fmt.Fprintln(r.Log, "#", err)
		}

		// A group that failed has no samples. Its rows still appear, without
		// figures.
		for _, row := range g.rows {
			line := row.line(measured)
			all = append(all, line)
			fmt.Fprintln(out, line)
		}
	}
	return all, errors.Join(errs...)
}

// unit returns the unit of a value. Any value that is not listed here is taken
// to be a time, so a new size or count must be added.
func (v value) unit() report.Unit {
	switch v.name {
	case client.Heap, client.SyncedHeap, client.ReadHeap, client.IdleHeap, client.PeakRSS,
		client.UpdatedHeap, client.HeldHeap, client.ResyncHeap, client.UpdatedRSS, client.RelistedRSS,
		client.RareListHeap, client.RareListRSS, client.FrequentListHeap, client.HeapAndStacks,
		rollouts.Heap, rollouts.PeakRSS:
		return report.Bytes
	case order.HerdCalls, order.LoopCalls, rollouts.Conflicts:
		return report.Count
	}
	return report.Seconds
}

// line returns the row with the medians of the samples.
func (r row) line(s samples) report.Line {
	peer := s[r.peer.name][cmp.Or(r.peerValue, r.value.name)]
	ours := s[r.ours.name][r.value.name]

	l := report.Line{
		Name:       r.name,
		Work:       r.title(),
		Unit:       r.value.unit(),
		Section:    r.section(),
		NoPeer:     r.noPeer,
		Peer:       report.Median(peer),
		Hark:       report.Median(ours),
		PeerSpread: report.Spread(peer),
		HarkSpread: report.Spread(ours),
	}
	l.Ratio = l.Hark / l.Peer
	return l
}

// section returns the heading of the row's table, which follows from the first
// word of its name.
func (r row) section() string {
	switch program, _, _ := strings.Cut(r.name, "-"); program {
	case "harkctrl", "custom", "configmaps":
		return "An operator on controller-runtime, with `harkctrl`"
	case "listers", "dynamic":
		return "A program on client-go, with `clientgo`"
	case "controller":
		return "A controller on `hark.Manager`"
	case "kube":
		return "Kubernetes' own controllers"
	case "wrapper":
		return "The wrapper and the dashboard"
	case "fleet":
		return "A fleet of clusters"
	case "order":
		return "The order of reconciles"
	}
	return "Hark's own informer, and views"
}

// title says what the row measures and whom it compares, so that it can be read
// without its neighbors.
func (r row) title() string {
	return fmt.Sprintf("%s<br>*%s vs. %s*", r.value.title, r.peer.title, r.ours.title)
}

// Titles returns the title of each row at the scale Full, by the row's name.
func Titles() map[string]string {
	titles := map[string]string{}
	for _, g := range Groups(Full) {
		for _, r := range g.rows {
			titles[r.name] = r.title()
		}
	}
	return titles
}
