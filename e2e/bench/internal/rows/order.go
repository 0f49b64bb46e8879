package rows

import (
	"fmt"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/failover"
	"github.com/gocampus/hark/e2e/bench/internal/order"
)

// orderGroup has up to three rows for each case: the peer is controller-runtime, then the same with the setting that
// helps in this case, and then client-go.
func orderGroup(s Scale) Group {
	const (
		restart   = "After a restart with 10,000 objects: "
		behind    = "Time for 1,000 reconciles of 10 ms behind 1,000 of 10 s in "
		loop      = "Reconciles in one minute, if each fails and writes a new error into the status"
		priority  = "a handler that puts unobserved generations first"
		workers   = "100 workers instead of 10"
		predicate = "`GenerationChangedPredicate`"
	)
	g := Group{
		Name:    "order",
		sides:   []string{manager, hark, stock, managerWithHark, tunedManager},
		rounds:  s.Rounds,
		job:     client.Job{Order: true},
		measure: (*Runner).runAlternatingRounds,
	}
	for _, c := range []struct {
		row
		setting     string // of the tuned peer; "" if none helps
		hasClientGo bool
	}{
		{hasClientGo: true, row: row{
			name: "order-change", work: restart + "99th percentile of a new object's wait",
			measure: order.ChangeWait, atMost: func(peer float64) float64 { return peer + order.RestartReconcile.Seconds() },
		}},
		{setting: priority, hasClientGo: true, row: row{
			name: "order-missed", work: restart + "time to reconcile the object that changed last during the downtime",
			measure: order.MissedChange, atMost: func(float64) float64 { return 1 },
		}},
		{setting: priority, row: row{
			name: "order-missed-earlier", work: restart + "time to reconcile an object that changed during the downtime, before 1,000 others did",
			measure: order.MissedEarlier,
		}},
		{row: row{
			name: "order-missed-child", work: restart + "time to reconcile an object whose child changed during the downtime",
			measure: order.MissedChild,
		}},
		{hasClientGo: true, row: row{
			name: "order-overload", work: "Time to reconcile 1,000 existing objects, while new ones need 110 % of the workers for an hour",
			measure: order.FirstList, goal: 10,
		}},
		{setting: workers, hasClientGo: true, row: row{name: "order-namespaces", work: behind + "another namespace", measure: order.QuickKeys, goal: 50}},
		{setting: workers, row: row{name: "order-one-namespace", work: behind + "the same namespace", measure: order.QuickNeighbors}},
		{setting: "a limit of 10 retries a second", hasClientGo: true, row: row{
			name: "order-herd", work: "Retries in the busiest second of the second minute, if 10,000 objects keep failing",
			measure: order.HerdCalls, goal: 2,
		}},
		{setting: predicate, hasClientGo: true, row: row{
			name: "order-loop", work: loop,
			measure: order.LoopCalls, atMost: func(float64) float64 { return 26 }, // twice the 13 of its backoff
		}},
		{setting: predicate, row: row{name: "order-loop-other-client", work: loop + " with a client that is not made from Hark's", measure: order.UnseenLoopCalls}},
	} {
		g.rows = append(g.rows, c.row)
		if c.setting != "" {
			g.rows = append(g.rows, row{name: c.name + "-tuned", work: c.work, compares: "controller-runtime with " + c.setting + " vs. Hark", measure: c.measure, peer: tunedManager})
		}
		if c.hasClientGo {
			w := row{name: c.name + "-client-go", work: c.work, measure: c.measure, peer: stock}
			if c.measure == order.QuickKeys { // the only goal that names both peers
				w.goal = c.goal
			}
			g.rows = append(g.rows, w)
		}
	}
	return g
}

// failoverGroup has the rows for a standby that takes over. Each job takes a median of its own, so one round is enough.
func failoverGroup() Group {
	const (
		pause = "Failover: time from a clean stop of the leader to the standby's first reconcile"
		warm  = "controller-runtime with `EnableWarmup` and `LeaderElectionReleaseOnCancel` vs. Hark"
	)
	traffic := fmt.Sprintf("Failover: bytes that the standby receives until its first reconcile, with %d pods", failover.Pods)
	return Group{
		Name:    "failover",
		sides:   []string{manager, hark, tunedManager},
		rounds:  1,
		job:     client.Job{Failover: true},
		measure: (*Runner).runAlternatingRounds,
		rows: []row{
			{name: "failover-pause", work: pause, measure: failover.Pause},
			{name: "failover-pause-tuned", work: pause, compares: warm, measure: failover.Pause, peer: tunedManager},
			{name: "failover-traffic", work: traffic, measure: failover.Traffic},
			{name: "failover-traffic-tuned", work: traffic, compares: warm, measure: failover.Traffic, peer: tunedManager},
		},
	}
}
