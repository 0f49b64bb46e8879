package rows

import (
	"context"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/harktest"
)

// writeThenReadGroup has the row for reading one's own write. Its jobs are short and noisy, so it has more rounds.
func writeThenReadGroup(s Scale) Group {
	return Group{
		Name:    "reads-write-then-read",
		sides:   []string{manager, hark},
		rounds:  4*s.Rounds - 1,
		job:     client.Job{WriteThenRead: s.Pods / 20},
		measure: (*Runner).runSidesAgainstTestServer,
		rows: []row{{
			name: "reads-write-then-read", measure: client.WriteThenRead, goal: 1,
			work:     "Time for an update and a cached read that shows it",
			compares: "controller-runtime with `EnableReadYourWritesConsistency` vs. Hark",
		}},
	}
}

// runSidesAgainstTestServer runs a job for each side against an empty server that takes writes.
func (r *Runner) runSidesAgainstTestServer(ctx context.Context, sides []string, rounds int, job client.Job) (samples, error) {
	server, err := harktest.New(harktest.Options{TLS: true})
	if err != nil {
		return nil, err
	}
	defer server.Close()
	job.Server.Kubeconfig = server.Kubeconfig()
	return r.runAlternatingRounds(ctx, sides, rounds, job)
}
