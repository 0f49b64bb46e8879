// Package rows defines the rows of the benchmark and measures them. Each side runs
// in its own process, in turn. A row compares medians.
package rows

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/gocampus/hark/test/bench/internal/client"
	"github.com/gocampus/hark/test/bench/internal/report"
)

// Scale is how much is done.
type Scale struct {
	Rounds, Objects int
	Runs            []client.Run
	RealUpdates     int
}

// Full is the scale for published results, Quick for daily use. During the warm-up the heap grows
// to its full size.
var (
	Full = Scale{Rounds: 3, Objects: 10_000, RealUpdates: 5000, Runs: []client.Run{
		{Name: "warm", Updates: 40_000}, {Name: "flood", Updates: 40_000},
		{Name: "4000", Updates: 12_000, Rate: 4000}, {Name: "1000", Updates: 4000, Rate: 1000}, {Name: "200", Updates: 1600, Rate: 200},
	}}
	Quick = Scale{Rounds: 1, Objects: 5000, RealUpdates: 1000, Runs: []client.Run{
		{Name: "warm", Updates: 20_000}, {Name: "flood", Updates: 20_000},
		{Name: "4000", Updates: 8000, Rate: 4000}, {Name: "1000", Updates: 2000, Rate: 1000}, {Name: "200", Updates: 600, Rate: 200},
	}}
)

// warmUpAndNamedRun returns the warm-up run and the run with this name.
func (s Scale) warmUpAndNamedRun(name string) []client.Run {
	at := slices.IndexFunc(s.Runs, func(r client.Run) bool { return r.Name == name })
	return []client.Run{s.Runs[0], s.Runs[at]}
}

// row compares one measured value of two sides.
type row struct {
	name, work string
	measure    string
	hark       string // the side; "" means hark
	unit       report.Unit
	goal       report.Goal
}

// group is a set of rows that are measured together.
type group struct {
	name    string
	rows    []row
	measure func(*Runner, context.Context, Scale) (samples, error)
}

const compact = "hark-compact"

var groups = []group{
	{"pods", []row{
		{name: "update-200", work: "CPU an update, 200 a second", measure: "200 cpu", unit: report.Seconds, goal: 1},
		{name: "update-1000", work: "CPU an update, 1,000 a second", measure: "1000 cpu", unit: report.Seconds, goal: 1},
		{name: "update-4000", work: "CPU an update, 4,000 a second", measure: "4000 cpu", unit: report.Seconds, goal: 1},
		{name: "update-flood", work: "CPU an update, as many as the server sends", measure: "flood cpu", unit: report.Seconds, goal: 1},
		{name: "latency-p50", work: "time from the server to the handler, 1,000 updates a second, median", measure: "1000 p50", unit: report.Seconds},
		{name: "latency-p99", work: "the same, 99 of 100 take less", measure: "1000 p99", unit: report.Seconds, goal: 1},
		{name: "sync-cpu", work: "CPU an object until synced", measure: client.SyncCPU, unit: report.Seconds, goal: 1},
		{name: "sync-memory", work: "peak memory of the process until synced", measure: client.SyncMemory, unit: report.Bytes, goal: 1},
		{name: "sync-memory-compact", work: "the same with the compact store", measure: client.SyncMemory, hark: compact, unit: report.Bytes, goal: 1},
		{name: "heap", work: "live heap an object", measure: client.Heap, unit: report.Bytes, goal: 1},
		{name: "heap-compact", work: "the same with the compact store", measure: client.Heap, hark: compact, unit: report.Bytes, goal: 1},
		{name: "list", work: "CPU to read all pods from the cache; client-go returns shared pointers", measure: client.ListCPU, unit: report.Seconds, goal: 1},
	}, (*Runner).measurePodInformers},
	{"json", []row{
		{name: "json-update", work: "CPU an update of a custom resource, 1,000 a second", measure: "1000 cpu", unit: report.Seconds, goal: 1},
		{name: "json-sync-cpu", work: "CPU a custom resource until synced", measure: client.SyncCPU, unit: report.Seconds, goal: 1},
	}, (*Runner).measureCustomResourceInformers},
	{"idle", []row{
		{name: "idle", work: "CPU a second of 30 informers that get nothing but a bookmark a second each", measure: client.IdleCPU, unit: report.Seconds},
	}, (*Runner).measureIdleInformers},
	{"queue", []row{
		{name: "queue", work: "CPU of Add, Get and Done of a key, 2 producers and 4 workers", measure: client.QueueCPU, unit: report.Seconds, goal: 1},
	}, (*Runner).measureWorkQueues},
	{"real", []row{
		{name: "real-update", work: "real API server: CPU an update, as many as it takes", measure: "real cpu", unit: report.Seconds, goal: 1},
		{name: "real-sync-cpu", work: "real API server: CPU a pod until synced", measure: client.SyncCPU, unit: report.Seconds, goal: 1},
		{name: "real-memory", work: "real API server: peak memory until synced", measure: client.SyncMemory, unit: report.Bytes, goal: 1},
		{name: "real-memory-compact", work: "the same with the compact store", measure: client.SyncMemory, hark: compact, unit: report.Bytes, goal: 1},
	}, (*Runner).measureRealServer},
}

// Groups returns the names of the groups of rows.
func Groups() []string {
	var names []string
	for _, g := range groups {
		names = append(names, g.name)
	}
	return names
}

// Sides are the sides that are measured by default.
var Sides = []string{"client-go", "hark", compact}

// All measures the groups whose names match, and prints each line to out at once.
// If a group fails, All goes on with the others, and returns its error together
// with their lines.
func (r *Runner) All(ctx context.Context, s Scale, match *regexp.Regexp, out io.Writer) ([]report.Line, error) {
	var all []report.Line
	var errs []error
	for _, g := range groups {
		if !match.MatchString(g.name) || ctx.Err() != nil {
			continue
		}
		measured, err := g.measure(r, ctx, s)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", g.name, err))
			fmt.Fprintln(r.Log, "#", errs[len(errs)-1])
			continue
		}
		for _, w := range g.rows {
			l := w.line(measured)
			fmt.Fprintln(out, l)
			all = append(all, l)
		}
		for _, side := range r.Sides {
			if _, synced := measured[side][client.SyncCPU]; synced {
				fmt.Fprintln(out, summary(g.name, measured, side))
			}
		}
		if g.name == "real" {
			fmt.Fprint(out, readmeTableLines(measured, s.Objects))
		}
	}
	return all, errors.Join(errs...)
}

// summary returns a line with the main results of one side.
func summary(group string, s samples, side string) string {
	text := "SIDE " + group + " " + side + " sync " + report.Format(s.median(side, client.SyncCPU), report.Seconds) +
		" program " + report.Format(s.median(side, client.ProgramRSS), report.Bytes)
	for _, run := range []string{"flood", "4000", "1000", "200", "real"} {
		for _, measure := range []string{" cpu", " p50", " p99"} {
			if _, measured := s[side][run+measure]; measured {
				text += " " + run + measure + " " + report.Format(s.median(side, run+measure), report.Seconds)
			}
		}
	}
	return text
}

// readmeTableLines returns the lines for the tables in the READMEs.
func readmeTableLines(s samples, pods int) string {
	var b strings.Builder
	for _, language := range []struct{ head, memory, sync, update, list string }{
		{"%d pods of a real API server | client-go | Hark | with `Compact`", "peak memory of the process until synced", "CPU until synced, a pod", "CPU, an update", "CPU to list all pods from the cache"},
		{"真实 API server 上的 %d 个 Pod | client-go | Hark | 使用 `Compact`", "同步完成前进程的内存峰值", "每个 Pod 同步所耗 CPU", "每次更新所耗 CPU", "从缓存列出全部 Pod 所耗 CPU"},
	} {
		fmt.Fprintf(&b, "README | "+language.head+" |\n", pods)
		for _, line := range []struct {
			work, measure string
			unit          report.Unit
		}{{language.memory, client.SyncMemory, report.Bytes}, {language.sync, client.SyncCPU, report.Seconds}, {language.update, "real cpu", report.Seconds},
			{language.list, client.ListCPU, report.Seconds}} {
			fmt.Fprintf(&b, "README | %s |", line.work)
			for _, side := range []string{"client-go", "hark", compact} {
				fmt.Fprintf(&b, " %s |", report.Format(s.median(side, line.measure), line.unit))
			}
			b.WriteByte('\n')
		}
	}
	return b.String()
}

// line returns the row with the medians of the samples.
func (w row) line(s samples) report.Line {
	ours := w.hark
	if ours == "" {
		ours = "hark"
	}
	l := report.Line{
		Name: w.name, Work: w.work, Unit: w.unit, Goal: w.goal,
		Base: s.median("client-go", w.measure), Hark: s.median(ours, w.measure),
		BaseSpread: report.Spread(s["client-go"][w.measure]), Spread: report.Spread(s[ours][w.measure]),
	}
	l.Ratio = l.Base / l.Hark
	return l
}
