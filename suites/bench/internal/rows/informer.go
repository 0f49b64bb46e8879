package rows

import (
	"fmt"

	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// This file has the groups that compare Hark's own informer with client-go's.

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
