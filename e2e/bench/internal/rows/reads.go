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
	n := s.Pods / 2
	return Group{
		Name:    "reads",
		sides:   []string{manager, hark},
		rounds:  s.Rounds,
		job:     client.Job{Reads: n},
		measure: (*Runner).measureReads,
		rows: []row{
			{name: "reads-heap", work: fmt.Sprintf("live heap for %d Secrets of 32 KB, of which %d are read: controller-runtime's cache, and on demand", n, n/100), measure: client.ReadsHeap, goal: 40},
			{name: "reads-requests", work: "requests for reading these ten times; the peer is the limit, one for each", measure: client.ReadRequests, limit: float64(n / 100), goal: 1},
			{name: "reads-cpu", work: "CPU of a reconcile that only gets five Secrets of 1 KB: Hark without and with tracking", measure: client.TrackedCPU, peer: untracked, goal: 1 / 1.1},
			{name: "reads-get-bytes", work: "heap for a dependency on an object, five for each key, none shared; the peer is the limit", measure: client.GetRecordHeap, limit: 200, goal: 1},
			{name: "reads-list-bytes", work: "the same for a list by a label", measure: client.ListRecordHeap, limit: 200, goal: 1},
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
