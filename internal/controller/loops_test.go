package controller_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
)

// An alert fires if hark_looping_keys stays above zero, so a key must not count
// merely because it was reconciled.
func TestHotLoop_countsOnlyLoopingKeysInItsMetric(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "healthy")
		registry := prometheus.NewRegistry()
		collector, err := metrics.New(registry, metrics.Options{})
		rig.Must(t, err)

		api := w.Clientset().CoreV1()
		manager := w.ManagerWith(hark.ManagerOptions{Observers: []observe.Observer{collector}})
		rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
			Queue: hark.QueueOptions{Pace: &hark.Pace{Burst: 10, Rest: time.Second}},
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				if k != rig.KeyA {
					return hark.Result{}, nil
				}

				// Each reconcile writes a later time, and so triggers the next one.
				time.Sleep(time.Millisecond)
				return hark.Result{}, rig.SetData(ctx, api, "", "n", time.Now())
			},
		}))
		rig.Settle(time.Second)
		wantGauge(t, registry, "hark_looping_keys", 0)

		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(10 * time.Second)
		wantGauge(t, registry, "hark_looping_keys", 1)
	})
}

// wantGauge checks the value of a gauge that has one series.
func wantGauge(t *testing.T, registry *prometheus.Registry, name string, want float64) {
	t.Helper()
	families, err := registry.Gather()
	rig.Must(t, err)

	for _, family := range families {
		if family.GetName() != name {
			continue
		}
		if got := family.GetMetric()[0].GetGauge().GetValue(); got != want {
			t.Errorf("%s = %v; want %v", name, got, want)
		}
		return
	}
	t.Errorf("there is no metric %s", name)
}
