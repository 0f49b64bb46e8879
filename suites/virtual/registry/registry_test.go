// Package registry_test tests a hark.Manager whose metrics are in controller-runtime's
// registry. That registry is global, so these tests have a process of their own.
package registry_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/config"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
)

func TestMetrics_keepTheirNamesBesideThoseOfControllerRuntime(t *testing.T) {
	ctrl.SetLogger(logr.Discard())
	synctest.Test(t, func(t *testing.T) {
		s := harktest.StartWith(t, harktest.Options{InMemory: true})
		rig.Must(t, s.Create(t.Context(), &corev1.ConfigMap{Namespace: "default", Name: "a"}))
		rig.Must(t, s.Create(t.Context(), &corev1.Secret{Namespace: "default", Name: "a"}))

		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		onHark, wrapped := newHarkManager(s), newWrappedManager(t, s)
		running.Go(func() { _ = onHark.Run(t.Context()) })
		running.Go(func() { _ = wrapped.Start(t.Context()) })
		time.Sleep(time.Minute)

		labels := map[string][]string{} // the values, by the name of the metric
		for _, family := range must.Get(ctrlmetrics.Registry.Gather()) {
			name := family.GetName()
			for _, series := range family.GetMetric() {
				for _, label := range series.GetLabel() {
					labels[name] = append(labels[name], label.GetValue())
				}
			}
			for _, standard := range []string{"controller_runtime_", "workqueue_", "leader_election_"} {
				if strings.HasPrefix(name, "hark_"+standard) {
					t.Errorf("%s has the prefix", name)
				}
			}
		}

		for name, want := range map[string][]string{
			"controller_runtime_reconcile_total": {"configmap", "secret"},
			"workqueue_work_duration_seconds":    {"configmap", "secret"},
			"hark_failing_keys":                  {"configmap", "secret"},
			"leader_election_master_status":      {"operator"},
			"rest_client_requests_total":         {"PUT"}, // only Hark renews a Lease
		} {
			for _, value := range want {
				if !slices.Contains(labels[name], value) {
					t.Errorf("%s has no series for %s", name, value)
				}
			}
		}
	})
}

// newHarkManager returns a manager with leader election and a controller of ConfigMaps.
func newHarkManager(s *harktest.Server) *hark.Manager {
	client := must.Get(kube.New(s.Config(), kube.Options{}))
	manager := hark.NewManager(client, hark.ManagerOptions{
		Replicas:  must.Get(replicas.New(client, replicas.Options{Namespace: "default", Name: "operator"})),
		Observers: []observe.Observer{must.Get(metrics.New(ctrlmetrics.Registry, metrics.Options{}))},
		Logger:    slog.New(slog.DiscardHandler),
	})
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})
	return manager
}

// newWrappedManager returns a manager with a controller of Secrets, which both
// controller-runtime and Hark observe.
func newWrappedManager(t *testing.T, s *harktest.Server) ctrl.Manager {
	manager := must.Get(harkctrl.NewManager(s.Config(), ctrl.Options{
		Metrics:    server.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	}))
	nothing := reconcile.Func(func(context.Context, ctrl.Request) (ctrl.Result, error) { return ctrl.Result{}, nil })
	wrapper := must.Get(harkctrl.Wrap(manager, nothing, harkctrl.WrapOptions{For: &corev1.Secret{}}))
	rig.Must(t, ctrl.NewControllerManagedBy(manager).For(&corev1.Secret{}).
		WatchesRawSource(wrapper.Source()).Complete(wrapper.Reconciler()))
	return manager
}
