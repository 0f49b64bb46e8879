package summary_test

import (
	"context"
	"testing"

	"github.com/go-logr/logr"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/gocampus/hark/internal/testing/summarytest"
	"github.com/gocampus/hark/suites/real/conformance/summary"
)

func TestSummary(t *testing.T) {
	ctrl.SetLogger(logr.Discard())
	summarytest.Test(t, func(ctx context.Context, cfg *rest.Config) error {
		manager, err := ctrl.NewManager(cfg, ctrl.Options{
			Metrics: metricsserver.Options{BindAddress: "0"},
		})
		if err != nil {
			return err
		}
		reconciler := &summary.Reconciler{Client: manager.GetClient()}
		if err := reconciler.SetupWithManager(manager); err != nil {
			return err
		}
		return manager.Start(ctx)
	})
}
