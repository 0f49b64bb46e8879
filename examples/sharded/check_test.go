package main

import (
	"context"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

func TestRun_survivesFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the controller once for each fault")
	}

	node := newNode("small")
	pod := newPod("default")
	harktest.Check(t, harktest.Scenario{
		Setup:  loadRBAC,
		Settle: settle,
		Controller: func(ctx context.Context, config *rest.Config) error {
			client, err := kube.New(config, kube.Options{})
			if err != nil {
				return err
			}
			return run(ctx, client, newLabeler(client).reconcile)
		},
		Steps: []harktest.Step{
			harktest.CreateStep(pod),
			harktest.CreateStep(node),
			harktest.ChangeStep("resize the node", node, resize),
		},
	})
}
