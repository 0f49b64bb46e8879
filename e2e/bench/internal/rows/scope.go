package rows

import (
	"context"
	"fmt"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/harktest"
)

// scopeGroup has the row for a namespace that enters.
func scopeGroup(s Scale) Group {
	others := 5 * s.Pods
	return Group{
		Name:   "scope",
		sides:  []string{client.FewOthers, client.ManyOthers},
		rounds: s.Rounds + 1,
		job:    client.Job{Scope: true},
		measure: func(r *Runner, ctx context.Context, sides []string, rounds int, job client.Job) (samples, error) {
			server, err := harktest.New(harktest.Options{TLS: true})
			if err != nil {
				return nil, err
			}
			defer server.Close()
			if err := client.LoadScope(server, others); err != nil {
				return nil, err
			}
			job.Server.Kubeconfig = server.Kubeconfig()
			return r.runAlternatingRounds(ctx, sides, rounds, job)
		},
		rows: []row{{
			name: "scope-entry", measure: client.EntryCPU, goal: 1 / 1.5,
			work:     "CPU to start and stop watching a namespace with 10 objects",
			compares: fmt.Sprintf("Hark with %d vs. with %d other objects", others/100, others),
		}},
	}
}
