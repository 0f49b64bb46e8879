// Command production is an operator as in production: two controllers with health checks, metrics
// and a clean stop.
//
//	go run ./examples/production -listen localhost:8080
package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/examples/summary"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/metrics"
)

func main() {
	listen := flag.String("listen", ":8080", "address for /healthz, /readyz and /metrics")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *listen); err != nil {
		slog.Error("operator failed", "error", err)
		os.Exit(1)
	}
}

// run returns after a signal, when the current reconciles have ended.
func run(ctx context.Context, listen string) error {
	cfg, _, err := kube.LoadConfig(kube.ConfigOptions{})
	if err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	controllers, err := newControllers(cfg, registry)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler(registry, controllers), ReadTimeout: 10 * time.Second}
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			slog.Error("health checks and metrics have ended", "error", err)
		}
	}()
	defer server.Close()
	return hark.Run(ctx, controllers...)
}

// handler serves the probes of a Pod and the metrics that the board and the alerts in observe/metrics use.
func handler(registry *prometheus.Registry, controllers []hark.Runnable) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", hark.Probes(controllers...))
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return mux
}

// newControllers returns the controllers. They share a client, and so their
// watches.
func newControllers(cfg *rest.Config, registry *prometheus.Registry) ([]hark.Runnable, error) {
	client, err := kube.New(metrics.CountRequests(cfg, registry), kube.Options{})
	if err != nil {
		return nil, err
	}
	api, err := kubernetes.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return nil, err
	}
	collector := metrics.New()
	registry.MustRegister(collector)
	return []hark.Runnable{summary.New(client, api, collector), newExpiry(client, api, collector)}, nil
}
