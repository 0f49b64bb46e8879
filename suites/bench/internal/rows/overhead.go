package rows

import (
	"fmt"

	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// This file has the groups about what the wrapper, the dashboard and failures add to the
// cost of a controller.

// wrapperGroup shows what harkctrl's wrapper of a reconciler and the dashboard
// add to the cost of an update.
func wrapperGroup(s Scale) Group {
	pods := input.Set{Kind: input.Pods, Count: s.Pods / 5}
	update := value{client.UpdateCPU, "CPU per pod update"}

	return Group{
		Name:    "wrapper-pods",
		job:     client.Job{Set: pods, Updates: pods.Count},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "wrapper-update", value: update, peer: harkOperator, ours: wrapped, noPeer: true},
			{name: "wrapper-update-dash", value: update, peer: harkOperator, ours: observed, noPeer: true},
		},
	}
}

// churnGroup shows how much the dashboard retains while pods come and go. Each
// side runs its own test server in virtual time, so the group starts none.
func churnGroup(s Scale) Group {
	job := client.Job{Set: input.Set{Kind: input.Pods, Count: 80}, Churn: s.Pods / 5}
	const title = "Heap after a virtual day with %d pods, %d at a time, including the test server"
	heap := value{client.UpdatedHeap, fmt.Sprintf(title, job.Churn, job.Set.Count)}

	return Group{
		Name:    "wrapper-churn",
		job:     job,
		measure: (*Runner).runAlternatingRounds,
		rows: []row{
			{name: "wrapper-heap-dash", value: heap, peer: wrapped, ours: observed, noPeer: true},
		},
	}
}

// failureGroup compares the cost of a failed reconcile with that of a
// successful one.
func failureGroup(s Scale) Group {
	secrets := input.Set{Kind: input.Secrets, Count: s.Pods / 40}
	cpu := value{
		client.ReconcileCPU,
		fmt.Sprintf(
			"CPU of a wrapped reconcile that lists %d Secrets, with a dashboard", secrets.Count),
	}
	success := side{observed.name, "a success"}
	failure := side{observed.name + "+fail", "a failure"}

	return Group{
		Name:    "wrapper-secrets",
		job:     client.Job{Set: secrets, ReadFor: s.readFor()},
		measure: (*Runner).measureCluster,
		rows: []row{
			{name: "wrapper-failure", value: cpu, peer: success, ours: failure, noPeer: true},
		},
	}
}
