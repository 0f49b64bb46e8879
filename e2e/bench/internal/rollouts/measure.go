package rollouts

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/e2e/bench/internal/process"
)

// Job has those fields of client.Job that the controllers need.
type Job struct {
	Side       string // one of the ways
	Kubeconfig []byte
	Rollouts   Plan
}

// Plan describes the rollouts of a side.
type Plan struct {
	// Namespaces get one App each. The apps are rolled out in turn.
	Namespaces []string
	// First come Rare rollouts, one every 6 s, and then Frequent ones, one every second.
	Rare, Frequent int
}

// Names of the measured values: times in seconds, sizes in bytes.
const (
	RareCPU     = "rare rollout cpu"
	FrequentCPU = "frequent rollout cpu"
	Conflicts   = "rollout conflicts" // in all rollouts
	Heap        = "rollout heap"      // right after the last one
	PeakRSS     = "rollout peak rss"  // from the start until then
)

// Measure does the job in this process, and returns the values by name.
func (j *Job) Measure(ctx context.Context, start StartFunc) (map[string]float64, error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(j.Kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	user, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	side, err := Start(ctx, config, j.Side, start)
	if err != nil {
		return nil, err
	}

	// No kubelet makes the pods ready, so a rolling update would never end.
	var apps []*App
	for _, namespace := range j.Rollouts.Namespaces {
		app := &App{Client: user, Namespace: namespace, Name: side.Name}
		if err := app.Create(ctx, appsv1.RecreateDeploymentStrategyType); err != nil {
			return nil, err
		}
		apps = append(apps, app)
	}
	if err := waitForAll(ctx, apps); err != nil {
		return nil, err
	}
	side.Conflicts.Store(0)

	rare, err := rollOut(ctx, apps, j.Rollouts.Rare, 6*time.Second)
	if err != nil {
		return nil, err
	}
	frequent, err := rollOut(ctx, apps, j.Rollouts.Frequent, time.Second)
	if err != nil {
		return nil, err
	}
	return map[string]float64{
		RareCPU:     rare,
		FrequentCPU: frequent,
		Conflicts:   float64(side.Conflicts.Load()),
		PeakRSS:     process.PeakRSS(),
		Heap:        process.LiveHeap(),
	}, nil
}

// rollOut does count rollouts, and returns their mean CPU time in seconds.
func rollOut(ctx context.Context, apps []*App, count int, pause time.Duration) (float64, error) {
	began := process.CPUTime()
	for n := range count {
		if err := apps[n%len(apps)].RollOut(ctx); err != nil {
			return 0, err
		}
		time.Sleep(pause)
	}

	// Controllers that have stalled must not pass for cheap ones.
	err := waitForAll(ctx, apps)
	return (process.CPUTime() - began).Seconds() / float64(count), err
}

func waitForAll(ctx context.Context, apps []*App) error {
	for _, app := range apps {
		if err := app.WaitUntil(ctx, app.CheckStatus); err != nil {
			return err
		}
	}
	process.WaitUntilIdle()
	return nil
}
