package cli

import (
	"cmp"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/probes"
	"github.com/gocampus/hark/telemetry/metrics"
)

// health has the state of the process for probes and Prometheus. Its methods do nothing
// on a nil pointer.
type health struct {
	silent  string // the reason before the first line
	metrics *prometheus.Registry
	ready   chan struct{} // closed when all objects are known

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
	p.health = &health{silent: p.session.say(text.NoAnswerYet), metrics: prometheus.NewRegistry(), ready: make(chan struct{})}
	p.flags.connection.metrics = p.health.metrics
	program := strings.ToValidUTF8(filepath.Base(p.command.Path), "\uFFFD") // Prometheus refuses others
	p.health.export(metrics.NewFunc(program, p.health.ready, p.health.status))
	mux := http.NewServeMux()
	mux.Handle("/", probes.Handler(p.health.unready))
	mux.HandleFunc("GET /metrics", p.health.serveMetrics)
	server := &http.Server{Handler: mux, ReadTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // ends with Close
	return func() {
		_ = server.Close()
		serving.Wait()
	}, nil
}

// serveMetrics answers in the text format of Prometheus. Package promhttp would also know
// other formats, and make the program larger.
func (h *health) serveMetrics(w http.ResponseWriter, _ *http.Request) {
	families, err := h.metrics.Gather()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain)))
	for _, family := range families {
		if _, err := expfmt.MetricFamilyToText(w, family); err != nil {
			return // the client has gone
		}
	}
}

// unready returns "" if all objects are known, and otherwise the reason.
func (h *health) unready() string {
	select {
	case <-h.ready:
		return ""
	default:
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(strings.Join(h.said, "\n"), h.silent)
}

// synced marks all objects as known. A connection that is lost later does not
// change that, because another pod would lose it too.
func (h *health) synced() {
	if h != nil {
		close(h.ready)
	}
}

// export adds metrics.
func (h *health) export(c prometheus.Collector) {
	if h != nil {
		h.metrics.MustRegister(c)
	}
}

// runs sets the engine that status describes.
func (h *health) runs(e *engine.Engine) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.engine = e
}

// status returns the state of the engine for metrics.
func (h *health) status() hark.Status {
	h.mu.Lock()
	e := h.engine
	h.mu.Unlock()
	if e == nil {
		return hark.Status{}
	}
	return e.Status()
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
