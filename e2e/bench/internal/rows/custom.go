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
		sides:  []string{manager, managerWithHark, hark},
		rounds: s.Rounds,
		job: client.Job{
			Sets:    []input.Set{{Kind: input.Apps, Count: n}},
			Runs:    []client.Run{{Name: "flood", Updates: n}},
			ReadFor: time.Duration(n) * 400 * time.Microsecond,
		},
		rows: []row{
			{name: "custom-heap", work: fmt.Sprintf("controller-runtime, without and with the one line: live heap for each of %d typed resources with a pod template", n), measure: client.Heap, goal: 7},
			{name: "custom-start", work: "CPU to start, a resource", measure: client.SyncCPU, goal: 1},
			{name: "custom-flood", work: "CPU an update, as many as the server sends", measure: "flood cpu", goal: 1.2},
			{name: "custom-get", work: "CPU to get a random resource", measure: client.GetCPU, goal: 0.9},
			{name: "custom-get-informer", work: "the same; controller-runtime, and Hark's own informer, whose first two reads decode JSON", measure: client.GetCPU, ours: hark},
		},
	}
}
