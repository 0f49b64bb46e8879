package run

import (
	"cmp"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/support/probes"
	"github.com/gocampus/hark/observe/metrics"
)

// health holds the state that "hark run --health" serves to the kubelet's
// probes and to Prometheus. Without that flag there is no health, so setEngine
// and recordConnectionNotice may be called on a nil pointer, and then do
// nothing.
type health struct {
	initialReason string // why hark is not ready, while recentLines is empty
	collector     *metrics.Collector

	mu          sync.Mutex     // guards what follows
	engine      *engine.Engine // runs the program; nil until setEngine is called
	recentLines []string       // the last two lines of recordConnectionNotice
}

// serveHealth sets c.health, and serves /healthz, /readyz and /metrics until
// stop is called. It must be called before the client is created. Without
// --health it does nothing.
func (c *clusterSource) serveHealth() (stop func(), err error) {
	if c.flags.health == "" {
		return func() {}, nil
	}

	// These are the collectors that controller-runtime registers too.
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(collectors.MetricsAll)),
	)
	collector, err := metrics.New(registry, metrics.Options{})
	if err != nil {
		return nil, err
	}

	listener, err := net.Listen("tcp", c.flags.health)
	if err != nil {
		message := c.env.Say(text.HealthListenFailed, "reason", err.Error())
		return nil, cmdutil.UsageError(message, c.env.Say(text.TryHealthPort))
	}
	c.health = &health{initialReason: c.env.Say(text.NoAnswerYet), collector: collector}

	// The client will count its requests in the same registry.
	c.flags.Selection.Connection.Metrics = registry

	mux := http.NewServeMux()
	mux.Handle("/", probes.Handler(c.health.unreadyReason))
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return c.env.Serve(listener, mux), nil
}

// unreadyReason returns why /readyz fails, or "" if hark is ready.
//
// Until the first lists have arrived, the reason is the latest news about the
// connection. After that the engine decides, and reports for example a cache
// whose watch keeps failing.
func (h *health) unreadyReason() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.engine != nil && h.engine.Synced() {
		return h.engine.Status().Waiting
	}
	return cmp.Or(strings.Join(h.recentLines, "\n"), h.initialReason)
}

// setEngine makes the metrics and the readiness probe report on e.
func (h *health) setEngine(e *engine.Engine) {
	if h == nil {
		return
	}

	const allResources = ""
	e.Attach(opaque.Unwrap(h.collector), allResources)

	h.mu.Lock()
	defer h.mu.Unlock()
	h.engine = e
}

// recordConnectionNotice remembers a line that says what hark is waiting for,
// so that unreadyReason can report it. The previous line is kept too, because a
// failure comes as two lines: the notice, and then the advice.
func (h *health) recordConnectionNotice(line string) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recentLines = append(h.recentLines[max(0, len(h.recentLines)-1):], line)
}
