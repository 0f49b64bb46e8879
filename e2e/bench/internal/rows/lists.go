package rows

import (
	"context"
	"fmt"
	"time"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/harktest"
)

const indexedManager = "manager+index"

// listsGroup has the rows for a list by label within a namespace. Who wins depends on how many of its pods are selected.
func listsGroup(s Scale) Group {
	g := Group{
		Name:    "lists",
		sides:   []string{manager, managerWithHark, indexedManager, tunedManager},
		rounds:  s.Rounds,
		job:     client.Job{Lists: true, ReadFor: time.Duration(s.Pods) * 100 * time.Microsecond},
		measure: (*Runner).measureLists,
	}
	for _, shape := range client.ListShapes {
		name, work := "lists-"+shape.String(), fmt.Sprintf("CPU to list by label %d of the %d pods in a namespace", shape.Selected, shape.Total)
		g.rows = append(g.rows,
			row{name: name, work: work, measure: shape.String(), tuned: tunedManager},
			row{name: name + "-index", work: work, measure: shape.String(), peer: indexedManager})
	}
	return g
}

func (r *Runner) measureLists(ctx context.Context, sides []string, rounds int, job client.Job) (samples, error) {
	server, err := harktest.New(harktest.Options{NoCompression: true})
	if err != nil {
		return nil, err
	}
	defer server.Close()
	if err := client.LoadLists(server); err != nil {
		return nil, err
	}
	job.Server.Kubeconfig = server.Kubeconfig()
	return r.runAlternatingRounds(ctx, sides, rounds, job)
}
