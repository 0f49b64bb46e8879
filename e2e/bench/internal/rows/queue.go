package rows

import "github.com/gocampus/hark/e2e/bench/internal/client"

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
			{name: "queue", work: "CPU for `Add`, `Get` and `Done` of one key in a workqueue", compares: "client-go vs. Hark without options", measure: client.QueueCPU, goal: 1},
			{name: "queue-controller", work: "CPU for `Add`, `Get` and `Done` of one key in a workqueue", compares: "controller-runtime's priority queue vs. the queue of Hark's controller", measure: client.QueueCPU, peer: manager, ours: controller, goal: 1},
			{name: "queue-lanes", work: "CPU for `Add`, `Get` and `Done` of one key in a workqueue", compares: "Hark with 10 vs. with 10,000 namespaces", measure: client.QueueCPU, peer: client.FewLanes, ours: client.ManyLanes, goal: 1 / 1.5},
		},
	}
}
