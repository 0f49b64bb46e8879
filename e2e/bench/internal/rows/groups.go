package rows

import (
	"fmt"
	"time"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/order"
)

// This file is the catalog of the benchmark. Each function whose name ends in
// Group returns one Group: a job, the server that it runs against, and the rows
// that are computed from its results. The names and titles of the rows appear
// in docs/reference/benchmarks.md, and the templates of package readme refer to the
// names.

// The sides, that is, the programs that the rows compare. The name of a side
// selects its library and its variants, as the comment of package client
// explains. "The wrapper" in a title is that of harkctrl.Wrap.
var (
	stock        = side{"client-go", "client-go"}
	stripped     = side{"client-go+strip", "client-go without managedFields"}
	slimmed      = side{"client-go+slim", "client-go with a transform to six fields"}
	listers      = side{"client-go+strip+index", "client-go"}
	harkListers  = side{"client-go+strip+index+hark", "`clientgo`"}
	dynamic      = side{"client-go+dynamic+strip", "client-go's dynamic informer"}
	harkDynamic  = side{"client-go+dynamic+strip+hark", "`clientgo.ListWatch`"}
	manager      = side{"manager", "controller-runtime"}
	harkManager  = side{"manager+hark", "`harkctrl`, both with managedFields"}
	operator     = side{"manager+strip", "controller-runtime"}
	harkOperator = side{"manager+strip+hark", "`harkctrl`"}
	wrapped      = side{"manager+strip+hark+wrap", "`harkctrl` with the wrapper"}
	observed     = side{"manager+strip+hark+wrap+dash", "`harkctrl` with wrapper and dashboard"}
	hark         = side{"hark", "Hark"}
	controller   = side{"hark+controller", "Hark"}
	view         = side{"hark+view", "a Hark view of six fields"}
)

// with returns a variant of the side, such as "+siblings", with the same title.
func (s side) with(variant string) side { return side{s.name + variant, s.title} }

// Groups returns the standard groups, which measure generated objects.
func Groups(s Scale) []Group {
	secrets := input.Set{Kind: input.Secrets, Count: s.Pods / 2}
	return []Group{
		relistGroup(s), largeGroup(s), steadyGroup(s), tunedPeakGroup(s), tunedCalmGroup(s),
		slowUpdatesGroup(s), fastUpdatesGroup(s), customCPUGroup(s), textGroup(s),
		listsGroup("small", s.Pods/10), listsGroup("large", s.Pods*15/2),
		dropinGroup(s), idleGroup(s), resyncGroup(s), kubernetesGroup(s), configMapsGroup(s),
		customGroup(s), customUpdatesGroup(s), namespacesGroup(s), watchesGroup(s), transformGroup(s),
		wrapperGroup(s), churnGroup(s), failureGroup(s), podsGroup(s), kindGroup(secrets), orderGroup(),
	}
}

// GroupsOf returns a group for each set of objects from a user's file.
func GroupsOf(sets []input.Set) (groups []Group) {
	for _, set := range sets {
		g := kindGroup(set)
		g.rows = append(g.rows,
			row{
				name: g.Name + "-heap-stripped", value: value{client.Heap, "Heap per object"},
				peer: stripped, ours: hark,
			},
			row{
				name: g.Name + "-rss", value: value{client.PeakRSS, "Peak RSS through the start"},
				peer: stock, ours: hark,
			})
		groups = append(groups, g)
	}
	return groups
}

// readFor returns how much CPU time a side spends on repeating one kind of
// read. At the scale Full that is a second.
func (s Scale) readFor() time.Duration { return time.Duration(s.Pods) * 50 * time.Microsecond }

// podsPerNode is how many pods share a node, and so how many a list by the
// index of nodes returns.
const podsPerNode = 40

// podsOnNodes returns a set of pods with podsPerNode on each node.
func podsOnNodes(count int) input.Set {
	return input.Set{Kind: input.Pods, Count: count, Nodes: count / podsPerNode}
}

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

// wrapperGroup shows what harkctrl's wrapper of a reconciler and the dashboard
// add to the cost of an update.
func wrapperGroup(s Scale) Group {
	pods := input.Set{Kind: input.Pods, Count: s.Pods / 5}
	update := value{client.UpdateCPU, "CPU per pod update"}

	return Group{
		Name:    "wrapper-pods",
		job:     client.Job{Set: pods, Updates: pods.Count},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "wrapper-update", value: update, peer: harkOperator, ours: wrapped, noPeer: true},
			{name: "wrapper-update-dash", value: update, peer: harkOperator, ours: observed, noPeer: true},
		},
	}
}

// churnGroup shows how much the dashboard retains while pods come and go. Each
// side runs its own test server in virtual time, so the group starts none.
func churnGroup(s Scale) Group {
	job := client.Job{Set: input.Set{Kind: input.Pods, Count: 80}, Churn: s.Pods / 5}
	const title = "Heap after a virtual day with %d pods, %d at a time, including the test server"
	heap := value{client.UpdatedHeap, fmt.Sprintf(title, job.Churn, job.Set.Count)}

	return Group{
		Name:    "wrapper-churn",
		job:     job,
		measure: (*Runner).runAlternatingRounds,
		rows: []row{
			{name: "wrapper-heap-dash", value: heap, peer: wrapped, ours: observed, noPeer: true},
		},
	}
}

// failureGroup compares the cost of a failed reconcile with that of a
// successful one.
func failureGroup(s Scale) Group {
	secrets := input.Set{Kind: input.Secrets, Count: s.Pods / 40}
	cpu := value{
		client.ReconcileCPU,
		fmt.Sprintf(
			"CPU of a wrapped reconcile that lists %d Secrets, with a dashboard", secrets.Count),
	}
	success := side{observed.name, "a success"}
	failure := side{observed.name + "+fail", "a failure"}

	return Group{
		Name:    "wrapper-secrets",
		job:     client.Job{Set: secrets, ReadFor: s.readFor()},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "wrapper-failure", value: cpu, peer: success, ours: failure, noPeer: true},
		},
	}
}

// podsGroup has the rows for informers of many pods that do not change.
func podsGroup(s Scale) Group {
	heap := value{client.Heap, fmt.Sprintf("Heap per pod, with %d pods", s.Pods)}
	start := value{client.SyncCPU, "CPU per pod at the start"}
	list := value{client.ListCPU, fmt.Sprintf("CPU to list all %d pods", s.Pods)}
	lister := side{stock.name, "client-go's lister, which copies nothing,"}

	return Group{
		Name:    "pods",
		job:     client.Job{Set: input.Set{Kind: input.Pods, Count: s.Pods}, ReadFor: s.readFor()},
		measure: (*Runner).measureReplay,
		rows: []row{
			{name: "heap", value: heap, peer: stock, ours: hark},
			{name: "heap-stripped", value: heap, peer: stripped, ours: hark},
			{name: "sync-cpu", value: start, peer: stock, ours: hark},
			{name: "list", value: list, peer: lister, ours: hark},
			{name: "view-heap", value: heap, peer: stock, ours: view},
			{name: "view-heap-transform", value: heap, peer: slimmed, ours: view},
			{name: "view-list", value: list, peer: stock, ours: view},
		},
	}
}

// kindGroup has the rows that apply to objects of any kind.
func kindGroup(set input.Set) Group {
	name := set.Kind.GVR.Resource
	heap := value{client.Heap, fmt.Sprintf("Heap per object, with %d objects (%s)", set.Count, name)}
	start := value{client.SyncCPU, "CPU per object at the start (" + name + ")"}

	return Group{
		Name:    name,
		job:     client.Job{Set: set},
		measure: (*Runner).measureReplay,
		rows: []row{
			{name: name + "-heap", value: heap, peer: stock, ours: hark},
			{name: name + "-sync-cpu", value: start, peer: stock, ours: hark},
		},
	}
}

// orderGroup has the rows about when a queue runs its keys, rather than what
// that costs. Package order has their scenarios.
func orderGroup() Group {
	const restart = "After a restart with 10,000 objects: time to reconcile "
	missed := value{order.MissedChange, restart + "the object that changed last during the downtime"}
	earlier := value{
		order.MissedEarlier,
		restart + "an object that changed during the downtime, before 1,000 others did",
	}
	overload := value{
		order.FirstList,
		"Time to reconcile 1,000 existing objects, while new ones need 110 % of the workers for an hour",
	}
	quick := value{
		order.QuickKeys,
		"Time for 1,000 reconciles of 10 ms behind 1,000 of 10 s in another namespace",
	}
	herd := value{
		order.HerdCalls,
		"Retries in the busiest second of the second minute, if 10,000 objects keep failing",
	}
	loop := value{
		order.LoopCalls,
		"Reconciles in one minute, if each fails and writes a new error into the status",
	}

	tunedWith := func(setting string) side {
		return side{"manager+tuned", "controller-runtime with " + setting}
	}

	return Group{
		Name:    "order",
		job:     client.Job{Order: true},
		measure: (*Runner).runAlternatingRounds,
		rows: []row{
			{name: "order-missed", value: missed, peer: manager, ours: hark},
			{name: "order-missed-earlier", value: earlier, peer: manager, ours: hark},
			{
				name: "order-missed-earlier-tuned", value: earlier,
				peer: tunedWith("a handler that puts unobserved generations first"), ours: hark,
			},
			{name: "order-overload", value: overload, peer: manager, ours: hark},
			{name: "order-overload-client-go", value: overload, peer: stock, ours: hark},
			{name: "order-namespaces", value: quick, peer: manager, ours: hark},
			{
				name: "order-namespaces-tuned", value: quick,
				peer: tunedWith("100 workers instead of 10"), ours: hark,
			},
			{name: "order-herd", value: herd, peer: manager, ours: hark},
			{name: "order-herd-client-go", value: herd, peer: stock, ours: hark},
			{name: "order-loop", value: loop, peer: manager, ours: hark},
			{
				name: "order-loop-tuned", value: loop,
				peer: tunedWith("`GenerationChangedPredicate`"), ours: hark,
			},
		},
	}
}
