package metrics_test

import (
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
)

// newRegistryOfAManager returns a registry with some metrics of controller-runtime, and a
// controller of that library.
func newRegistryOfAManager(controller string) *prometheus.Registry {
	registry := prometheus.NewPedanticRegistry()
	depth := prometheus.NewGaugeVec(
		prometheus.GaugeOpts{Name: "workqueue_depth", Help: "Current depth of workqueue by workqueue and priority"},
		[]string{"name", "controller", "priority"},
	)
	depth.WithLabelValues(controller, controller, "0").Set(7)
	requests := prometheus.NewCounterVec(
		prometheus.CounterOpts{Name: "rest_client_requests_total", Help: "Requests"},
		[]string{"code", "method", "host"},
	)
	registry.MustRegister(depth, requests)
	return registry
}

// observeController registers a collector, which observes a controller that does not run.
func observeController(t *testing.T, registry *prometheus.Registry, o metrics.Options) {
	t.Helper()
	collector, err := metrics.New(registry, o)
	rig.Must(t, err)
	client := rig.Connect(t, &rest.Config{})
	newController(hark.NewManager(client, hark.ManagerOptions{Observers: []observe.Observer{collector}}), "x")
}

// captureLog collects what slog's default logger gets until the test ends.
func captureLog(t *testing.T) *logtest.Buffer {
	logged, usual := &logtest.Buffer{}, log.Writer()
	log.SetOutput(logged)
	t.Cleanup(func() { log.SetOutput(usual) })
	return logged
}

func TestNew_addsItsSeriesToTheMetricsOfControllerRuntime(t *testing.T) {
	logged := captureLog(t)
	registry := newRegistryOfAManager("stock")
	observeController(t, registry, metrics.Options{})

	expect(t, registry, "workqueue_depth",
		`workqueue_depth{controller="stock",name="stock",priority="0"} 7`,
		`workqueue_depth{controller="x",name="x",priority="-100"} 0`,
		`workqueue_depth{controller="x",name="x",priority="0"} 0`)
	expect(t, registry, "controller_runtime_active_workers", `controller_runtime_active_workers{controller="x"} 0`)
	expect(t, registry, "hark_workqueue_depth")
	rig.WantEqual(t, logged.String(), "")
}

func TestNew_prefixesOnlyAControllerWhoseNameIsTaken(t *testing.T) {
	logged := captureLog(t)
	registry := newRegistryOfAManager("x")
	observeController(t, registry, metrics.Options{})
	observeController(t, registry, metrics.Options{})

	expect(t, registry, "hark_workqueue_depth",
		`hark_workqueue_depth{controller="x",name="x",priority="-100"} 0`,
		`hark_workqueue_depth{controller="x",name="x",priority="0"} 0`)
	expect(t, registry, "hark_controller_runtime_active_workers",
		`hark_controller_runtime_active_workers{controller="x"} 0`)
	expect(t, registry, "controller_runtime_active_workers", `controller_runtime_active_workers{controller="x-2"} 0`)
	if text := logged.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "name=x ") {
		t.Errorf("want one warning about x:\n%s", text)
	}
}

func TestNew_prefixesOnlyAMetricThatHasOtherLabelsInTheRegistry(t *testing.T) {
	logged := captureLog(t)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "workqueue_adds_total", Help: "Adds"}))
	observeController(t, registry, metrics.Options{})

	expect(t, registry, "hark_workqueue_adds_total", `hark_workqueue_adds_total{controller="x",name="x"} 0`)
	expect(t, registry, "workqueue_retries_total", `workqueue_retries_total{controller="x",name="x"} 0`)
	if text := logged.String(); !strings.Contains(text, "metric=workqueue_adds_total") {
		t.Errorf("want a warning about the metric:\n%s", text)
	}
}

func TestNew_returnsTheCollectorThatTheRegistryHas(t *testing.T) {
	for _, registry := range []*prometheus.Registry{prometheus.NewPedanticRegistry(), newRegistryOfAManager("stock")} {
		observeController(t, registry, metrics.Options{})
		observeController(t, registry, metrics.Options{})
		expect(t, registry, "hark_parked_keys",
			`hark_parked_keys{controller="x"} 0`, `hark_parked_keys{controller="x-2"} 0`)
		expect(t, registry, "hark_controller_runtime_active_workers")
	}
}

func TestOmitStandard_exportsOnlyTheOwnMetrics(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	observeController(t, registry, metrics.Options{OmitStandard: true})
	expect(t, registry, "hark_parked_keys", `hark_parked_keys{controller="x"} 0`)
	if text := gathered(t, registry); strings.Contains(text, "workqueue_") ||
		strings.Contains(text, "controller_runtime_") {
		t.Errorf("there are standard metrics in\n%s", text)
	}
}

func TestCountRequests_prefixesItsNameIfItIsTaken(t *testing.T) {
	logged := captureLog(t)
	registry := newRegistryOfAManager("stock")
	config, err := metrics.CountRequests(&rest.Config{}, registry)
	rig.Must(t, err)

	transport := config.WrapTransport(http.NewFileTransport(http.Dir(t.TempDir())))
	response, err := transport.RoundTrip(httptest.NewRequest(http.MethodGet, "http://server/missing", nil))
	rig.Must(t, err)
	defer response.Body.Close()
	expect(t, registry, "hark_rest_client_requests_total",
		`hark_rest_client_requests_total{code="404",host="server",method="GET"} 1`)
	if text := logged.String(); !strings.Contains(text, "rest_client_requests_total") {
		t.Errorf("want a warning about the metric:\n%s", text)
	}

	if _, err := metrics.CountRequests(&rest.Config{}, registry); err == nil {
		t.Error("CountRequests returns no error though both names are taken")
	}
}
