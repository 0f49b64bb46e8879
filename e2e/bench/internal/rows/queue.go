package rows

import (
	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/order"
)

// queueGroup has the rows for the CPU time of a work queue. Its jobs are short and noisy, so it has more rounds.
func queueGroup(s Scale) Group {
	const controller = "hark+controller"
	return Group{
		Name:    "queue",
		sides:   []string{stock, hark, manager, controller, client.FewLanes, client.ManyLanes},
		rounds:  4*s.Rounds - 1,
		job:     client.Job{Queue: 5 * s.Pods},
		measure: (*Runner).runAlternatingRounds,
		rows: []row{
			{name: "queue", work: "CPU of Add, Get and Done of a key, 2 producers and 4 workers; zero options", measure: client.QueueCPU, goal: 1},
			{name: "queue-controller", work: "the same: controller-runtime's priority queue, and Hark's with the controller's options", measure: client.QueueCPU, peer: manager, ours: controller, goal: 1},
			{name: "queue-lanes", work: "the same: Hark with 10 and with 10,000 lanes", measure: client.QueueCPU, peer: client.FewLanes, ours: client.ManyLanes, goal: 1 / 1.5},
		},
	}
}

// orderGroup has two rows for each case: the peer is controller-runtime, and then client-go.
func orderGroup(s Scale) Group {
	g := Group{
		Name:    "order",
		sides:   []string{manager, hark, stock, managerWithHark},
		rounds:  s.Rounds,
		job:     client.Job{Order: true},
		measure: (*Runner).runAlternatingRounds,
	}
	for _, w := range []row{
		{
			name: "order-change", work: "restart with 10,000 keys of 100 ms: p99 wait of a change; at most controller-runtime's plus one reconcile",
			measure: order.ChangeWait, atMost: func(peer float64) float64 { return peer + order.RestartReconcile.Seconds() },
		},
		{
			name: "order-missed", work: "the same restart: time until a change made before it is reconciled; at most 1 s",
			measure: order.MissedChange, atMost: func(float64) float64 { return 1 },
		},
		{name: "order-overload", work: "changes need 110 % of the workers for an hour: time for a first list of 1,000", measure: order.FirstList, goal: 10},
		{name: "order-namespaces", work: "10 workers, 1,000 keys of 10 s in one namespace: time for 1,000 of 10 ms in another", measure: order.QuickKeys, goal: 50},
		{name: "order-herd", work: "10,000 failing keys: calls in the busiest second of the second minute", measure: order.HerdCalls, goal: 2},
		{
			name: "order-loop", work: "a reconcile of 10 ms patches its error into the status: calls in the first minute; at most twice the 13 of its backoff",
			measure: order.LoopCalls, atMost: func(float64) float64 { return 26 },
		},
	} {
		second := row{name: w.name + "-client-go", work: "the same; the peer is client-go", measure: w.measure, peer: stock}
		if w.measure == order.QuickKeys { // the only goal that names both peers
			second.goal = w.goal
		}
		g.rows = append(g.rows, w, second)
	}
	return g
}
