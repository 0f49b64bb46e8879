package summary_test

import (
	"context"
	"testing"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/examples/internal/summary"
	"github.com/gocampus/hark/internal/testing/summarytest"
	"github.com/gocampus/hark/kube"
)

func TestSummary(t *testing.T) { summarytest.Test(t, run) }

func TestSummary_survivesFaults(t *testing.T) { summarytest.Check(t, run) }

func run(ctx context.Context, cfg *rest.Config) error {
	client, err := kube.New(cfg, kube.Options{})
	if err != nil {
		return err
	}
	defer client.CloseIdle()
	manager := hark.NewManager(client, hark.ManagerOptions{})
	summary.New(manager, kubernetes.NewForConfigOrDie(client.Config()))
	return manager.Run(ctx)
}
