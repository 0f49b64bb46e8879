// Command controllers runs Kubernetes' Deployment, ReplicaSet and EndpointSlice
// controllers as one side of the benchmark, which builds and starts it.
//
// Its module is not in go.work, so that nothing else depends on
// k8s.io/kubernetes. Use GOWORK=off here.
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

	"github.com/gocampus/hark/e2e/bench/internal/process"
	"github.com/gocampus/hark/e2e/bench/internal/rollouts"
)

// These are the defaults of kube-controller-manager.
const (
	workers           = 5
	endpointsPerSlice = 100
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "controllers:", err)
		os.Exit(1)
	}
}

// run does a job, given as JSON, and prints the result.
func run(args []string) error {
	if len(args) != 2 || args[0] != "side" {
		return errors.New("this is a part of the benchmark: run make bench ROWS=kubernetes")
	}
	var job rollouts.Job
	if err := json.Unmarshal([]byte(args[1]), &job); err != nil {
		return err
	}

	signal.Ignore(os.Interrupt)
	go process.ExitWithParent(os.Stdin)
	klog.SetLogger(logr.Discard())

	result, err := job.Measure(context.Background(), startControllers)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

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
		endpointsPerSlice, s.Client, 0)

	go deployments.Run(ctx, workers)
	go replicaSets.Run(ctx, workers)
	go endpointSlices.Run(ctx, workers)
	return nil
}
