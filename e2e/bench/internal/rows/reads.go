package rows

import (
	"context"
	"fmt"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/harktest"
)

// untracked names the results of Hark's controller without tracked reads.
const untracked = "untracked"

// readsGroup has the rows for tracked reads, and for objects on demand.
func readsGroup(s Scale) Group {
	const onDemand, uncached = " vs. Hark with `OnDemand`", "controller-runtime with `DisableFor` and `WatchesMetadata`"
	n := s.Pods / 2
	return Group{
		Name:    "reads",
		sides:   []string{manager, hark, tunedManager},
		rounds:  s.Rounds,
		job:     client.Job{Reads: n},
		measure: (*Runner).measureReads,
		rows: []row{
			{name: "reads-heap", work: fmt.Sprintf("Heap for %d Secrets of 32 KB, of which %d are read", n, n/100), compares: "controller-runtime" + onDemand, measure: client.ReadsHeap, goal: 40},
			{name: "reads-heap-tuned", work: fmt.Sprintf("Heap for %d Secrets of 32 KB, of which %d are read", n, n/100), compares: uncached + onDemand, measure: client.ReadsHeap, peer: tunedManager},
			{name: "reads-requests", work: fmt.Sprintf("Requests to read %d Secrets ten times each", n/100), compares: "a limit of one for each Secret" + onDemand, measure: client.ReadRequests, limit: float64(n / 100), goal: 1},
			{name: "reads-requests-tuned", work: fmt.Sprintf("Requests to read %d Secrets ten times each", n/100), compares: uncached + onDemand, measure: client.ReadRequests, peer: tunedManager},
			{name: "reads-cpu", work: "CPU per reconcile that only gets five Secrets of 1 KB", compares: "Hark without vs. with tracked reads", measure: client.TrackedCPU, peer: untracked, goal: 1 / 1.1},
			{name: "reads-get-bytes", work: "Heap to track one `Get`, if no other reconcile reads that object", measure: client.GetRecordHeap, limit: 200, goal: 1},
			{name: "reads-list-bytes", work: "Heap to track one `List` by label, if no other reconcile makes that list", measure: client.ListRecordHeap, limit: 200, goal: 1},
		},
	}
}

// measureReads runs the sides against the test server, which has selectors and can send only metadata.
func (r *Runner) measureReads(ctx context.Context, sides []string, rounds int, job client.Job) (samples, error) {
	server, err := harktest.New(harktest.Options{NoCompression: true})
	if err != nil {
		return nil, err
	}
	defer server.Close()
	if err := client.LoadReads(server, job.Reads); err != nil {
		return nil, err
	}
	job.Server.Kubeconfig = server.Kubeconfig()
	measured, err := r.runAlternatingRounds(ctx, sides, rounds, job)
	if err != nil {
		return nil, err
	}
	measured[untracked] = map[string][]float64{client.TrackedCPU: measured[hark][client.UntrackedCPU]}
	return measured, nil
}
