package rows

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/gocampus/hark/suites/bench/internal/apiserver"
	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// This file has the groups for a program that keeps a cache for each of many clusters.

var (
	fleet     = side{"fleet", "controller-runtime"}
	harkFleet = side{"fleet+hark", "`harkctrl.NewCache`"}
)

// smallCluster returns the objects of a typical member of a fleet.
func smallCluster() []input.Set {
	return []input.Set{
		{Kind: input.Pods, Count: 150, Nodes: 10},
		{Kind: input.Nodes, Count: 10},
		{Kind: input.Deployments, Count: 30},
		{Kind: input.Services, Count: 40},
		{Kind: input.ConfigMaps, Count: 40, ExtraBytes: 1 << 10},
	}
}

// fleetMemoryGroup returns a group with the heap and the peak of a fleet. Both sides have the
// variant, which may be "". what completes the titles, after "300 clusters".
func fleetMemoryGroup(s Scale, name, variant, what string, contents ...[]input.Set) Group {
	heap := value{client.SyncedHeap, fmt.Sprintf("Heap with %d clusters %s", s.Clusters, what)}
	rss := value{client.PeakRSS, fmt.Sprintf("Peak RSS through the start of %d clusters %s", s.Clusters, what)}
	peer, ours := fleet.with(variant), harkFleet.with(variant)

	return Group{
		Name:    name,
		job:     client.Job{Fleet: input.Fleet{Clusters: s.Clusters, Contents: contents}},
		measure: (*Runner).measureFleet,
		rows: []row{
			{name: name + "-heap", value: heap, peer: peer, ours: ours},
			{name: name + "-rss", value: rss, peer: peer, ours: ours},
		},
	}
}

// smallFleetGroup has the memory and the CPU of a fleet that differs only in the option NewCache.
func smallFleetGroup(s Scale) Group {
	g := fleetMemoryGroup(s, "fleet-small", "", "of 270 objects", smallCluster())
	g.job.IdleFor = min(s.Idle, time.Minute)

	start := value{client.ClusterCPU, "CPU for the start of one cluster of 270 objects"}
	idle := value{client.IdleCPU, fmt.Sprintf("CPU of %d such clusters in %.0f s without changes",
		s.Clusters, g.job.IdleFor.Seconds())}
	g.rows = append(g.rows,
		row{name: "fleet-small-start", value: start, peer: fleet, ours: harkFleet},
		row{name: "fleet-small-idle", value: idle, peer: fleet, ours: harkFleet})
	return g
}

func sharedMapperGroup(s Scale) Group {
	return fleetMemoryGroup(s, "fleet-mapper", "+mapper", "of 270 objects, which share one RESTMapper", smallCluster())
}

// nodesFleetGroup caches what Cluster API does.
func nodesFleetGroup(s Scale) Group {
	var contents [][]input.Set
	for nodes := 5; nodes <= 20; nodes += 5 {
		contents = append(contents, []input.Set{{Kind: input.Nodes, Count: nodes}})
	}
	return fleetMemoryGroup(s, "fleet-nodes", "", "of 5 to 20 Nodes", contents...)
}

// emptyFleetGroups have the fixed cost of an informer. A watch that began as a compressed
// streaming list stays compressed, which may add a decompressor to that cost.
func emptyFleetGroups(s Scale) (plain, compressed Group) {
	sets := smallCluster()
	for i := range sets {
		sets[i].Count = 0
	}
	return fleetMemoryGroup(s, "fleet-empty", "", "of five empty informers", sets),
		fleetMemoryGroup(s, "fleet-gzip", "+gzip", "of five empty informers, whose watches are compressed", sets)
}

// largeFleetGroup has the peak of a thousand clusters under a memory limit, which aims at a
// process of 1 GiB. A limit near their heap and stacks would make Go collect garbage without
// a pause. The peer would take minutes and several GiB, and show nothing new.
func largeFleetGroup(s Scale) Group {
	clusters := s.Clusters * 10 / 3
	limited := harkFleet.with("+mapper").withMemoryLimit(960)
	rss := value{
		client.PeakRSS,
		fmt.Sprintf("Memory of %d clusters of 270 objects, which share one RESTMapper", clusters),
	}

	return Group{
		Name:    "fleet-thousand",
		job:     client.Job{Fleet: input.Fleet{Clusters: clusters, Contents: [][]input.Set{smallCluster()}}},
		measure: (*Runner).measureFleet,
		rows: []row{{
			name: "fleet-thousand-rss", value: rss, noPeer: true, peerValue: client.HeapAndStacks,
			peer: side{limited.name, "live heap and stacks"},
			ours: side{limited.name, "peak RSS of " + limited.title},
		}},
	}
}

// measureFleet runs a job against a server that stands for all of its clusters. The sides run
// together, so that they spend their idle time at once.
func (r *Runner) measureFleet(ctx context.Context, sides []string, job client.Job) (samples, error) {
	script := apiserver.Script{Fleet: job.Fleet, IsUncompressed: !strings.Contains(sides[0], "+gzip")}
	server, stop, err := apiserver.Start(ctx, r.Program, script)
	if err != nil {
		return nil, err
	}
	defer stop()

	job.Kubeconfig = server.Kubeconfig
	return r.runRoundsTogether(ctx, sides, job, func(apiserver.Step) error { return nil })
}
