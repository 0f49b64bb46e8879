package rows

import (
	"fmt"

	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// This file has the groups about the caches of clientgo and harkctrl: their memory, and
// the cost of their reads and updates.

// dropinGroup has the rows for pods on a real server. Most are about the
// drop-in packages harkctrl and clientgo, which put Hark's cache into an
// existing program. The rows for Hark's own controller are here too, because
// updating all pods takes long, and the sides of one group share those updates.
func dropinGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods / 5)
	heap := value{client.SyncedHeap, fmt.Sprintf("Heap after the start, with %d pods", pods.Count)}
	rss := value{client.PeakRSS, fmt.Sprintf("Peak RSS through the start, with %d pods", pods.Count)}
	readHeap := value{client.ReadHeap, "Heap while all pods are read without a copy"}
	updatedHeap := value{client.UpdatedHeap, "Heap right after each pod has been updated"}
	keptHeap := value{client.UpdatedHeap, "Heap after the updates, if a handler keeps all pods"}
	keptUpdate := value{client.UpdateCPU, "CPU per pod update, if a handler keeps all pods"}
	heldHeap := value{
		client.HeldHeap,
		"Heap if three handlers keep all pods, and a lister lists them",
	}
	listedHeap := value{client.UpdatedHeap, "Heap while reconciles keep listing all pods"}

	start := value{client.SyncCPU, "CPU per pod at the start"}
	update := value{client.UpdateCPU, "CPU per pod update"}
	siblings := value{
		client.UpdateCPU,
		fmt.Sprintf("CPU per pod update, if the reconcile lists %d pods", podsPerNode),
	}
	noCopy := value{
		client.NoCopyCPU,
		fmt.Sprintf("CPU to list %d pods again without a copy", podsPerNode),
	}
	limit := value{client.LimitCPU, "CPU to list pods with `Limit(1)`"}
	label := value{
		client.LabelCPU,
		fmt.Sprintf("CPU to list a few of %d pods by label, in all namespaces", pods.Count),
	}
	byIndexer := value{client.IndexerCPU, label.title + ", with `clientgo.List`"}
	list := value{client.ListCPU, fmt.Sprintf("CPU to list all %d pods", pods.Count)}

	return Group{
		Name:    "dropin-pods",
		job:     client.Job{Set: pods, Updates: pods.Count, ReadFor: s.readFor(), FewPods: input.FewPods()},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "harkctrl-heap-default", value: heap, peer: manager, ours: harkManager},
			{name: "harkctrl-rss-default", value: rss, peer: manager, ours: harkManager},
			{name: "harkctrl-heap-read", value: readHeap, peer: operator, ours: harkOperator},
			{name: "harkctrl-heap-updated", value: updatedHeap, peer: operator, ours: harkOperator},
			{name: "harkctrl-start", value: start, peer: operator, ours: harkOperator},
			{name: "harkctrl-update", value: update, peer: operator, ours: harkOperator},
			{name: "harkctrl-update-default", value: update, peer: manager, ours: harkManager},
			{
				name: "harkctrl-siblings", value: siblings,
				peer: operator.with("+siblings"), ours: harkOperator.with("+siblings"),
			},
			{name: "harkctrl-no-copy", value: noCopy, peer: operator, ours: harkOperator},
			{name: "harkctrl-limit", value: limit, peer: operator, ours: harkOperator},
			{name: "harkctrl-label", value: label, peer: operator, ours: harkOperator},
			{name: "harkctrl-indexer", value: byIndexer, peer: harkListers, ours: harkOperator, noPeer: true},
			{name: "harkctrl-list", value: list, peer: operator, ours: harkOperator},

			{
				name: "listers-heap-updated", value: updatedHeap,
				peer: listers, ours: harkListers,
			},
			{name: "listers-heap-held", value: heldHeap, peer: listers, ours: harkListers},
			{
				name: "listers-heap-read", value: listedHeap,
				peer: listers.with("+siblings"), ours: harkListers.with("+siblings"),
			},
			{name: "listers-start", value: start, peer: listers, ours: harkListers},
			{name: "listers-update", value: update, peer: listers, ours: harkListers},
			{
				name: "listers-siblings", value: siblings,
				peer: listers.with("+siblings"), ours: harkListers.with("+siblings"),
			},
			{
				name: "listers-keep-heap", value: keptHeap,
				peer: listers.with("+keep"), ours: harkListers.with("+keep"),
			},
			{
				name: "listers-keep-update", value: keptUpdate,
				peer: listers.with("+keep"), ours: harkListers.with("+keep"),
			},

			{name: "dynamic-heap-updated", value: updatedHeap, peer: dynamic, ours: harkDynamic},
			{name: "dynamic-start", value: start, peer: dynamic, ours: harkDynamic},
			{name: "dynamic-update", value: update, peer: dynamic, ours: harkDynamic},

			{name: "metadata-heap-updated", value: updatedHeap, peer: metadata, ours: harkMetadata},

			{name: "controller-heap-updated", value: updatedHeap, peer: operator, ours: controller},
			{name: "controller-update", value: update, peer: operator, ours: controller},
			{
				name: "controller-siblings", value: siblings,
				peer: operator.with("+siblings"), ours: hark.with("+siblings"),
			},
			{
				name: "controller-siblings-view", value: siblings,
				peer: listers.with("+siblings"), ours: view.with("+siblings"),
			},
		},
	}
}

// idleGroup shows whether the heap shrinks again after reads have stopped. It
// is separate from dropinGroup, because it waits for minutes.
func idleGroup(s Scale) Group {
	const title = "Heap %.0f idle minutes after all pods were read without a copy"
	heap := value{client.IdleHeap, fmt.Sprintf(title, s.Idle.Minutes())}

	return Group{
		Name: "dropin-idle",
		job: client.Job{
			Set: podsOnNodes(s.Pods / 5), ReadFor: s.readFor(), FewPods: input.FewPods(), IdleFor: s.Idle,
		},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "harkctrl-heap-idle", value: heap, peer: operator, ours: harkOperator},
		},
	}
}

// resyncGroup has the rows for periodic resyncs, after which the worker reads
// each pod. It also has the rows for a collector, a program that lists all pods
// periodically, because those sides have to wait just as long.
func resyncGroup(s Scale) Group {
	pods := podsOnNodes(s.Pods / 5)
	resync := fmt.Sprintf("a resync of %d pods every %.0f s, with a Get of each",
		pods.Count, s.Resync.Seconds())
	heap := value{client.ResyncHeap, "Heap under " + resync}
	cpu := value{client.ResyncCPU, "CPU for " + resync}

	rare := fmt.Sprintf("a list of all %d pods, if none was made in the last minutes", pods.Count)
	rareHeap := value{client.RareListHeap, "Heap after " + rare}
	rareRSS := value{client.RareListRSS, "Peak RSS through the start and " + rare}
	rareCPU := value{client.RareListCPU, "CPU for " + rare}
	frequent := fmt.Sprintf("a list of all %d pods, with one every %.0f s",
		pods.Count, s.Resync.Seconds()/client.ListsPerResync)
	frequentHeap := value{client.FrequentListHeap, "Heap after " + frequent}
	frequentCPU := value{client.FrequentListCPU, "CPU for " + frequent}
	collector := listers.with("+collect")
	harkCollector := harkListers.with("+collect")

	// This peer is not another program, but stands for the time that one core
	// has in a resync period. Hark's side reports that period as a value of its
	// own, so the ratio of the row is the share of a core that Hark uses.
	core := side{harkListers.name, "one whole core"}

	return Group{
		Name:    "dropin-resync",
		job:     client.Job{Set: pods, Resync: s.Resync},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "listers-resync-heap", value: heap, peer: listers, ours: harkListers},
			{name: "listers-resync", value: cpu, peer: listers, ours: harkListers},
			{
				name: "listers-resync-share", value: cpu, ours: harkListers,
				peer: core, peerValue: client.ResyncPeriod, noPeer: true,
			},
			{name: "listers-collect-heap", value: frequentHeap, peer: collector, ours: harkCollector},
			{name: "listers-collect", value: frequentCPU, peer: collector, ours: harkCollector},
			{name: "listers-collect-rare-heap", value: rareHeap, peer: collector, ours: harkCollector},
			{name: "listers-collect-rare-rss", value: rareRSS, peer: collector, ours: harkCollector},
			{name: "listers-collect-rare", value: rareCPU, peer: collector, ours: harkCollector},
		},
	}
}

// configMapsGroup has the rows for objects with long strings. These favor the
// peer, because a deep copy shares its strings with the cached object.
func configMapsGroup(s Scale) Group {
	set := input.Set{Kind: input.ConfigMaps, Count: s.Pods * 3 / 200, ExtraBytes: 64 << 10}
	objects := fmt.Sprintf("%d ConfigMaps of 64 KiB", set.Count)
	heap := value{client.HeldHeap, "Heap while eight lists of " + objects + " are held"}
	get := value{client.GetCPU, "CPU to get one of " + objects + " again"}

	return Group{
		Name:    "dropin-configmaps",
		job:     client.Job{Set: set, ReadFor: s.readFor()},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "configmaps-heap-held", value: heap, peer: operator, ours: harkOperator},
			{name: "configmaps-get", value: get, peer: operator, ours: harkOperator},
		},
	}
}

// apps returns the set of custom resources.
func (s Scale) apps() input.Set { return input.Set{Kind: input.Apps, Count: s.Pods * 3 / 40} }

// customGroup has the rows for typed custom resources.
func customGroup(s Scale) Group {
	apps := s.apps()
	list := value{client.IndexCPU, "CPU to list 40 custom resources"}
	noCopy := value{client.NoCopyCPU, "CPU to list 40 custom resources again without a copy"}

	return Group{
		Name:    "dropin-custom",
		job:     client.Job{Set: apps, ReadFor: s.readFor()},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "custom-list", value: list, peer: operator, ours: harkOperator},
			{name: "custom-no-copy", value: noCopy, peer: operator, ours: harkOperator},
		},
	}
}

// customUpdatesGroup has the rows for updates of custom resources. It is
// separate from customGroup, whose rows are about objects that have never
// changed.
func customUpdatesGroup(s Scale) Group {
	apps := s.apps()
	each := fmt.Sprintf("each of %d custom resources", apps.Count)
	heap := value{client.UpdatedHeap, "Heap right after " + each + " has been updated"}
	rss := value{client.UpdatedRSS, "Peak RSS through the start and an update of " + each}
	update := value{client.UpdateCPU, "CPU per update of a custom resource"}

	return Group{
		Name:    "dropin-custom-updates",
		job:     client.Job{Set: apps, Updates: apps.Count},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "custom-heap-updated", value: heap, peer: operator, ours: harkOperator},
			{name: "custom-rss-updated", value: rss, peer: operator, ours: harkOperator},
			{name: "custom-update", value: update, peer: operator, ours: harkOperator},
		},
	}
}

// namespacesGroup shows whether a list by namespace and field gets slower if
// objects in other namespaces have the same value in that field. Each pod has
// its own namespace, and all pods are on the same node.
func namespacesGroup(s Scale) Group {
	pods := input.Set{Kind: input.Pods, Count: s.Pods / 10, Nodes: 1, Namespaces: s.Pods / 10}
	list := value{
		client.IndexCPU,
		fmt.Sprintf(
			"CPU to list one pod by namespace and field, if %d namespaces have that value", pods.Count),
	}

	return Group{
		Name:    "dropin-namespaces",
		job:     client.Job{Set: pods, ReadFor: s.readFor()},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "harkctrl-namespaces", value: list, peer: operator, ours: harkOperator},
		},
	}
}

// watchesGroup shows whether an event costs more in a cache that watches more
// namespaces. Both sides have the same pods, so the additional namespaces are
// empty.
func watchesGroup(s Scale) Group {
	pods := input.Set{Kind: input.Pods, Count: s.Pods / 4, Namespaces: 5}
	title := fmt.Sprintf("CPU to give a new handler the events of %d pods", pods.Count)
	events := value{client.EventsCPU, title}
	few := side{harkOperator.name + "+namespaces=5", "`harkctrl` with 5 `DefaultNamespaces`"}
	many := side{harkOperator.name + "+namespaces=500", "with 500"}

	return Group{
		Name:    "dropin-watches",
		job:     client.Job{Set: pods, ReadFor: s.readFor()},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "harkctrl-events", value: events, peer: few, ours: many, noPeer: true},
		},
	}
}

// transformGroup shows whether the cache releases what a transform removes.
func transformGroup(s Scale) Group {
	secrets := input.Set{Kind: input.Secrets, Count: s.Pods / 50, ExtraBytes: 400 << 10}
	heap := value{
		client.SyncedHeap,
		fmt.Sprintf("Heap with a transform that strips %d Secrets of 400 KiB", secrets.Count),
	}

	return Group{
		Name:    "dropin-transform",
		job:     client.Job{Set: secrets},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "harkctrl-transform", value: heap, peer: operator, ours: harkOperator},
		},
	}
}
