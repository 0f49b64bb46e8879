package metrics_test

import (
	"context"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
)

// A Collector exports the metrics of controllers. A real program serves the registry with promhttp.
func Example() {
	server, err := harktest.New(harktest.Options{}) // for a real cluster, see kube.LoadConfig
	if err != nil {
		panic(err)
	}
	defer server.Close()
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	settings := &corev1.ConfigMap{Namespace: "default", Name: "settings"}
	if err := server.Create(ctx, settings); err != nil {
		panic(err)
	}

	registry := prometheus.NewRegistry()
	collector, err := metrics.New(registry, metrics.Options{})
	if err != nil {
		panic(err)
	}
	reconciled := make(chan struct{})
	manager := hark.NewManager(client, hark.ManagerOptions{Observers: []observe.Observer{collector}})
	controller := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name: "example",
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			close(reconciled) // the example has one key
			return hark.Result{}, nil
		},
	})
	go controller.Run(ctx)
	<-reconciled

	families, err := registry.Gather()
	if err != nil {
		panic(err)
	}
	for _, family := range families {
		if family.GetName() == "hark_informer_objects" {
			fmt.Println(family.GetName(), family.GetMetric()[0].GetGauge().GetValue())
		}
	}
	// Output:
	// hark_informer_objects 1
}
