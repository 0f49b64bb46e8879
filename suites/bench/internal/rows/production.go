package rows

import (
	"fmt"
	"slices"

	"github.com/gocampus/hark/suites/bench/internal/client"
)

// This file has the groups that decide a container's limits in production: a
// relist, the largest cluster, and the CPU of an ordinary day.

// relistGroup has the peaks of memory on a real server, with and without
// streaming lists. It also compares Hark with a transform that trims pods.
func relistGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods / 5)
	rss := value{
		client.RelistedRSS,
		fmt.Sprintf("Peak RSS of %d pods through the start and a relist", pods.Count),
	}
	heap := value{client.SyncedHeap, fmt.Sprintf("Heap after the start, with %d pods", pods.Count)}
	oldRSS := value{
		client.PeakRSS,
		fmt.Sprintf("Peak RSS of %d pods through a start without streaming lists", pods.Count),
	}
	oldStart := value{client.SyncCPU, "CPU per pod at a start without streaming lists"}

	trimmedListers := side{"client-go+slim+index", slimmed.title}
	trimmedOperator := side{"manager+slim", "controller-runtime with a transform to six fields"}
	unstreamed := func(name string, v value, peer, ours side) row {
		return row{name: name, value: v, peer: peer.with("+unstreamed"), ours: ours.with("+unstreamed")}
	}

	return Group{
		Name:    "dropin-relist",
		job:     client.Job{Set: pods, Missed: pods.Count / 10},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "harkctrl-rss-relisted", value: rss, peer: operator, ours: harkOperator},
			unstreamed("harkctrl-unstreamed-rss", oldRSS, operator, harkOperator),
			unstreamed("harkctrl-unstreamed-start", oldStart, operator, harkOperator),
			{name: "harkctrl-trimmed-heap", value: heap, peer: trimmedOperator, ours: harkOperator},
			{name: "harkctrl-trimmed-rss", value: rss, peer: trimmedOperator, ours: harkOperator},
			unstreamed("harkctrl-trimmed-unstreamed-rss", oldRSS, trimmedOperator, harkOperator),

			{name: "listers-rss-relisted", value: rss, peer: listers, ours: harkListers},
			unstreamed("listers-unstreamed-rss", oldRSS, listers, harkListers),
			unstreamed("listers-unstreamed-start", oldStart, listers, harkListers),
			{name: "listers-trimmed-heap", value: heap, peer: trimmedListers, ours: harkListers},
			{name: "listers-trimmed-rss", value: rss, peer: trimmedListers, ours: harkListers},
			unstreamed("listers-trimmed-unstreamed-rss", oldRSS, trimmedListers, harkListers),

			{name: "controller-rss-relisted", value: rss, peer: operator, ours: controller},
		},
	}
}

// largeGroup has the rows for the largest cluster that Kubernetes supports. Its
// sides run one at a time, so that none causes a pause in another.
func largeGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods * 15 / 2)
	heap := value{
		client.UpdatedHeap,
		fmt.Sprintf("Heap with %d pods, after a tenth of them have been updated", pods.Count),
	}
	rss := value{
		client.RelistedRSS,
		fmt.Sprintf("Peak RSS of %d pods through the start, the updates and a relist", pods.Count),
	}
	pause := value{
		client.RelistPause,
		fmt.Sprintf("Longest Get during a relist of %d pods, of which a tenth have changed", pods.Count),
	}
	start := value{client.SyncCPU, fmt.Sprintf("CPU per pod at the start, with %d pods", pods.Count)}

	job := client.Job{
		Set: pods, Updates: pods.Count / 10, Rate: highestRate, Missed: pods.Count / 10, MeasuresPause: true,
	}

	return Group{
		Name:      "large",
		job:       job,
		measure:   (*Runner).measureReplay,
		isCharted: true,
		rows: []row{
			{name: "harkctrl-large-heap", value: heap, peer: operator, ours: harkOperator},
			{name: "harkctrl-large-rss", value: rss, peer: operator, ours: harkOperator},
			{name: "harkctrl-large-pause", value: pause, peer: operator, ours: harkOperator},
			{name: "harkctrl-large-start", value: start, peer: operator, ours: harkOperator},

			{name: "listers-large-heap", value: heap, peer: listers, ours: harkListers},
			{name: "listers-large-rss", value: rss, peer: listers, ours: harkListers},
			{name: "listers-large-pause", value: pause, peer: listers, ours: harkListers},
			{name: "listers-large-start", value: start, peer: listers, ours: harkListers},
		},
	}
}

// steadyGroup has the CPU of an ordinary day. Unlike a burst of updates, it
// includes the periodic garbage collection, whose cost grows with the heap.
func steadyGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods * 2)
	const title = "CPU time per second over %.0f minutes, if each of %d pods changes %s"
	calm := value{client.SteadyCPU, fmt.Sprintf(title, s.Steady.Minutes(), pods.Count, "once an hour")}
	busy := value{client.SteadyCPU, fmt.Sprintf(title, s.Steady.Minutes(), pods.Count, "every ten minutes")}

	return Group{
		Name:    "steady",
		job:     client.Job{Set: pods, SteadyFor: s.Steady},
		measure: (*Runner).measureReplay,
		rows: []row{
			{name: "harkctrl-calm", value: calm, peer: operator, ours: harkOperator},
			{name: "harkctrl-busy", value: busy, peer: operator.with("+busy"), ours: harkOperator.with("+busy")},
			{name: "listers-calm", value: calm, peer: listers, ours: harkListers},
			{name: "listers-busy", value: busy, peer: listers.with("+busy"), ours: harkListers.with("+busy")},

			// Each limit is below that side's peak with the defaults.
			{
				name: "listers-calm-tuned", value: calm,
				peer: listers.withoutPeriodicGC(1100), ours: harkListers.withoutPeriodicGC(170),
			},
		},
	}
}

// tunedPeakGroup repeats the peak of largeGroup with a memory limit on both sides,
// and shows what that costs at the start. The peers' limits are about twice their
// heap at rest, which is the least that client-go needs for a relist. Hark's limits aim at a
// process of 256 MiB. That of harkctrl has to leave room for controller-runtime's index,
// and for a queue that holds every pod at the start.
func tunedPeakGroup(s Scale) Group {
	large := largeGroup(s)
	g := large.tuned("tuned-peak", listers.withMemoryLimit(3400), harkListers.withMemoryLimit(205),
		"listers-large-rss", "listers-large-start")
	queued := side{harkOperator.name + "+queue", "`harkctrl` and its queue"}
	operators := large.tuned(g.Name, operator.withMemoryLimit(3600), queued.withMemoryLimit(216),
		"harkctrl-large-rss", "harkctrl-large-start")
	g.rows = append(g.rows, operators.rows...)
	return g
}

// withoutPeriodicGC returns a side that collects garbage only near a limit.
func (s side) withoutPeriodicGC(mebibytes int) side {
	limited := s.with("+gcoff").withMemoryLimit(mebibytes)
	limited.title += " and `GOGC=off`"
	return limited
}

func (s side) withMemoryLimit(mebibytes int) side {
	return side{
		name:  fmt.Sprintf("%s+memlimit=%d", s.name, mebibytes),
		title: fmt.Sprintf("%s with `GOMEMLIMIT=%dMiB`", s.title, mebibytes),
	}
}

// tuned returns a group that measures some rows of g again, with other sides.
func (g Group) tuned(name string, peer, ours side, rowNames ...string) Group {
	tuned := Group{Name: name, job: g.job, measure: g.measure}
	for _, r := range g.rows {
		if slices.Contains(rowNames, r.name) {
			tuned.rows = append(tuned.rows, row{name: r.name + "-tuned", value: r.value, peer: peer, ours: ours})
		}
	}
	return tuned
}
