package rows

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/input"
)

const (
	withView        = "hark+view"
	withReplicaView = "hark+replica"
	slimmed         = "client-go+slim"
	tunedStock      = "client-go+tuned"
	// siblings is the suffix of the sides whose reconciles list the pods of their application.
	siblings = "+siblings"
)

func podsOnly(n int) []input.Set { return []input.Set{{Kind: input.Pods, Count: n}} }

func viewGroup(s Scale, runs []client.Run) Group {
	job := client.Job{Sets: podsOnly(s.Pods), Runs: runs, ReadFor: time.Duration(s.Pods) * 50 * time.Microsecond}
	return Group{Name: "view", sides: []string{stock, withView, slimmed}, rounds: s.Rounds, job: job, rows: []row{
		{name: "view-heap", work: fmt.Sprintf("Heap per pod, with %d pods", s.Pods), measure: client.Heap, goal: 20, needsFullSize: true},
		{name: "view-heap-transform", work: fmt.Sprintf("Heap per pod, with %d pods", s.Pods), measure: client.Heap, peer: slimmed, goal: 2},
		{name: "view-heap-updated", work: "Heap per pod after every pod has changed", tuned: slimmed, measure: client.FinalHeap},
		{name: "view-sync", work: "CPU per pod at the start", measure: client.SyncCPU, goal: 2},
		{name: "view-sync-transform", work: "CPU per pod at the start", measure: client.SyncCPU, peer: slimmed, goal: 1.5},
		{name: "view-flood", work: "CPU per pod update, at full load", tuned: slimmed, measure: "flood cpu", goal: 2},
		{name: "view-1000", work: "CPU per pod update, at 1,000 a second", tuned: slimmed, measure: "1000 cpu", goal: 1.3},
		{name: "view-list", work: fmt.Sprintf("CPU to list all %d pods", s.Pods), tuned: slimmed, measure: client.ListCPU, goal: 1, needsFullSize: true},
	}}
}

// viewHeapGroup compares the heap of two views with that of whole pods. name and what describe the pods.
func viewHeapGroup(s Scale, mix input.Mix, name, what string) Group {
	name = "view-" + name
	heap := "Heap per pod, if all pods come from " + what
	updated := heap + " and have changed"
	job := client.Job{Sets: []input.Set{{Kind: input.Pods, Count: s.Pods, Mix: mix}}, Runs: []client.Run{{Name: "flood", Updates: s.Pods}}}
	return Group{Name: name, sides: []string{hark, withView, withReplicaView}, rounds: 1, job: job, rows: []row{
		{name: name, work: heap, measure: client.Heap, goal: 1, needsFullSize: true},
		{name: name + "-updated", work: updated, measure: client.FinalHeap, goal: 1, needsFullSize: true},
		{name: name + "-replica", work: heap, measure: client.Heap, ours: withReplicaView, goal: 0.5, needsFullSize: true},
		{name: name + "-replica-updated", work: updated, measure: client.FinalHeap, ours: withReplicaView, goal: 0.5, needsFullSize: true},
	}}
}

// siblingsGroup has the rows of a controller that lists. prefix begins their names.
func siblingsGroup(s Scale, prefix string, run client.Run) Group {
	update := run.Name + " cpu"
	var server string
	if prefix != "" {
		server = "Real API server: "
	}
	const lists = ", if Reconcile lists the pods of the same app"
	updateWork, startWork := server+"CPU per pod update at full load"+lists, server+"CPU per pod at the start"+lists
	return Group{
		Name:   prefix + "siblings",
		sides:  []string{stock + siblings, withView + siblings, manager + siblings, hark + siblings, tunedStock + siblings, tunedManager + siblings},
		rounds: s.Rounds,
		job:    client.Job{Sets: podsOnly(s.Pods / 4), Runs: []client.Run{run}},
		rows: []row{
			{name: prefix + "siblings-view", work: updateWork, tuned: tunedStock + siblings, measure: update, goal: 1.5},
			{name: prefix + "siblings-view-start", work: startWork, tuned: tunedStock + siblings, measure: client.SyncCPU},
			{name: prefix + "siblings-whole", work: updateWork, tuned: tunedManager + siblings, measure: update, peer: manager + siblings, ours: hark + siblings, goal: 1.1},
			{name: prefix + "siblings-whole-start", work: startWork, tuned: tunedManager + siblings, measure: client.SyncCPU, peer: manager + siblings, ours: hark + siblings},
		},
	}
}

func realSiblingsGroup(s Scale) Group {
	g := siblingsGroup(s, "real-", client.Run{Name: "real", Updates: s.Pods / 10})
	g.measure = (*Runner).measureRealServer
	return g
}

// labelGrowthGroup compares a list by label among some pods with one among ten times as many. sets are those of a manager.
func labelGrowthGroup(s Scale, sets []input.Set) Group {
	n := sets[0].Count
	const work = "CPU to list the same few pods by label as the cluster grows"
	sizes := fmt.Sprintf(" with %d vs. with %d pods", n, 10*n)
	job := client.Job{Sets: sets, ReadFor: time.Duration(s.Pods) * 50 * time.Microsecond}
	return Group{Name: "label-growth", sides: []string{hark, managerWithHark}, rounds: 1, job: job, measure: (*Runner).measureLabelGrowth, rows: []row{
		{name: "list-label-growth", work: work, compares: "Hark" + sizes, measure: client.LabelCPU, ours: hark + grown, goal: 0.8},
		{name: "manager-label-growth", work: work, compares: "`harkcache`" + sizes, measure: client.LabelCPU, peer: managerWithHark, ours: managerWithHark + grown, goal: 0.8},
	}}
}

func (r *Runner) measureLabelGrowth(ctx context.Context, sides []string, rounds int, job client.Job) (samples, error) {
	measured, err := r.runSidesAgainstServer(ctx, sides, rounds, job)
	if err != nil {
		return nil, err
	}
	job.Sets = slices.Clone(job.Sets)
	job.Sets[0].Count *= 10
	large, err := r.runSidesAgainstServer(ctx, sides, rounds, job)
	for side, values := range large {
		measured[side+grown] = values
	}
	return measured, err
}
