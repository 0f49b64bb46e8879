// Command fleet is a typical client-go controller, rewritten with hark.Manager.
// It keeps a number of pods for each Fleet, which is a custom resource, and logs
// with klog whether their nodes are cordoned. If the CRD Limit is installed, a
// Limit can cap the number of pods.
//
// Hark's cache shows the controller's writes before their watch events arrive.
// So the controller can count its pods without tracking "expectations", as the
// ReplicaSet controller has to.
//
//	kubectl apply -f examples/fleet/crd.yaml
//	go run ./examples/fleet
package main

import (
	"context"
	"log"
	"os/signal"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/kube"
)

func main() {
	client, err := kube.Connect(kube.Options{})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()

	// Hark's own log lines also go to the logger in the context.
	ctx = klog.NewContext(ctx, klog.Background())
	if err := run(ctx, client, prometheus.DefaultRegisterer); err != nil {
		log.Fatal(err)
	}
}
