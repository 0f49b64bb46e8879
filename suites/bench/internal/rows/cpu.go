package rows

import (
	"fmt"
	"slices"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// This file has the groups about the CPU time of a start, an update and a relist. They
// use the replay server, because a real one cannot keep up a given rate on a small
// machine.

// The rates of updates, per second. At the slow one, most of the time goes into waking
// the process. highestRate is about what a real server reaches. At burstRate, a watch
// delivers its events as fast as the program takes them, as after a delay.
const (
	slowRate    = 50
	fastRate    = 1000
	highestRate = 2000
	burstRate   = 1_000_000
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

// syncTime is the time from the start until HasSynced is true. objects describes the list.
func syncTime(objects string) value {
	return value{client.SyncTime, "Wall time until the cache has synced " + objects}
}

// handleTime is like syncTime, but lasts until the worker has handled each object.
func handleTime(objects string) value {
	return value{client.HandleTime, "Wall time until a start has handled " + objects}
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

	objects := fmt.Sprintf("%d pods", pods.Count)
	rows := slices.Concat(
		dropinRows("streamed", start),
		dropinRows("streamed-sync", syncTime(objects)), dropinRows("streamed-time", handleTime(objects)),
		updateRows(job), dropinRows("relist", relist))
	return Group{Name: "cpu-fast", job: job, measure: (*Runner).measureReplay, rows: rows}
}

// metadataGroup has informers that get only the metadata of pods.
func metadataGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods)
	start := value{client.SyncCPU, fmt.Sprintf("CPU per pod at the start, with the metadata of %d", pods.Count)}
	update := value{client.UpdateCPU, "CPU per update of a pod's metadata, in a burst"}

	return Group{
		Name:    "cpu-metadata",
		job:     client.Job{Set: pods, Updates: pods.Count, Rate: burstRate},
		measure: (*Runner).measureReplay,
		rows: []row{
			{name: "metadata-start", value: start, peer: metadata, ours: harkMetadata},
			{name: "metadata-update", value: update, peer: metadata, ours: harkMetadata},
		},
	}
}

// trimmedGroup has a handwritten transform that keeps only a few fields of each pod.
func trimmedGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods / 2)
	start := value{client.SyncCPU, fmt.Sprintf("CPU per pod at the start, with %d pods", pods.Count)}
	harkSlimmed := side{slimmed.name + "+hark", "`clientgo` with the same transform"}

	return Group{
		Name:    "cpu-trimmed",
		job:     client.Job{Set: pods},
		measure: (*Runner).measureReplay,
		rows:    []row{{name: "listers-streamed-trimmed", value: start, peer: slimmed, ours: harkSlimmed}},
	}
}

// burstGroup has a kind whose objects change only in a few bytes. Each is updated once.
func burstGroup(kind kube.Kind, count int) Group {
	name := kind.GVR.Resource
	objects := fmt.Sprintf("%d %ss", count, kind.GVK.Kind)
	start := value{client.SyncCPU, "CPU per object at the start, with " + objects}
	update := value{client.UpdateCPU, "CPU per update in a burst, with " + objects}

	return Group{
		Name:    "cpu-burst-" + name,
		job:     client.Job{Set: input.Set{Kind: kind, Count: count}, Updates: count, Rate: burstRate},
		measure: (*Runner).measureReplay,
		rows: []row{
			{name: name + "-start", value: start, peer: stock, ours: harkStock},
			{name: name + "-update-burst", value: update, peer: stock, ours: harkStock},
		},
	}
}

// listsGroup has the start on a server without streaming lists.
func listsGroup(size string, pods int) Group {
	title := fmt.Sprintf("CPU per pod at a start without streaming lists, with %d pods", pods)
	start := value{client.SyncCPU, title}
	objects := fmt.Sprintf("%d pods, without streaming lists", pods)
	unstreamed := func(name string, v value, peer, ours side) row {
		return row{name: name + "-" + size, value: v, peer: peer.with("+unstreamed"), ours: ours.with("+unstreamed")}
	}

	// Without an index function, Hark need not decode a pod when it arrives.
	unindexed := side{"client-go+strip", listers.title}
	harkUnindexed := side{"client-go+strip+hark", "`clientgo`, both without the index"}

	return Group{
		Name:    "cpu-lists-" + size,
		job:     client.Job{Set: podsOnNodes(pods)},
		measure: (*Runner).measureReplay,
		rows: []row{
			unstreamed("harkctrl-unstreamed-start", start, operator, harkOperator),
			unstreamed("harkctrl-unstreamed-sync", syncTime(objects), operator, harkOperator),
			unstreamed("listers-unstreamed-start", start, listers, harkListers),
			unstreamed("listers-unindexed-unstreamed-start", start, unindexed, harkUnindexed),
			unstreamed("listers-unstreamed-sync", syncTime(objects), listers, harkListers),
			unstreamed("listers-unstreamed-time", handleTime(objects), listers, harkListers),
		},
	}
}

// realSyncGroup has the time to the first sync on a real server, whose speed limits both
// sides.
func realSyncGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods / 5)
	objects := fmt.Sprintf("%d pods from a real server", pods.Count)
	streamed, unstreamed := syncTime(objects), syncTime(objects+", without streaming lists")

	return Group{
		Name:    "dropin-sync",
		job:     client.Job{Set: pods},
		measure: (*Runner).measureClusterInTurn,
		rows: []row{
			{name: "harkctrl-sync", value: streamed, peer: operator, ours: harkOperator},
			{name: "listers-sync", value: streamed, peer: listers, ours: harkListers},
			{
				name: "listers-unstreamed-sync", value: unstreamed,
				peer: listers.with("+unstreamed"), ours: harkListers.with("+unstreamed"),
			},
		},
	}
}

// customCPUGroup has the rows for typed and for unstructured custom resources.
func customCPUGroup(s Scale) Group {
	apps := input.Set{Kind: input.Apps, Count: s.Pods / 4}
	start := value{client.SyncCPU, fmt.Sprintf("CPU per custom resource at the start, with %d", apps.Count)}
	synced := syncTime(fmt.Sprintf("%d custom resources", apps.Count))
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
			{name: "custom-sync", value: synced, peer: operator, ours: harkOperator},
			{name: "custom-update-1000", value: update, peer: operator, ours: harkOperator},
			{name: "dynamic-custom-start", value: start, peer: dynamic, ours: harkDynamic},
			{name: "dynamic-custom-sync", value: synced, peer: dynamic, ours: harkDynamic},
			{name: "dynamic-custom-update-1000", value: update, peer: dynamic, ours: harkDynamic},
		},
	}
}

// longTexts returns ConfigMaps that each hold one long text, and their description.
func longTexts(s Scale) (set input.Set, objects string) {
	set = input.Set{Kind: input.ConfigMaps, Count: s.Pods / 5, ExtraBytes: 50_000}
	return set, fmt.Sprintf("%d ConfigMaps with 50 KB of text", set.Count)
}

// gzippedTextGroup has the start with long text, if the server compresses its responses.
func gzippedTextGroup(s Scale) Group {
	set, objects := longTexts(s)
	start := value{client.SyncCPU, "CPU per object at the start, with " + objects}

	return Group{
		Name:    "cpu-text-gzip",
		job:     client.Job{Set: set},
		measure: (*Runner).measureReplay,
		rows: []row{
			{name: "configmaps-start-gzip", value: start, peer: operator, ours: harkOperator},
			{name: "listers-text-start-gzip", value: start, peer: stock, ours: harkStock},
			{name: "listers-text-sync-gzip", value: syncTime(objects), peer: stock, ours: harkStock},
		},
	}
}

// textGroup shows what the compression of text costs and saves. The responses are not
// compressed, because gzip would cost both sides more than all the rest.
func textGroup(s Scale) Group {
	set, objects := longTexts(s)
	start := value{client.SyncCPU, "CPU per object at a start without gzip, with " + objects}
	heap := value{client.Heap, "Heap per object, with " + objects}

	return Group{
		Name:    "cpu-text",
		job:     client.Job{Set: set},
		measure: (*Runner).measureReplay,
		rows: []row{
			uncompressed("configmaps-start", start, operator, harkOperator),
			uncompressed("configmaps-heap", heap, operator, harkOperator),
			uncompressed("listers-text-sync", syncTime(objects+", without gzip"), stock, harkStock),
			uncompressed("text-sync-cpu", start, stock, hark),
			uncompressed("text-heap", heap, stock, hark),
		},
	}
}

// uncompressed returns a row whose sides get their responses without gzip.
func uncompressed(name string, v value, peer, ours side) row {
	return row{name: name, value: v, peer: peer.with("+uncompressed"), ours: ours.with("+uncompressed")}
}

// shortTextGroup has ConfigMaps whose start is spent on looking for bases.
func shortTextGroup(s Scale) Group {
	set := input.Set{Kind: input.ConfigMaps, Count: s.Pods, ExtraBytes: 500}
	return textSyncGroup("short", set, fmt.Sprintf("%d ConfigMaps with 500 bytes of text", set.Count))
}

// copiedTextGroup has ConfigMaps whose start is spent on making patches.
func copiedTextGroup(s Scale) Group {
	set, _ := longTexts(s)
	set.Texts = 20
	return textSyncGroup("copied", set,
		fmt.Sprintf("%d ConfigMaps that are copies of %d texts of 50 KB", set.Count, set.Texts))
}

// textSyncGroup sets the time of a sync without gzip against the memory that it saves.
func textSyncGroup(sort string, set input.Set, objects string) Group {
	heap := value{client.Heap, "Heap per object, with " + objects}

	return Group{
		Name:    "cpu-" + sort + "-text",
		job:     client.Job{Set: set},
		measure: (*Runner).measureReplay,
		rows: []row{
			uncompressed("listers-"+sort+"-text-sync", syncTime(objects+", without gzip"), stock, harkStock),
			uncompressed("listers-"+sort+"-text-heap", heap, stock, harkStock),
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
