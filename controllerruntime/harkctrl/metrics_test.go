package harkctrl_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
)

// difference is a known difference from controller-runtime's metrics.
// observe/metrics/doc.go must have it too.
type difference struct {
	sides  string // a regular expression for the names of programs
	series string // a regular expression for the start of the keys of a scrape
	// how is "missing", "extra", or "value" for a series that both have.
	how    string
	reason string
}

var differences = []difference{
	{"harkctrl|controller", `\w+ hark_`, "extra", "these are Hark's own metrics"},
	{
		"controller", `\w+ (certwatcher_|controller_runtime_(conversion_)?webhook_)`, "missing",
		"Hark serves no webhooks",
	},
	{
		"controller", `\w+ (go|process)_`, "missing",
		"the registry is the program's, which adds these collectors",
	},
	{
		"controller", `standby (controller_runtime|workqueue)_`, "extra",
		"a standby has these series at 0; controller-runtime has none",
	},
	{
		"controller", `busy controller_runtime_reconcile_time_seconds`, "extra",
		"Hark has it at 0 before the first reconcile has ended",
	},
	{
		"harkctrl|controller", `\w+ rest_client_requests_total\{`, "value",
		"Hark sends other requests, and counts all of them",
	},
	{
		"controller", `\w+ rest_client_requests_total\{.*"POST"`, "missing",
		"Hark writes no Event when it becomes the leader",
	},
}

// The test runs itself once for each program, because controller-runtime's registry is global.
const (
	programVariable = "HARK_TEST_METRICS_PROGRAM"
	outputVariable  = "HARK_TEST_METRICS_OUTPUT"
)

func TestMetrics_equalThoseOfControllerRuntime(t *testing.T) {
	if program := os.Getenv(programVariable); program != "" {
		inWorld(t, func(w *world) {
			w.check(os.WriteFile(os.Getenv(outputVariable),
				must.Get(json.Marshal(scrapeWorkload(w, program))), 0o600))
		})
		return
	}

	// Check first that the workload has moved the metrics. Otherwise the
	// comparison might be one of zeros.
	stock := scrapeInChild(t, "stock")
	const labels = `{controller="configmap"`
	for key, want := range map[string]string{
		`standby leader_election_master_status{name="operator"}`:                                 "0",
		`busy leader_election_master_status{name="operator"}`:                                    "1",
		`busy workqueue_depth` + labels + `,name="configmap",priority="-100"}`:                   "1",
		`busy workqueue_depth` + labels + `,name="configmap",priority="0"}`:                      "1",
		`done controller_runtime_reconcile_total` + labels + `,result="success"}`:                "7",
		`done controller_runtime_reconcile_total` + labels + `,result="error"}`:                  "4",
		`done controller_runtime_reconcile_total` + labels + `,result="requeue_after"}`:          "1",
		`done controller_runtime_reconcile_total` + labels + `,result="requeue"}`:                "0",
		`done controller_runtime_terminal_reconcile_errors_total` + labels + `}`:                 "1",
		`done controller_runtime_reconcile_panics_total` + labels + `}`:                          "1",
		`done controller_runtime_reconcile_timeouts_total` + labels + `}`:                        "1",
		`done workqueue_queue_duration_seconds_bucket` + labels + `,name="configmap",le="100"}`:  "10",
		`done workqueue_queue_duration_seconds_bucket` + labels + `,name="configmap",le="1000"}`: "12",
	} {
		if stock[key] != want {
			t.Errorf("controller-runtime has %s %q; want %s", key, stock[key], want)
		}
	}

	for _, program := range []string{"harkctrl", "controller"} {
		t.Run(program, func(t *testing.T) { compareScrapes(t, program, stock, scrapeInChild(t, program)) })
	}
}

func scrapeInChild(t *testing.T, program string) (s scrapes) {
	output := filepath.Join(t.TempDir(), "scrapes.json")
	child := exec.CommandContext(t.Context(), os.Args[0],
		"-test.run=^TestMetrics_equalThoseOfControllerRuntime$")
	child.Env = append(os.Environ(), programVariable+"="+program, outputVariable+"="+output)
	if log, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, log)
	}

	if err := json.Unmarshal(must.Get(os.ReadFile(output)), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// compareScrapes fails for each difference that is not listed, and for each
// listed series that is no longer missing or extra. A listed difference of
// values need not occur, because two counts can be equal by chance.
func compareScrapes(t *testing.T, program string, stock, ours scrapes) {
	occurs := map[difference]bool{}
	for _, d := range differences {
		if regexp.MustCompile("^(" + d.sides + ")$").MatchString(program) {
			occurs[d] = false
		}
	}

	both := maps.Clone(stock)
	maps.Copy(both, ours)
	for _, key := range slices.Sorted(maps.Keys(both)) {
		var how string
		switch {
		case ours[key] == "":
			how = "missing"
		case stock[key] == "":
			how = "extra"
		case !areEqual(key, stock[key], ours[key]):
			how = "value"
		default:
			continue
		}

		isListed := false
		for d := range occurs {
			if d.how == how && regexp.MustCompile("^"+d.series).MatchString(key) {
				isListed = true
				occurs[d] = true
			}
		}
		if !isListed {
			t.Errorf("%s: %q; controller-runtime has %q", key, ours[key], stock[key])
		}
	}

	for d, isFound := range occurs {
		if !isFound && d.how != "value" {
			t.Errorf("this difference is gone, so remove it here and in the docs: %v", d)
		}
	}
}

var shortWait = regexp.MustCompile(`workqueue_queue_duration_seconds_bucket.*le="(0\.|.*e-)`)

// areEqual lets times differ by a second, because controller-runtime polls: for
// its gauges, and before its workers start.
func areEqual(key, a, b string) bool {
	if shortWait.MatchString(key) {
		return true
	}
	if !strings.Contains(key, "_seconds{") && !strings.Contains(key, "_seconds_sum{") {
		return a == b
	}
	return math.Abs(must.Get(strconv.ParseFloat(a, 64))-must.Get(strconv.ParseFloat(b, 64))) <= 1
}

// scrapes has the type of each family under "MOMENT NAME", and the value of
// each series under "MOMENT NAME{LABELS}". Of the runtime's families it has
// only the types.
type scrapes map[string]string

var hostLabel = regexp.MustCompile(`host="[^"]+"`)

func (s scrapes) add(moment string, registry prometheus.Gatherer) {
	for _, family := range must.Get(registry.Gather()) {
		name := family.GetName()
		s[moment+" "+name] = family.GetType().String()
		if strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_") {
			continue
		}
		if h := family.GetMetric()[0].GetHistogram(); h != nil && h.Schema != nil {
			s[moment+" "+name] += fmt.Sprint(", native with the schema ", h.GetSchema())
		}

		var text strings.Builder
		must.Get(expfmt.MetricFamilyToText(&text, family))
		for line := range strings.Lines(hostLabel.ReplaceAllString(text.String(), `host="server"`)) {
			if end := strings.LastIndex(line, " "); line[0] != '#' {
				s[moment+" "+line[:end]] += strings.TrimSpace(line[end:])
			}
		}
	}
}

// workload is the work that all programs do. The name of an object says what
// its first reconcile does. Further ones succeed.
type workload struct {
	began    chan time.Time // gets the start of the first reconcile
	begin    func()
	isTried  sync.Map // by name
	requests atomic.Int64
}

const workloadTimeout = 10 * time.Minute

func (l *workload) reconcile(
	ctx context.Context, name string, terminal func(error) error,
) (requeueAfter time.Duration, err error) {
	l.begin()
	time.Sleep(30 * time.Millisecond)
	if _, isTried := l.isTried.LoadOrStore(name, true); isTried {
		return 0, nil
	}

	switch name {
	case "slow-1", "slow-2":
		time.Sleep(6 * time.Minute)
	case "fails":
		return 0, errors.New("refused")
	case "terminal":
		return 0, terminal(errors.New("invalid"))
	case "requeues":
		return time.Minute, nil
	case "panics":
		panic("a bug")
	case "hangs":
		<-ctx.Done()
		return 0, ctx.Err()
	}
	return 0, nil
}

type countingTransport struct {
	http.RoundTripper
	count *atomic.Int64
}

func (t countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	defer t.count.Add(1)
	return t.RoundTripper.RoundTrip(r)
}

// scrapeWorkload scrapes a program while it stands by, while keys wait behind a
// slow one, and when all work is done.
func scrapeWorkload(w *world, program string) scrapes {
	l := &workload{began: make(chan time.Time, 1)}
	l.begin = sync.OnceFunc(func() { l.began <- time.Now() })
	w.createConfigMap("slow-1")
	w.createConfigMap("slow-2")

	// Another process holds the Lease, so the program stands by until it expires.
	now := metav1.NowMicro()
	w.check(w.server.Create(w.Context(), &coordinationv1.Lease{
		ObjectMeta: named("operator"),
		Spec: coordinationv1.LeaseSpec{
			HolderIdentity:       new("other"),
			LeaseDurationSeconds: new(int32(15)),
			AcquireTime:          &now,
			RenewTime:            &now,
		},
	}))

	config := w.server.Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return countingTransport{next, &l.requests} })
	var registry prometheus.Gatherer
	switch program {
	case "stock", "harkctrl":
		registry = l.startManager(w, config, program == "stock")
	default:
		registry = l.startHark(w, config)
	}

	s := scrapes{}
	w.pass(5 * time.Second)
	s.add("standby", registry)

	began := <-l.began
	w.server.Inject(harktest.Fault{Verb: "update", Resource: "leases", Code: http.StatusConflict, Times: 1})
	w.pass(time.Until(began.Add(time.Minute)))
	w.createConfigMap("waits")
	w.pass(2 * time.Minute)
	s.add("busy", registry)

	w.pass(10 * time.Minute)
	for _, name := range []string{"fails", "terminal", "requeues", "panics", "hangs"} {
		w.createConfigMap(name)
		w.pass(2 * time.Minute)
	}
	w.pass(workloadTimeout)
	s.add("done", registry)

	// The programs send different requests, so this metric is compared with the
	// transport's own count.
	var counted int64
	for key, value := range s {
		if strings.HasPrefix(key, "done rest_client_requests_total{") {
			counted += must.Get(strconv.ParseInt(value, 10, 64))
		}
	}
	if sent := l.requests.Load(); counted != sent {
		w.Errorf("rest_client_requests_total has %d of %d requests", counted, sent)
	}
	return s
}

func (l *workload) startManager(w *world, config *rest.Config, isStock bool) prometheus.Gatherer {
	o := ctrl.Options{LeaderElection: true, LeaderElectionNamespace: "default", LeaderElectionID: "operator"}
	o.Metrics.BindAddress = "0"
	var mgr ctrl.Manager
	if isStock {
		mgr = must.Get(ctrl.NewManager(config, o))
	} else {
		mgr = must.Get(harkctrl.NewManager(config, o))
	}

	w.isStock = isStock
	s := setup{options: controller.Options{MaxConcurrentReconciles: 1, ReconciliationTimeout: workloadTimeout}}
	w.build(mgr, s, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		after, err := l.reconcile(ctx, r.Name, reconcile.TerminalError)
		return ctrl.Result{RequeueAfter: after}, err
	})

	w.start(mgr)
	return ctrlmetrics.Registry
}

func (l *workload) startHark(w *world, config *rest.Config) prometheus.Gatherer {
	registry := prometheus.NewPedanticRegistry()
	observers := []observe.Observer{must.Get(metrics.New(registry, metrics.Options{}))}
	client := must.Get(kube.New(must.Get(metrics.CountRequests(config, registry)), kube.Options{}))
	logger := slog.New(slog.DiscardHandler)

	work := func(ctx context.Context, k hark.Key) (hark.Result, error) {
		after, err := l.reconcile(ctx, k.Name, hark.Permanent)
		return hark.Result{RequeueAfter: after}, err
	}

	var running sync.WaitGroup
	w.Cleanup(running.Wait)
	elector := must.Get(replicas.New(client, replicas.Options{Namespace: "default", Name: "operator"}))
	manager := hark.NewManager(client,
		hark.ManagerOptions{Replicas: elector, Observers: observers, Logger: logger})
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		Workers: 1,
		Timeout: workloadTimeout,
		Reconcile: func(
			ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			return work(ctx, k)
		},
	})

	running.Go(func() { _ = manager.Run(w.Context()) })
	return registry
}
