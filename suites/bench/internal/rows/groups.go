package rows

import (
	"time"

	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// This file is the catalog of the benchmark. The groups that it lists are in the
// other files, by subject. Each function whose name ends in Group returns one Group:
// a job, the server that it runs against, and the rows that are computed from its
// results. The names and titles of the rows appear in suites/bench/results.md,
// and the templates of package readme refer to the names.

// The sides, that is, the programs that the rows compare. The name of a side
// selects its library and its variants, as the comment of package client
// explains. "The wrapper" in a title is that of harkctrl.Wrap.
var (
	stock        = side{"client-go", "client-go"}
	harkStock    = side{"client-go+hark", "`clientgo`"}
	stripped     = side{"client-go+strip", "client-go without managedFields"}
	slimmed      = side{"client-go+slim", "client-go with a transform to six fields"}
	listers      = side{"client-go+strip+index", "client-go"}
	harkListers  = side{"client-go+strip+index+hark", "`clientgo`"}
	dynamic      = side{"client-go+dynamic+strip", "client-go's dynamic informer"}
	harkDynamic  = side{"client-go+dynamic+strip+hark", "`WrapDynamic`"}
	metadata     = side{"client-go+metadata", "client-go's metadata informer"}
	harkMetadata = side{"client-go+metadata+hark", "`WrapMetadata`"}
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
	emptyFleet, compressedFleet := emptyFleetGroups(s)
	return []Group{
		relistGroup(s), largeGroup(s), steadyGroup(s), tunedPeakGroup(s),
		slowUpdatesGroup(s), fastUpdatesGroup(s), customCPUGroup(s), metadataGroup(s), trimmedGroup(s),
		burstGroup(input.Leases, s.Pods), burstGroup(input.Events, s.Pods), burstGroup(input.Nodes, s.Pods/10),
		textGroup(s), gzippedTextGroup(s), shortTextGroup(s), copiedTextGroup(s), listedTextGroup(s),
		listsGroup("small", s.Pods/10), listsGroup("large", s.Pods*15/2), realSyncGroup(s),
		dropinGroup(s), idleGroup(s), resyncGroup(s), kubernetesGroup(s), configMapsGroup(s),
		customGroup(s), customUpdatesGroup(s), namespacesGroup(s), watchesGroup(s), transformGroup(s),
		wrapperGroup(s), churnGroup(s), failureGroup(s), podsGroup(s), kindGroup(secrets), orderGroup(),
		smallFleetGroup(s), sharedMapperGroup(s), nodesFleetGroup(s), emptyFleet, compressedFleet, largeFleetGroup(s),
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
