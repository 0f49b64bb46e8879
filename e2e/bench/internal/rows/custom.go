package rows

import (
	"fmt"
	"time"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/input"
)

// customGroup has the rows for typed custom resources.
func customGroup(s Scale) Group {
	n := s.Pods / 4
	return Group{
		Name:   "custom",
		sides:  []string{manager, managerWithHark, hark, tunedManager},
		rounds: s.Rounds,
		job: client.Job{
			Sets:    []input.Set{{Kind: input.Apps, Count: n}},
			Runs:    []client.Run{{Name: "flood", Updates: n}},
			ReadFor: time.Duration(n) * 400 * time.Microsecond,
		},
		rows: []row{
			{name: "custom-heap", work: fmt.Sprintf("Heap per custom resource, with %d that have a pod template", n), tuned: tunedManager, measure: client.Heap, goal: 7},
			{name: "custom-start", work: "CPU per custom resource at the start", tuned: tunedManager, measure: client.SyncCPU, goal: 1},
			{name: "custom-flood", work: "CPU per update of a custom resource, at full load", tuned: tunedManager, measure: "flood cpu", goal: 1.2},
			{name: "custom-get", work: "CPU to get one custom resource", tuned: tunedManager, measure: client.GetCPU, goal: 0.9},
			{name: "custom-get-informer", work: "CPU to get one custom resource", tuned: tunedManager, measure: client.GetCPU, ours: hark},
		},
	}
}
