package rows

import (
	"fmt"
	"time"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/order"
)

// The sides. Package client explains their names, and docs/perf.md what "tuned" means.
var (
	stock          = side{"client-go", "client-go"}
	stripped       = side{"client-go+strip", "client-go without managedFields"}
	slimmed        = side{"client-go+slim", "client-go with a transform to six fields"}
	tunedStock     = side{"client-go+tuned", "client-go with an index and a transform to six fields"}
	manager        = side{"manager", "controller-runtime"}
	indexedManager = side{"manager+index", "controller-runtime with a field index"}
	tunedManager   = side{"manager+tuned", "tuned controller-runtime"}
	harkManager    = side{"manager+hark", "`harkcache`"}
	hark           = side{"hark", "Hark"}
	view           = side{"hark+view", "a Hark view of six fields"}
)

// Groups returns the rows for generated objects.
func Groups(s Scale) []Group {
	secrets := input.Set{Kind: input.Secrets, Count: s.Pods / 2}
	return []Group{
		podsGroup(s), kindGroup(secrets), managerGroup(s), listsGroup(s), customGroup(s), orderGroup(), realGroup(s), siblingsGroup(s),
	}
}

// GroupsOf returns the rows for a user's objects.
func GroupsOf(sets []input.Set) (groups []Group) {
	for _, set := range sets {
		g := kindGroup(set)
		g.rows = append(g.rows,
			row{name: g.Name + "-heap-stripped", value: value{client.Heap, "Heap per object"}, peer: stripped, ours: hark},
			row{name: g.Name + "-rss", value: value{client.PeakRSS, "Peak RSS through the start"}, peer: stock, ours: hark})
		groups = append(groups, g)
	}
	return groups
}

// readFor returns the time for measuring one kind of read.
func (s Scale) readFor() time.Duration { return time.Duration(s.Pods) * 100 * time.Microsecond }

// operatorSets returns the objects of the operator that a manager runs.
func (s Scale) operatorSets() []input.Set {
	return []input.Set{
		{Kind: input.Pods, Count: s.Pods},
		{Kind: input.Widgets, Count: s.Pods / 20},
		{Kind: input.Deployments, Count: s.Pods * 7 / 40},
		{Kind: input.Secrets, Count: s.Pods / 4},
		{Kind: input.Gadgets, Count: s.Pods / 4},
	}
}

func podsGroup(s Scale) Group {
	heap := value{client.Heap, fmt.Sprintf("Heap per pod, with %d pods", s.Pods)}
	start := value{client.SyncCPU, "CPU per pod at the start"}
	list := value{client.ListCPU, fmt.Sprintf("CPU to list all %d pods", s.Pods)}
	lister := side{stock.name, "client-go's lister, which copies nothing,"}
	return Group{
		Name:    "pods",
		job:     client.Job{Sets: []input.Set{{Kind: input.Pods, Count: s.Pods}}, ReadFor: s.readFor() / 2},
		measure: (*Runner).measureStaticServer,
		rows: []row{
			{name: "heap", value: heap, peer: stock, ours: hark, goal: 10},
			{name: "heap-stripped", value: heap, peer: stripped, ours: hark},
			{name: "sync-cpu", value: start, peer: stock, ours: hark, goal: 1.4},
			{name: "list", value: list, peer: lister, ours: hark},
			{name: "view-heap", value: heap, peer: stock, ours: view, goal: 20},
			{name: "view-heap-transform", value: heap, peer: slimmed, ours: view, goal: 2},
			{name: "view-list", value: list, peer: stock, ours: view},
		},
	}
}

func kindGroup(set input.Set) Group {
	name := set.Kind.GVR.Resource
	heap := value{client.Heap, fmt.Sprintf("Heap per object, with %d objects (%s)", set.Count, name)}
	start := value{client.SyncCPU, "CPU per object at the start (" + name + ")"}
	return Group{
		Name:    name,
		job:     client.Job{Sets: []input.Set{set}},
		measure: (*Runner).measureStaticServer,
		rows: []row{
			{name: name + "-heap", value: heap, peer: stock, ours: hark, goal: 1},
			{name: name + "-sync-cpu", value: start, peer: stock, ours: hark},
		},
	}
}

func managerGroup(s Scale) Group {
	start := value{client.SyncCPU, "An operator's CPU per pod at the start"}
	list := value{client.ListCPU, fmt.Sprintf("CPU to list all %d pods", s.Pods)}
	label := value{client.LabelCPU, fmt.Sprintf("CPU to list a few of %d pods by label, in all namespaces", s.Pods)}
	return Group{
		Name:    "manager",
		job:     client.Job{Sets: s.operatorSets(), ReadFor: s.readFor()},
		measure: (*Runner).measureStaticServer,
		rows: []row{
			{name: "manager-start", value: start, peer: manager, ours: harkManager},
			{name: "manager-start-tuned", value: start, peer: tunedManager, ours: harkManager},
			{name: "manager-list", value: list, peer: manager, ours: harkManager},
			{name: "manager-list-tuned", value: list, peer: tunedManager, ours: harkManager},
			{name: "list-label", value: label, peer: manager, ours: hark, goal: 20},
			{name: "list-label-tuned", value: label, peer: tunedManager, ours: hark},
		},
	}
}

// listsGroup has the rows for a list by label within a namespace. Who wins depends on how many of its pods are selected.
func listsGroup(s Scale) Group {
	list := func(shape client.ListShape) value {
		return value{shape.String(), fmt.Sprintf("CPU to list by label %d of the %d pods in a namespace", shape.Selected, shape.Total)}
	}
	return Group{
		Name:    "lists",
		job:     client.Job{Lists: true, ReadFor: s.readFor()},
		measure: (*Runner).measureLists,
		rows: []row{
			{name: "lists-5-of-3000", value: list(client.FewOfMany), peer: manager, ours: harkManager},
			{name: "lists-5-of-3000-index", value: list(client.FewOfMany), peer: indexedManager, ours: harkManager},
			{name: "lists-500-of-500", value: list(client.WholeNamespace), peer: manager, ours: harkManager},
			{name: "lists-500-of-500-tuned", value: list(client.WholeNamespace), peer: tunedManager, ours: harkManager},
		},
	}
}

// customGroup has the rows for typed custom resources.
func customGroup(s Scale) Group {
	apps := input.Set{Kind: input.Apps, Count: s.Pods / 4}
	heap := value{client.Heap, fmt.Sprintf("Heap per custom resource, with %d that have a pod template", apps.Count)}
	get := value{client.GetCPU, "CPU to get one custom resource"}
	return Group{
		Name:    "custom",
		job:     client.Job{Sets: []input.Set{apps}, ReadFor: s.readFor()},
		measure: (*Runner).measureStaticServer,
		rows: []row{
			{name: "custom-heap", value: heap, peer: manager, ours: harkManager, goal: 7},
			{name: "custom-get", value: get, peer: manager, ours: harkManager},
			{name: "custom-get-tuned", value: get, peer: tunedManager, ours: harkManager},
		},
	}
}

func orderGroup() Group {
	const restart = "After a restart with 10,000 objects: time to reconcile "
	missed := value{order.MissedChange, restart + "the object that changed last during the downtime"}
	earlier := value{order.MissedEarlier, restart + "an object that changed during the downtime, before 1,000 others did"}
	overload := value{order.FirstList, "Time to reconcile 1,000 existing objects, while new ones need 110 % of the workers for an hour"}
	quick := value{order.QuickKeys, "Time for 1,000 reconciles of 10 ms behind 1,000 of 10 s in another namespace"}
	herd := value{order.HerdCalls, "Retries in the busiest second of the second minute, if 10,000 objects keep failing"}
	loop := value{order.LoopCalls, "Reconciles in one minute, if each fails and writes a new error into the status"}
	tunedWith := func(setting string) side { return side{tunedManager.name, "controller-runtime with " + setting} }
	return Group{
		Name:    "order",
		job:     client.Job{Order: true},
		measure: (*Runner).runAlternatingRounds,
		rows: []row{
			{name: "order-missed", value: missed, peer: manager, ours: hark, goal: 264}, // within a second
			{name: "order-missed-earlier", value: earlier, peer: manager, ours: hark},
			{name: "order-missed-earlier-tuned", value: earlier, peer: tunedWith("a handler that puts unobserved generations first"), ours: hark},
			{name: "order-overload", value: overload, peer: manager, ours: hark, goal: 10},
			{name: "order-overload-client-go", value: overload, peer: stock, ours: hark},
			{name: "order-namespaces", value: quick, peer: manager, ours: hark, goal: 50},
			{name: "order-namespaces-tuned", value: quick, peer: tunedWith("100 workers instead of 10"), ours: hark},
			{name: "order-herd", value: herd, peer: manager, ours: hark, goal: 2},
			{name: "order-herd-client-go", value: herd, peer: stock, ours: hark},
			{name: "order-loop", value: loop, peer: manager, ours: hark, goal: 231}, // twice the 13 reconciles of its backoff
			{name: "order-loop-tuned", value: loop, peer: tunedWith("`GenerationChangedPredicate`"), ours: hark},
		},
	}
}

func realGroup(s Scale) Group {
	heap := value{client.Heap, "Real API server: heap per pod"}
	rss := value{client.PeakRSS, "Real API server: peak RSS through the start and some updates"}
	update := value{client.UpdateCPU, "Real API server: CPU per pod update, at full load"}
	operatorHeap := value{client.ProcessHeap, "Real API server: an operator's heap after updates and reads"}
	operatorUpdate := value{client.UpdateCPU, "Real API server: an operator's CPU per pod update"}
	operatorRSS := value{client.PeakRSS, "Real API server: an operator's peak RSS through the start and some updates"}
	return Group{
		Name:    "real",
		job:     client.Job{Sets: s.operatorSets(), Updates: s.Pods / 10, ReadFor: s.readFor() / 20},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "real-heap", value: heap, peer: stock, ours: hark, goal: 10},
			{name: "real-rss", value: rss, peer: stock, ours: hark},
			{name: "real-update", value: update, peer: stock, ours: hark},
			{name: "real-manager-heap", value: operatorHeap, peer: manager, ours: harkManager, goal: 5},
			{name: "real-manager-heap-tuned", value: operatorHeap, peer: tunedManager, ours: harkManager},
			{name: "real-manager-update", value: operatorUpdate, peer: manager, ours: harkManager},
			{name: "real-manager-update-tuned", value: operatorUpdate, peer: tunedManager, ours: harkManager},
			{name: "real-manager-rss", value: operatorRSS, peer: manager, ours: harkManager, goal: 2.5},
			{name: "real-manager-rss-tuned", value: operatorRSS, peer: tunedManager, ours: harkManager},
		},
	}
}

func siblingsGroup(s Scale) Group {
	update := value{client.UpdateCPU, "Real API server: CPU per pod update at full load, if Reconcile lists the pods of the same app"}
	return Group{
		Name:    "real-siblings",
		job:     client.Job{Sets: []input.Set{{Kind: input.Pods, Count: s.Pods / 4}}, Updates: s.Pods / 10, Siblings: true},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "real-siblings-view-tuned", value: update, peer: tunedStock, ours: view},
			{name: "real-siblings-whole", value: update, peer: manager, ours: hark},
			{name: "real-siblings-whole-tuned", value: update, peer: tunedManager, ours: hark},
		},
	}
}
