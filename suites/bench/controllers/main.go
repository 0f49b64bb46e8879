// Command controllers runs Kubernetes' own Deployment, ReplicaSet and
// EndpointSlice controllers for the benchmark in suites/bench. The benchmark
// builds this program, and starts one process for each side of its comparison,
// that is, one whose informers are client-go's and others whose informers are
// Hark's:
//
//	controllers side '{"Side": "hark", "Kubeconfig": "…", "Rollouts": {…}}'
//
// The second argument is a rollouts.Job. The process rolls out Deployments as
// the job describes, and prints the CPU time and memory that it has used as
// JSON.
//
// This module is not in go.work, so that nothing else depends on
// k8s.io/kubernetes. Set GOWORK=off to build or test it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/controller/deployment"
	"k8s.io/kubernetes/pkg/controller/endpointslice"
	"k8s.io/kubernetes/pkg/controller/replicaset"

	"github.com/gocampus/hark/suites/bench/internal/process"
	"github.com/gocampus/hark/suites/bench/internal/rollouts"
)

// These are the defaults of kube-controller-manager.
const (
	workers             = 5 // of each controller
	endpointsPerSlice   = 100
	endpointBatchPeriod = 0 // changes of pods are not held back to be batched
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "controllers:", err)
		os.Exit(1)
	}
}

// run parses the command line, measures the rollouts, and prints the result.
func run(args []string) error {
	if len(args) != 2 || args[0] != "side" {
		return errors.New("this is a part of the benchmark: run make bench ROWS=kubernetes")
	}
	var job rollouts.Job
	if err := json.Unmarshal([]byte(args[1]), &job); err != nil {
		return err
	}

	// Ctrl+C reaches every process of the terminal. The benchmark handles it
	// and then kills this process, which would look like a failure if it ended
	// first.
	signal.Ignore(os.Interrupt)

	// Standard input is a pipe from the benchmark. If the benchmark is killed,
	// the pipe closes, and this process must not stay behind.
	go process.ExitWithParent(os.Stdin)

	// The controllers log each retry as an error, which would bury the
	// benchmark's own output.
	klog.SetLogger(logr.Discard())

	result, err := job.Measure(context.Background(), startControllers)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

// startControllers is the rollouts.StartFunc of this program. It creates the
// three controllers, and runs them until ctx ends. They wait for their
// informers, which rollouts.Start starts after this function has returned.
//
// The pod informer is s.Pods and not the one of s.Factory, because s.Factory
// selects only the side's own objects, and the benchmark measures a cache of
// all pods.
func startControllers(ctx context.Context, s *rollouts.Side) error {
	apps := s.Factory.Apps().V1()
	core := s.Factory.Core().V1()

	deployments, err := deployment.NewDeploymentController(ctx,
		apps.Deployments(), apps.ReplicaSets(), s.Pods, s.Client)
	if err != nil {
		return err
	}
	replicaSets := replicaset.NewReplicaSetController(ctx,
		apps.ReplicaSets(), s.Pods, s.Client, replicaset.BurstReplicas)
	endpointSlices := endpointslice.NewController(ctx,
		s.Pods, core.Services(), core.Nodes(), s.Factory.Discovery().V1().EndpointSlices(),
		endpointsPerSlice, s.Client, endpointBatchPeriod)

	go deployments.Run(ctx, workers)
	go replicaSets.Run(ctx, workers)
	go endpointSlices.Run(ctx, workers)
	return nil
}
