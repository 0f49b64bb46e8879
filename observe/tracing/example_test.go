package tracing_test

import (
	"context"
	"fmt"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/tracing"
)

// Each reconcile is a span. A real program gives the provider an OTLP exporter.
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

	spans := tracetest.NewInMemoryExporter()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSyncer(spans))
	manager := hark.NewManager(client, hark.ManagerOptions{Observers: []observe.Observer{tracing.New(provider)}})
	controller := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name: "example",
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			stop() // one reconcile is enough for the example
			return hark.Result{}, nil
		},
	})
	if err := controller.Run(ctx); err != nil {
		panic(err)
	}
	for _, span := range spans.GetSpans() {
		fmt.Println(span.Name)
	}
	// Output:
	// reconcile example
}
