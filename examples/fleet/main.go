// Command fleet is a controller as one would write it for client-go: it keeps a number of pods for each Fleet, reacts to
// their nodes, obeys an optional kind, and logs by klog. It needs no expectations.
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
	ctx = klog.NewContext(ctx, klog.Background()) // Hark's own lines go there too
	if err := run(ctx, client, prometheus.DefaultRegisterer); err != nil {
		log.Fatal(err)
	}
}
