package rows

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/suites/bench/internal/rollouts"
)

// kubernetesGroup has the rows for Kubernetes' own controllers, which roll out
// Deployments on a server with many other pods; see package rollouts. The
// controllers list pods by namespace and label selector. Every namespace gets
// rollouts, so that those lists have to consider every pod.
func kubernetesGroup(s Scale) Group {
	pods := input.Set{Kind: input.Pods, Count: s.Pods / 5, Namespaces: 6}
	// A rare rollout is followed by a pause that is six times as long, so with
	// a sixth of the rollouts, both phases take the same time.
	plan := rollouts.Plan{Rare: s.Rollouts / 6, Frequent: s.Rollouts}
	for n := range pods.Namespaces {
		plan.Namespaces = append(plan.Namespaces, input.Namespace(n))
	}

	peer := side{rollouts.ClientGo, "Kubernetes' controllers on client-go"}
	wrapped := side{rollouts.HarkWrap, "with `harkinformers.Wrap`"}
	unchanged := side{rollouts.Hark, "on `clientgo` with `ReadYourWrites`"}
	withList := side{rollouts.HarkList, "with `ReadYourWrites` and `clientgo.List`"}

	heap := value{rollouts.Heap, fmt.Sprintf("Heap during rollouts, with %d pods", pods.Count)}
	rss := value{rollouts.PeakRSS, "Peak RSS through the start and the rollouts"}
	frequent := value{rollouts.FrequentCPU, "CPU per rollout, with one every second"}
	rare := value{rollouts.RareCPU, "CPU per rollout, with one every 6 s"}
	total := plan.Rare + plan.Frequent
	conflicts := value{rollouts.Conflicts, fmt.Sprintf("Conflicts in %d rollouts", total)}

	return Group{
		Name:    "dropin-kubernetes",
		job:     client.Job{Set: pods, Rollouts: plan},
		measure: (*Runner).measureKubernetes,
		rows: []row{
			{name: "kube-wrap-heap", value: heap, peer: peer, ours: wrapped},
			{name: "kube-wrap-rss", value: rss, peer: peer, ours: wrapped},
			{name: "kube-wrap-rollout", value: frequent, peer: peer, ours: wrapped},
			{name: "kube-wrap-rollout-rare", value: rare, peer: peer, ours: wrapped},
			{name: "kube-heap", value: heap, peer: peer, ours: unchanged},
			{name: "kube-rss", value: rss, peer: peer, ours: unchanged},
			{name: "kube-rollout", value: frequent, peer: peer, ours: unchanged},
			{name: "kube-rollout-rare", value: rare, peer: peer, ours: unchanged},
			{name: "kube-conflicts", value: conflicts, peer: peer, ours: unchanged},
			{name: "kube-list-heap", value: heap, peer: peer, ours: withList},
			{name: "kube-list-rss", value: rss, peer: peer, ours: withList},
			{name: "kube-list-rollout", value: frequent, peer: peer, ours: withList},
			{name: "kube-list-rollout-rare", value: rare, peer: peer, ours: withList},
			{name: "kube-list-conflicts", value: conflicts, peer: peer, ours: withList},
		},
	}
}

// measureKubernetes is like measureCluster, but its sides are processes of
// suites/bench/controllers, which it builds first.
func (r *Runner) measureKubernetes(
	ctx context.Context, sides []string, job client.Job,
) (samples, error) {
	dir, err := os.MkdirTemp("", "hark-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	runner := *r
	runner.Program = filepath.Join(dir, "controllers")
	runner.ClientGoProgram = "" // a release of Kubernetes needs its own client-go
	if err := r.buildControllers(ctx, runner.Program); err != nil {
		return nil, fmt.Errorf("building Kubernetes' controllers: %w", err)
	}
	return runner.measureCluster(ctx, sides, job)
}

// buildControllers compiles suites/bench/controllers into file.
func (r *Runner) buildControllers(ctx context.Context, file string) error {
	fmt.Fprintln(r.Log, "# building Kubernetes' controllers")
	find := exec.CommandContext(ctx, "go", "list", "-m", "-f={{.Dir}}", "github.com/gocampus/hark/suites")
	find.Stderr = r.Log
	module, err := find.Output()
	if err != nil {
		return err
	}

	// The program requires k8s.io/kubernetes, so it is a module of its own, which
	// go.work does not list.
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", file, ".")
	build.Dir = filepath.Join(strings.TrimSpace(string(module)), "bench", "controllers")
	build.Env = append(build.Environ(), "GOWORK=off")
	build.Stderr = r.Log
	return build.Run()
}
