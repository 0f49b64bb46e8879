package cli

import (
	"cmp"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/probes"
	"github.com/gocampus/hark/observe/metrics"
)

// health has the state of the process for probes and Prometheus. Its methods do nothing
// on a nil pointer.
type health struct {
	silent  string // the reason before the first line
	metrics *prometheus.Registry

	mu     sync.Mutex     // guards what follows
	engine *engine.Engine // nil before it runs
	said   []string       // the last lines about connections
}

// serveHealth answers at --health until stop is called.
func (p *runPlan) serveHealth() (stop func(), err error) {
	if p.run.health == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", p.run.health)
	if err != nil {
		return nil, usageError(p.session.say(text.BadHealth, "reason", err.Error()), p.session.say(text.TryHealth))
	}
	p.health = &health{silent: p.session.say(text.NoAnswerYet), metrics: prometheus.NewRegistry()}
	p.flags.connection.metrics = p.health.metrics
	mux := http.NewServeMux()
	mux.Handle("/", probes.Handler(p.health.unready))
	mux.Handle("GET /metrics", promhttp.HandlerFor(p.health.metrics, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: mux, ReadTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // ends with Close
	return func() {
		_ = server.Close()
		serving.Wait()
	}, nil
}

// unready returns "" if all objects are known, and otherwise the reason.
func (h *health) unready() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.engine != nil && h.engine.Status().Synced {
		return ""
	}
	return cmp.Or(strings.Join(h.said, "\n"), h.silent)
}

// observe serves the state of an engine from now on.
func (h *health) observe(e *engine.Engine) {
	if h == nil {
		return
	}
	collector := metrics.New()
	e.Attach(collector, "")
	h.metrics.MustRegister(collector)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.engine = e
}

// note keeps the last two lines about a connection, because a reason may have two
// lines.
func (h *health) note(line string) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.said = append(h.said[max(0, len(h.said)-1):], line)
}
