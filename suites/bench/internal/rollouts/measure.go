package rollouts

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/suites/bench/internal/process"
)

// Job tells a process of suites/bench/controllers which rollouts to measure. The
// benchmark sends that process a client.Job as JSON, so the fields here must
// have the same names as those of client.Job.
type Job struct {
	Side       string // how to run the controllers: ClientGo, Hark, HarkList or HarkWrap
	Kubeconfig []byte
	Rollouts   Plan
}

// Plan describes the rollouts that are measured. They come in two phases, first
// rare and then frequent ones, because Hark keeps the objects decoded that are
// read often, so the cost of a rollout may depend on the rate.
type Plan struct {
	// Namespaces get one App each. The apps are rolled out in turn.
	Namespaces []string
	// Rare and Frequent are the numbers of rollouts in the first and in the
	// second phase.
	Rare, Frequent int
}

// The pauses after each rollout of the two phases. The titles in
// kubernetesGroup of package rows state them too.
const (
	rarePause     = 6 * time.Second
	frequentPause = time.Second
)

// Names of the measured values: times in seconds, sizes in bytes.
const (
	RareCPU     = "rare rollout cpu"     // per rollout of the first phase
	FrequentCPU = "frequent rollout cpu" // per rollout of the second phase
	Conflicts   = "rollout conflicts"    // responses with status 409, in both phases
	Heap        = "rollout heap"         // right after the last rollout
	PeakRSS     = "rollout peak rss"     // from the start to the last rollout
)

// Measure runs the controllers in this process by calling start, creates the
// apps, and rolls them out as planned. It returns the measured values by name.
// The controllers keep running until ctx ends.
func (j *Job) Measure(ctx context.Context, start StartFunc) (map[string]float64, error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(j.Kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1 // no rate limit
	user, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	side, err := Start(ctx, config, j.Side, start)
	if err != nil {
		return nil, err
	}

	apps, err := j.createApps(ctx, user, side.Name)
	if err != nil {
		return nil, err
	}
	side.Conflicts.Store(0) // count only those of the rollouts

	rare, err := measurePhase(ctx, apps, j.Rollouts.Rare, rarePause)
	if err != nil {
		return nil, err
	}
	frequent, err := measurePhase(ctx, apps, j.Rollouts.Frequent, frequentPause)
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

// createApps creates an app in each namespace, and waits for their pods.
func (j *Job) createApps(
	ctx context.Context, user kubernetes.Interface, name string,
) ([]*App, error) {
	var apps []*App
	for _, namespace := range j.Rollouts.Namespaces {
		// No kubelet makes the pods ready, so a rolling update would never end.
		app := &App{Client: user, Namespace: namespace, Name: name}
		if err := app.Create(ctx, appsv1.RecreateDeploymentStrategyType); err != nil {
			return nil, err
		}
		apps = append(apps, app)
	}
	return apps, waitForAll(ctx, apps)
}

// measurePhase does count rollouts, with a pause after each, and waits until
// they are complete. It returns the CPU time of this process per rollout, in
// seconds.
func measurePhase(
	ctx context.Context, apps []*App, count int, pause time.Duration,
) (float64, error) {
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

// waitForAll waits until all apps are rolled out and this process is idle.
func waitForAll(ctx context.Context, apps []*App) error {
	for _, app := range apps {
		if err := app.WaitUntil(ctx, app.CheckStatus); err != nil {
			return err
		}
	}
	process.WaitUntilIdle()
	return nil
}
