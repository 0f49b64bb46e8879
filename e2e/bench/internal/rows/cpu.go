package rows

import (
	"fmt"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/input"
)

// This file has the groups about the CPU time of a start, an update and a relist. They
// use the replay server, because a real one cannot keep up a given rate on a small
// machine.

// The rates of updates, per second. At the slow one, most of the time goes into waking
// the process. highestRate is about what a real server reaches.
const (
	slowRate    = 50
	fastRate    = 1000
	highestRate = 2000
)

// dropinRows returns a row for each drop-in, with and without managedFields. Their names
// contain name.
func dropinRows(name string, v value) []row {
	plainListers := side{"client-go+index", listers.title}
	plainHarkListers := side{"client-go+index+hark", "`clientgo`, both with managedFields"}
	handwritten := side{harkListers.name + "+handwritten", "`clientgo` with a handwritten transform"}

	return []row{
		{name: "harkctrl-" + name, value: v, peer: operator, ours: harkOperator},
		{name: "harkctrl-" + name + "-default", value: v, peer: manager, ours: harkManager},
		{name: "listers-" + name, value: v, peer: listers, ours: harkListers},
		{name: "listers-" + name + "-default", value: v, peer: plainListers, ours: plainHarkListers},
		{name: "listers-" + name + "-handwritten", value: v, peer: listers, ours: handwritten},
	}
}

// updateRows returns the dropinRows for the updates of a job.
func updateRows(job client.Job) []row {
	title := fmt.Sprintf("CPU per update of one of %d pods, at %.0f a second", job.Set.Count, job.Rate)
	return dropinRows(fmt.Sprintf("update-%.0f", job.Rate), value{client.UpdateCPU, title})
}

// syncTime is the time from the start until the worker has handled a number of pods.
func syncTime(pods int) value {
	return value{client.SyncTime, fmt.Sprintf("Wall time until a start has handled %d pods", pods)}
}

// slowUpdatesGroup updates each pod once, so that the peer too has to collect garbage.
func slowUpdatesGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods / 5)
	job := client.Job{Set: pods, Updates: pods.Count, Rate: slowRate}
	return Group{Name: "cpu-slow", job: job, measure: (*Runner).measureReplay, rows: updateRows(job)}
}

// fastUpdatesGroup is like slowUpdatesGroup, and also has the start and a relist.
func fastUpdatesGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods / 2)
	job := client.Job{Set: pods, Updates: pods.Count, Rate: fastRate, Missed: pods.Count / 10}
	start := value{client.SyncCPU, fmt.Sprintf("CPU per pod at the start, with %d pods", pods.Count)}
	relist := value{
		client.RelistCPU,
		fmt.Sprintf("CPU per pod in a relist of %d pods, of which a tenth have changed", pods.Count),
	}

	rows := append(dropinRows("streamed", start), dropinRows("streamed-time", syncTime(pods.Count))...)
	rows = append(rows, updateRows(job)...)
	rows = append(rows, dropinRows("relist", relist)...)
	return Group{Name: "cpu-fast", job: job, measure: (*Runner).measureReplay, rows: rows}
}

// listsGroup has the start on a server without streaming lists.
func listsGroup(size string, pods int) Group {
	title := fmt.Sprintf("CPU per pod at a start without streaming lists, with %d pods", pods)
	start := value{client.SyncCPU, title}
	unstreamed := func(program string, peer, ours side) row {
		return row{
			name: program + "-unstreamed-start-" + size, value: start,
			peer: peer.with("+unstreamed"), ours: ours.with("+unstreamed"),
		}
	}

	// Without an index function, Hark need not decode a pod when it arrives.
	unindexed := side{"client-go+strip", listers.title}
	harkUnindexed := side{"client-go+strip+hark", "`clientgo`, both without the index"}

	return Group{
		Name:    "cpu-lists-" + size,
		job:     client.Job{Set: podsOnNodes(pods)},
		measure: (*Runner).measureReplay,
		rows: []row{
			unstreamed("harkctrl", operator, harkOperator), unstreamed("listers", listers, harkListers),
			unstreamed("listers-unindexed", unindexed, harkUnindexed),
			{
				name:  "listers-unstreamed-time-" + size,
				value: value{client.SyncTime, syncTime(pods).title + ", without streaming lists"},
				peer:  listers.with("+unstreamed"), ours: harkListers.with("+unstreamed"),
			},
		},
	}
}

// customCPUGroup has the rows for typed and for unstructured custom resources.
func customCPUGroup(s Scale) Group {
	apps := input.Set{Kind: input.Apps, Count: s.Pods / 4}
	start := value{client.SyncCPU, fmt.Sprintf("CPU per custom resource at the start, with %d", apps.Count)}
	update := value{
		client.UpdateCPU,
		fmt.Sprintf("CPU per update of a custom resource, at %d a second", fastRate),
	}

	return Group{
		Name:    "cpu-custom",
		job:     client.Job{Set: apps, Updates: apps.Count, Rate: fastRate},
		measure: (*Runner).measureReplay,
		rows: []row{
			{name: "custom-start", value: start, peer: operator, ours: harkOperator},
			{name: "custom-update-1000", value: update, peer: operator, ours: harkOperator},
			{name: "dynamic-custom-start", value: start, peer: dynamic, ours: harkDynamic},
			{name: "dynamic-custom-update-1000", value: update, peer: dynamic, ours: harkDynamic},
		},
	}
}

// textGroup shows what the compression of text costs and saves. The responses are not
// compressed, because gzip would cost both sides more than all the rest.
func textGroup(s Scale) Group {
	set := input.Set{Kind: input.ConfigMaps, Count: s.Pods / 5, ExtraBytes: 50_000}
	objects := fmt.Sprintf("%d ConfigMaps with 50 KB of text", set.Count)
	start := value{client.SyncCPU, "CPU per object at a start without gzip, with " + objects}
	heap := value{client.Heap, "Heap per object, with " + objects}
	uncompressed := func(name string, v value, peer, ours side) row {
		return row{name: name, value: v, peer: peer.with("+uncompressed"), ours: ours.with("+uncompressed")}
	}

	return Group{
		Name:    "cpu-text",
		job:     client.Job{Set: set},
		measure: (*Runner).measureReplay,
		rows: []row{
			uncompressed("configmaps-start", start, operator, harkOperator),
			uncompressed("configmaps-heap", heap, operator, harkOperator),
			uncompressed("text-sync-cpu", start, stock, hark),
			uncompressed("text-heap", heap, stock, hark),
		},
	}
}

// listedTextGroup has a program that keeps listing objects with text. Their decoded
// values are hardly larger than their bytes, so a cache must not hold both.
func listedTextGroup(s Scale) Group {
	set := input.Set{Kind: input.ConfigMaps, Count: s.Pods / 4, ExtraBytes: 5000}
	objects := fmt.Sprintf("%d ConfigMaps with 5 KB of text", set.Count)
	heap := value{client.ReadHeap, "Heap while the program keeps listing " + objects}
	list := value{client.ListCPU, "CPU for each of those lists of " + objects}
	harkStock := side{stock.name + "+hark", harkListers.title}

	return Group{
		Name:    "cpu-listed-text",
		job:     client.Job{Set: set, ReadFor: s.readFor()},
		measure: (*Runner).measureReplay,
		rows: []row{
			{name: "configmaps-listed-heap", value: heap, peer: operator, ours: harkOperator},
			{name: "configmaps-listed", value: list, peer: operator, ours: harkOperator},
			{name: "listers-text-heap", value: heap, peer: stock, ours: harkStock},
			{name: "listers-text", value: list, peer: stock, ours: harkStock},
		},
	}
}
