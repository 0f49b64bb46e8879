package standalone_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/observe/standalone"
	"github.com/gocampus/hark/observe/tracing"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// world has a server, an informer of a type, and all observers.
type world[T any] struct {
	*testing.T
	server   rig.Rig
	factory  *informer.Factory
	informer *informer.Informer[T]
	board    *dash.Dashboard
	registry *prometheus.Registry
	spans    *tracetest.SpanRecorder
	options  standalone.Options
}

func newWorld[T any](t *testing.T, objects ...harktest.Object) *world[T] {
	w := &world[T]{T: t, board: dash.New(dash.Options{Actions: true}), registry: prometheus.NewPedanticRegistry(), spans: tracetest.NewSpanRecorder()}
	w.server = rig.NewWith(t, harktest.Options{InMemory: true, TrackManagedFields: true})
	for _, o := range objects {
		rig.Must(w.T, w.server.Create(t.Context(), o))
	}
	w.factory = informer.NewFactory(w.server.Client, informer.Options{Logger: rig.Quiet})
	var err error
	w.informer, err = informer.For[T](t.Context(), w.factory)
	rig.Must(w.T, err)
	collector, err := metrics.New(w.registry, metrics.Options{})
	rig.Must(w.T, err)
	traces := tracing.New(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(w.spans)))
	w.options = standalone.Options{Name: "mine", Informers: []standalone.Informer{w.informer}, Observers: []observe.Observer{w.board, collector, traces}}
	return w
}

func (w *world[T]) countSeries(metric string) int {
	n, err := testutil.GatherAndCount(w.registry, metric)
	rig.Must(w.T, err)
	return n
}

// start runs functions until the test ends, and gives them a second.
func (w *world[T]) start(functions ...func(context.Context) error) {
	for _, run := range functions {
		done := make(chan error)
		go func() { done <- run(w.Context()) }()
		w.Cleanup(func() { rig.Must(w.T, <-done) })
	}
	time.Sleep(time.Second)
}

// newPool returns a pool for the keys of the informer.
func (w *world[T]) newPool(work func(context.Context, watch.Key) (workqueue.Result, error)) *standalone.Pool[watch.Key] {
	queue := workqueue.New(workqueue.Options[watch.Key]{Backoff: workqueue.Backoff{Base: time.Minute, Max: time.Minute}})
	_, err := w.informer.AddHandler(informer.Handler[T]{OnKey: queue.Add})
	rig.Must(w.T, err)
	return standalone.NewPool(queue, work, workqueue.PoolOptions[watch.Key]{Logger: rig.Quiet}, w.options)
}

func (w *world[T]) request(method, path, body string) string {
	w.Helper()
	r := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+w.board.Token())
	r.Header.Set("Content-Type", "application/json")
	answer := httptest.NewRecorder()
	w.board.ServeHTTP(answer, r)
	if answer.Code != http.StatusOK {
		w.Fatalf("%s: %d %s", path, answer.Code, answer.Body)
	}
	return answer.Body.String()
}

func get[D, T any](w *world[T], path string) (document D) {
	w.Helper()
	rig.Must(w.T, json.Unmarshal([]byte(w.request(http.MethodGet, path, "")), &document))
	return document
}

func configMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}, Data: map[string]string{"mode": "good"}}
}

func TestPool_showsRunsWithTheirChangesToAllObservers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a")
		w := newWorld[corev1.ConfigMap](t, m)
		pool := w.newPool(func(ctx context.Context, k watch.Key) (workqueue.Result, error) {
			if !trace.SpanFromContext(ctx).IsRecording() {
				t.Error("the context has no span")
			}
			if m, err := w.informer.Get(ctx, k); err == nil && m.Data["mode"] == "bad" {
				return workqueue.Result{}, errors.New("refused")
			}
			return workqueue.Result{}, nil
		})
		w.start(w.factory.Run, pool.Run)
		rig.Must(w.T, w.server.Change(t.Context(), m, func() { m.Data["mode"] = "bad" }))
		time.Sleep(90 * time.Second)

		k := get[dashapi.KeyDetails](w, "/api/keys/mine/default/a")
		if k.State != "retrying" || k.Error != "refused" || len(k.Runs) != 3 || !strings.Contains(k.Object.YAML, "mode: bad") {
			t.Fatalf("key %+v; want it retrying after three runs", k)
		}
		retry, change, first := k.Runs[0].Causes[0], k.Runs[1].Causes[0], k.Runs[2].Causes[0]
		if retry.Type != "retry" || first.Type != "initial" || len(change.Diff) != 1 || change.Diff[0].Path != "data.mode" {
			t.Errorf("causes %+v, %+v, %+v; want the first list, a change of data.mode, and a retry", first, change, retry)
		}
		if state := get[dashapi.Status](w, "/api/state"); len(state.Attention) != 1 || len(state.Informers) != 1 || state.Server == "" {
			t.Errorf("state %+v; want a problem, an informer, and the server's version", state)
		}
		rig.Must(w.T, testutil.GatherAndCompare(w.registry, strings.NewReader(`# HELP hark_failing_keys Keys that have failed since their last success, and are not parked
# TYPE hark_failing_keys gauge
hark_failing_keys{controller="mine"} 1
`), "hark_failing_keys"))
		if spans := w.spans.Ended(); len(spans) != 3 || spans[2].Status().Description != "refused" {
			t.Errorf("spans %+v; want three, the last with the error", spans)
		}

		rig.Must(w.T, w.server.Delete(t.Context(), m))
		time.Sleep(time.Second)
		rig.Must(w.T, w.server.Create(t.Context(), configMap("a")))
		time.Sleep(time.Second)
		if runs := get[dashapi.KeyDetails](w, "/api/keys/mine/default/a").Runs; runs[0].Causes[0].Event != "added" || runs[1].Absence != "not found" {
			t.Errorf("runs %+v; want one without an object, and one for a new object", runs)
		}
	})
}

func TestPool_worksWithoutAnInformer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld[corev1.ConfigMap](t)
		w.options.Informers = nil
		queue := workqueue.New(workqueue.Options[string]{})
		ended := make(chan string, 10)
		w.start(standalone.NewPool(queue, func(_ context.Context, item string) (workqueue.Result, error) {
			if item == "shop/a" {
				panic("no")
			}
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{Logger: rig.Quiet, MaxTries: 1, OnEnd: func(a workqueue.Attempt[string]) { ended <- a.Item }}, w.options).Run)
		for _, item := range []string{"shop/a", "/tmp/100%"} {
			queue.Add(item)
			<-ended
		}
		time.Sleep(time.Second)

		keys := get[dashapi.KeyList](w, "/api/keys").Keys
		if len(keys) != 2 || keys[0].ID != "mine/shop/a" || !strings.Contains(keys[0].Error, "panicked") || keys[1].State != "done" {
			t.Fatalf("keys %+v; want one that has panicked, and one that is done", keys)
		}
		if k := get[dashapi.KeyDetails](w, "/api/keys/mine/shop/a"); k.Steps != nil || len(k.Runs) != 1 {
			t.Errorf("key %+v; want a run, and no steps of an informer", k)
		}
		for i, want := range []string{"shop/a", "/tmp/100%"} {
			w.request(http.MethodPost, "/api/requeue", `{"keys":["`+keys[i].ID+`"]}`)
			if item := <-ended; item != want {
				t.Errorf("%s has run; want %s", item, want)
			}
		}
		if n := len(w.spans.Ended()); n != 4 {
			t.Errorf("%d spans; want 4", n)
		}
	})
}

func TestPool_saysWhichInformerItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld[corev1.ConfigMap](t) // its factory does not run
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		done := make(chan error)
		go func() { done <- w.newPool(nil).Run(ctx) }()
		time.Sleep(time.Second)
		if c := get[dashapi.Status](w, "/api/state").Controllers[0]; c.State != "not-started" || len(c.WaitsFor) != 1 {
			t.Errorf("controller %+v; want it to wait for its informer", c)
		}
		if err := <-done; err == nil || !strings.Contains(err.Error(), "configmaps") {
			t.Errorf("error %v; want one that names the informer", err)
		}
	})
}

func TestPool_hidesTheValuesOfASecretInErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "a"}, Data: map[string][]byte{"password": []byte("open-sesame")}}
		w := newWorld[corev1.Secret](t, secret)
		w.start(w.factory.Run, w.newPool(func(context.Context, watch.Key) (workqueue.Result, error) {
			return workqueue.Result{}, errors.New("login with open-sesame failed")
		}).Run)
		for _, shown := range []string{w.request(http.MethodGet, "/api/keys/mine/default/a", ""), w.spans.Ended()[0].Status().Description} {
			if strings.Contains(shown, "open-sesame") || !strings.Contains(shown, "login with") {
				t.Errorf("%s; want the error without the password", shown)
			}
		}
	})
}

func TestRunInformers_showsNoQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld[corev1.ConfigMap](t, configMap("a"))
		w.start(w.factory.Run, func(ctx context.Context) error { return standalone.RunInformers(ctx, w.options) })
		rig.Must(w.T, w.server.Create(t.Context(), configMap("b")))
		time.Sleep(time.Second)

		state := get[dashapi.Status](w, "/api/state")
		if len(state.Controllers) != 0 || len(state.Informers) != 1 || state.Informers[0].Objects != 2 {
			t.Errorf("state %+v; want only an informer with two objects", state)
		}
		if load := state.Load; len(load.Namespaces) != 1 || len(load.Writers) != 1 || load.Writers[0].Changes != 1 {
			t.Errorf("load %+v; want one namespace and one change", load)
		}
		if w.countSeries("hark_informer_objects") != 1 || w.countSeries("workqueue_depth") != 0 {
			t.Error("want the metrics of an informer, and none of a queue")
		}
	})
}
