package dash_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/workqueue"
)

// world has a server and a dashboard. The field data.do of a ConfigMap says
// what its reconciles do: see the method reconcile.
type world struct {
	t          *testing.T
	server     *harktest.Server
	board      *dash.Dashboard
	namespaces informer.Namespaces
	elector    *replicas.Options
	client     *kube.Client  // of the last controller
	let        chan struct{} // closing it ends the runs with data.do=wait
}

func newWorld(t *testing.T, o dash.Options, objects ...harktest.Object) *world {
	t.Helper()
	w := &world{
		t:      t,
		server: harktest.StartWith(t, harktest.Options{InMemory: true, TrackManagedFields: true}),
		board:  dash.New(o),
		let:    make(chan struct{}),
	}
	w.create(shop())
	w.create(objects...)
	return w
}

func shop() *corev1.Namespace { return &corev1.Namespace{Name: "shop"} }

func (w *world) create(objects ...harktest.Object) {
	for _, o := range objects {
		rig.Must(w.t, w.server.Create(w.t.Context(), o))
	}
}

// run runs a controller until the test ends. Its backoff is always a minute,
// plus jitter.
func run[T any](w *world, o hark.Options[T]) (end func() error) {
	w.t.Helper()
	config := w.server.Config()
	config.UserAgent = "tester/1.0"
	client := rig.Connect(w.t, config)
	w.client = client

	o.Queue.Backoff = workqueue.Backoff{Base: time.Minute, Max: time.Minute}
	shared := hark.ManagerOptions{
		Namespaces: w.namespaces,
		Observers:  []observe.Observer{telemetry.Public(w.board)},
		Logger:     rig.Quiet,
	}
	if w.elector != nil {
		w.elector.Logger = shared.Logger
		elector, err := replicas.New(client, *w.elector)
		rig.Must(w.t, err)
		shared.Replicas = elector
	}

	return rig.Start(w.t, hark.New(hark.NewManager(client, shared), o))
}

// settings returns the options of a controller of ConfigMaps.
func (w *world) settings() hark.Options[corev1.ConfigMap] {
	return hark.Options[corev1.ConfigMap]{Name: "settings", Reconcile: w.reconcile}
}

func (w *world) reconcile(
	ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
) (hark.Result, error) {
	if m == nil {
		return hark.Result{}, nil
	}
	switch m.Data["do"] {
	case "fail":
		return hark.Result{}, errors.New("connection refused")
	case "give-up":
		return hark.Result{}, hark.Permanent(errors.New("data.do is wrong"))
	case "again":
		return hark.Result{RequeueAfter: time.Hour}, nil
	case "wait":
		<-w.let
	case "panic":
		panic("no")
	}
	return hark.Result{}, nil
}

func configMap(name, do string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: "shop", Name: name,
		Data: map[string]string{"do": do},
	}
}

// request sends a request to the dashboard, and returns the response. header
// holds pairs of a name and a value, and the last value of a name wins.
func (w *world) request(method, path, body string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Host = "127.0.0.1:8088"
	for i := 0; i+1 < len(header); i += 2 {
		if header[i] == "Host" {
			r.Host = header[i+1]
		}
		r.Header.Set(header[i], header[i+1])
	}

	answer := httptest.NewRecorder()
	w.board.ServeHTTP(answer, r)
	return answer
}

// change sets data.do as the field manager alice.
func (w *world) change(m *corev1.ConfigMap, do string) {
	w.t.Helper()
	w.patch(m, "alice", `{"data":{"do":"`+do+`"}}`)
}

// patchAsController sets data.seen to the time, with the client of the controller.
func (w *world) patchAsController(ctx context.Context, name string) {
	patch := []byte(`{"data":{"seen":"` + time.Now().String() + `"}}`)
	api, err := kubernetes.NewForConfigAndClient(w.client.Config(), w.client.HTTP())
	if err == nil {
		_, err = api.CoreV1().ConfigMaps("shop").Patch(
			ctx, name, types.MergePatchType, patch, metav1.PatchOptions{},
		)
	}
	if err != nil && ctx.Err() == nil {
		w.t.Error(err)
	}
}

func (w *world) patch(m *corev1.ConfigMap, manager, patch string) {
	w.t.Helper()
	config := w.server.Config()
	config.UserAgent = manager + "/1.0"
	api, err := kubernetes.NewForConfig(config)
	rig.Must(w.t, err)

	if _, err := api.CoreV1().ConfigMaps(m.Namespace).Patch(
		w.t.Context(), m.Name, types.MergePatchType, []byte(patch), metav1.PatchOptions{},
	); err != nil {
		w.t.Fatal(err)
	}
}

// get requests and decodes a JSON document.
func get[T any](w *world, path string) T {
	w.t.Helper()
	answer := w.request(http.MethodGet, path, "")
	var document T
	if err := json.Unmarshal(answer.Body.Bytes(), &document); err != nil || answer.Code != http.StatusOK {
		w.t.Fatalf("%s: %d, %v: %s", path, answer.Code, err, answer.Body)
	}
	return document
}

func TestDashboard_showsEachKeyInItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{Program: "shop"},
			configMap("a", ""), configMap("b", "fail"), configMap("c", "give-up"),
			configMap("d", "again"), configMap("e", "wait"))
		defer close(w.let)
		run(w, w.settings())
		rig.Settle(time.Second)

		list := get[dashapi.KeyList](w, "/api/keys")
		var got []string
		for _, k := range list.Keys {
			got = append(got, k.ID+" "+k.State+" "+k.Error)
		}
		want := []string{
			"settings/shop/c parked data.do is wrong", "settings/shop/b retrying connection refused",
			"settings/shop/e running ", "settings/shop/d scheduled ", "settings/shop/a done ",
		}
		slices.Sort(got[3:])
		slices.Sort(want[3:])
		if !slices.Equal(got, want) || list.Total != 5 ||
			list.Counts != (dashapi.KeyCounts{
				Running: 1, Retrying: 1, Parked: 1, Scheduled: 1, Done: 1, Failing: 1,
			}) {
			t.Errorf("%q, total %d, %+v; want %q", got, list.Total, list.Counts, want)
		}

		state := get[dashapi.Status](w, "/api/state")
		if len(state.Controllers) != 1 || len(state.Informers) != 1 || state.Program != "shop" {
			t.Fatalf("state %+v; want a controller and an informer of the program shop", state)
		}
		c, i := state.Controllers[0], state.Informers[0]
		if c.Name != "settings" || c.Kind != "configmaps" || c.Keys.Running != 1 ||
			c.Keys.Parked != 1 || c.Workers != 2 || c.State != "keeping-up" {
			t.Errorf("controller %+v; want settings, with one running and one parked key", c)
		}
		if i.ID != "configmaps" || i.State != "watching" ||
			i.Objects != 5 || i.Handlers[0].Controller != "settings" {
			t.Errorf("informer %+v; want it to watch 5 configmaps", i)
		}
		if state.Server != "v1.37.3" {
			t.Errorf("server %q; want v1.37.3", state.Server)
		}
		if len(state.Attention) != 2 ||
			state.Attention[0].Code != "parked" || state.Attention[1].Code != "retrying" ||
			state.Attention[1].Error != "connection refused" || state.Attention[0].Key != "settings/shop/c" {
			t.Errorf("attention %+v; want a parked and a retrying key", state.Attention)
		}
		if len(state.Runs) != 4 {
			t.Errorf("runs %+v; want 4", state.Runs)
		}
	})
}

func TestDashboard_showsTheCausesOfARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m)
		run(w, w.settings())
		rig.Settle(time.Second)

		w.change(m, "fail")
		rig.Settle(10*time.Minute - time.Second) // nine pauses of 60 to 66 s
		k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a")
		if k.State != "retrying" || k.Tries != 10 || !strings.Contains(k.Object.YAML, "do: fail") {
			t.Errorf("key %+v; want it retrying after 10 tries", k)
		}
		// The newest 7 tries, a gap, and the first try with its cause.
		if len(k.Runs) != 9 || k.Runs[0].Causes[0].Type != "retry" || k.Runs[7].Gap != 2 {
			t.Fatalf("runs %+v; want 7, a gap of 2, and the first", k.Runs)
		}
		if backoff := k.Runs[0].Causes[0].Backoff; backoff < 60 || backoff > 66 {
			t.Errorf("backoff %v; want a minute with its jitter", backoff)
		}

		first := k.Runs[8]
		if first.Try != 1 || first.Outcome != "retried" || len(first.Causes) != 1 {
			t.Fatalf("first run %+v; want a retried one with one cause", first)
		}
		c := first.Causes[0]
		if c.Type != "watch" || c.Event != "modified" || c.Kind != "ConfigMap" ||
			c.Name != "a" || c.By != "alice" || len(c.Diff) != 1 ||
			c.Diff[0].Path != "data.do" || string(c.Diff[0].New) != `"fail"` {
			t.Errorf("cause %+v; want alice's change of data.do", c)
		}
	})
}

// The times in managedFields have whole seconds, so they cannot tell the two
// writers apart. Nor do managedFields say who has deleted an object.
func TestDashboard_namesWhoChangedAField(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m)
		run(w, w.settings())
		rig.Settle(time.Second)

		w.patch(m, "zoe", `{"metadata":{"labels":{"team":"x"}}}`)
		rig.Settle(time.Millisecond)
		w.change(m, "changed")
		rig.Settle(time.Millisecond)
		rig.Must(t, w.server.Delete(t.Context(), m))
		rig.Settle(time.Second)

		var got []string
		for _, r := range get[dashapi.Status](w, "/api/state").Runs {
			for _, c := range r.Causes {
				got = append(got, c.Event+" "+c.By)
			}
		}
		if want := []string{"deleted ", "modified alice", "modified zoe", " "}; !slices.Equal(got, want) {
			t.Errorf("causes %q; want %q", got, want)
		}
	})
}

// A run that fails during the backoff of an earlier failure does not lengthen
// the backoff, but it still counts as a try.
func TestDashboard_numbersAKeyAsItsLastRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "fail")
		w := newWorld(t, dash.Options{}, m)
		run(w, w.settings())
		rig.Settle(70 * time.Second) // two tries

		for try := 3; try < 6; try++ {
			m.Data["more"] = strconv.Itoa(try)
			rig.Must(t, w.server.Update(t.Context(), m))
			rig.Settle(time.Second)
			k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a")
			if k.State != "retrying" || len(k.Runs) != try || k.Tries != try || k.Runs[0].Try != try {
				t.Errorf("%d tries; runs %+v; want %d", k.Tries, k.Runs, try)
			}
		}
	})
}

func TestDashboard_findsTheRunsOfADeletedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m, configMap("b", ""))
		run(w, w.settings())
		rig.Settle(time.Second)

		rig.Must(t, w.server.Delete(t.Context(), m))
		rig.Settle(time.Second)
		if list := get[dashapi.KeyList](w, "/api/keys"); len(list.Keys) != 1 {
			t.Errorf("keys %+v; want b", list.Keys)
		}
		if list := get[dashapi.KeyList](w, "/api/keys?q=shop/a"); len(list.Keys) != 1 ||
			list.Keys[0].ID != "settings/shop/a" {
			t.Errorf("found %+v; want a", list.Keys)
		}

		k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a")
		if k.State != "done" || k.Object != nil ||
			len(k.Runs) != 2 || k.Runs[0].Causes[0].Event != "deleted" {
			t.Errorf("%+v; want two runs and no object", k)
		}
	})
}

func TestDashboard_showsTheCauseOfRunningAndQueuedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "wait")
		w := newWorld(t, dash.Options{}, m, configMap("b", "wait"), configMap("c", "wait"))
		defer close(w.let)
		run(w, w.settings())
		rig.Settle(time.Second)

		keys := get[dashapi.KeyList](w, "/api/keys").Keys
		if len(keys) != 3 {
			t.Errorf("%d keys; want 3", len(keys))
		}
		for _, k := range keys {
			if k.Cause == nil || k.Cause.Type != "initial" {
				t.Errorf("%s %s: %+v; want initial", k.ID, k.State, k.Cause)
			}
		}
	})
}

func TestDashboard_showsResyncsAsSuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("a", ""))
		o := w.settings()
		o.Resync = time.Minute
		run(w, o)
		rig.Settle(90 * time.Second)

		k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a")
		if len(k.Runs) != 2 || len(k.Runs[0].Causes) != 1 ||
			k.Runs[0].Causes[0].Type != "resync" || k.Runs[0].Causes[0].Kind != "" {
			t.Errorf("runs %+v; want a second one by a resync, without an object that changed", k.Runs)
		}
		if c := get[dashapi.Status](w, "/api/state").Controllers[0]; !c.LastHandled.IsZero() {
			t.Errorf("LastHandled is %v; want zero, because nothing changed", c.LastHandled)
		}
	})
}

func TestDashboard_rejectsOtherHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{Hosts: []string{"Dash.example.com"}})
		for host, want := range map[string]int{
			"127.0.0.1:8088":             200,
			"[::1]:8088":                 200,
			"localhost:8088":             200,
			"LOCALHOST":                  200,
			"dash.example.com":           200,
			"evil.example.com:8088":      403,
			"127.0.0.1.evil.example.com": 403,
			"":                           403,
		} {
			answer := w.request(http.MethodGet, "/api/state", "",
				"Host", host, "Origin", "http://evil.example.com")
			if answer.Code != want || answer.Header().Get("Access-Control-Allow-Origin") != "" {
				t.Errorf("Host %q: %d, %v; want %d and no CORS", host, answer.Code, answer.Header(), want)
			}
		}
	})
}

// blocked is a client that never reads.
type blocked struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (b *blocked) SetWriteDeadline(deadline time.Time) error {
	b.deadline = deadline
	return nil
}

func (b *blocked) Write([]byte) (int, error) {
	if b.deadline.IsZero() {
		select {}
	}
	time.Sleep(time.Until(b.deadline))
	return 0, os.ErrDeadlineExceeded
}

func TestDashboard_endsRequestsOfClientsThatDoNotRead(t *testing.T) {
	for _, path := range []string{"/api/events", "/api/state", "/"} {
		synctest.Test(t, func(t *testing.T) {
			r := httptest.NewRequest(http.MethodGet, path, nil)
			r.Host = "localhost"
			begun := time.Now()
			dash.New(dash.Options{}).ServeHTTP(&blocked{ResponseRecorder: httptest.NewRecorder()}, r)
			if took := time.Since(begun); took > time.Minute {
				t.Errorf("%s ended after %v; want a minute or less", path, took)
			}
		})
	}
}

func TestDashboard_explainsInvalidRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("a", ""))
		w.namespaces = informer.NamedNamespaces("shop")
		run(w, w.settings())
		rig.Settle(time.Second)

		for path, want := range map[string]string{
			"/api/keys/settings/shop/b": "the cache has no ConfigMap shop/b " +
				"among those that settings watches (namespace shop)",
			"/api/keys/other/shop/a":     `shows no controller \"other\"`,
			"/api/keys/settings":         "want CONTROLLER/NAMESPACE/NAME",
			"/api/keys?state=bad":        "state must be of running, queued",
			"/api/keys?limit=501":        "limit must be a number from 1 to 500",
			"/api/keys?after=x":          "after must be",
			"/api/keys?sort=size":        "sort must be one of",
			"/api/keys?desc=often":       "desc must be true or false",
			"/api/nothing":               "not found",
			"/api/keys/settings/%20/a/b": "shows no controller",
		} {
			answer := w.request(http.MethodGet, path, "")
			if answer.Code < 400 || answer.Code > 404 || !strings.Contains(answer.Body.String(), want) {
				t.Errorf("%s: %d %s; want %s", path, answer.Code, answer.Body, want)
			}
		}
	})
}

func TestDashboard_requeuesWithTheToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{Actions: true, Hosts: []string{"dash.example.com"}},
			configMap("a", "give-up"), configMap("b", "wait"), configMap("c", "again"))
		defer close(w.let)
		run(w, w.settings())
		rig.Settle(time.Second)

		const body = `{"keys":["settings/shop/a","settings/shop/b","settings/shop/c","settings/shop/d","x"]}`
		good := []string{
			"Authorization", "Bearer " + w.board.Token(),
			"Content-Type", "application/json",
			"Origin", "http://127.0.0.1:8088",
		}
		for _, wrong := range []struct {
			code   int
			header []string
		}{
			{http.StatusUnauthorized, []string{"Authorization", "Bearer x"}},
			{http.StatusUnauthorized, []string{"Authorization", ""}},
			{http.StatusForbidden, []string{"Origin", "http://evil.example.com"}},
			{http.StatusForbidden, []string{"Origin", "null"}},
			{http.StatusForbidden, []string{"Sec-Fetch-Site", "cross-site"}},
			{http.StatusUnsupportedMediaType, []string{"Content-Type", "text/plain"}},
		} {
			if answer := w.request(
				http.MethodPost, "/api/requeue", body, append(slices.Clone(good), wrong.header...)...,
			); answer.Code != wrong.code {
				t.Errorf("%v: %d %s; want %d", wrong.header, answer.Code, answer.Body, wrong.code)
			}
		}

		if answer := w.request(http.MethodGet, "/api/requeue", "", good...); answer.Code != http.StatusMethodNotAllowed {
			t.Errorf("GET: %d; want 405", answer.Code)
		}
		// The second origin is that of a proxy which changes the Host header.
		for _, origin := range []string{"http://127.0.0.1:8088", "https://dash.example.com"} {
			if answer := w.request(
				http.MethodPost, "/api/requeue", "{}", append(slices.Clone(good), "Origin", origin)...,
			); answer.Code != http.StatusBadRequest {
				t.Errorf("no keys, from %s: %d; want 400", origin, answer.Code)
			}
		}

		// None of the refused requests has caused a run.
		if runs := len(get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a").Runs); runs != 1 {
			t.Fatalf("%d runs before the request; want 1", runs)
		}

		answer := w.request(http.MethodPost, "/api/requeue", body, good...)
		want := `{"requeued":2,"left":[{"key":"settings/shop/b","why":"running"},{"key":"settings/shop/d","why":"unknown"},{"key":"x","why":"unknown"}]}`
		if answer.Code != http.StatusOK || strings.TrimSpace(answer.Body.String()) != want {
			t.Errorf("%d %s; want %s", answer.Code, answer.Body, want)
		}

		rig.Settle(time.Second)
		for _, id := range []string{"a", "c"} {
			if k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/"+id); len(k.Runs) != 2 ||
				k.Runs[0].Causes[0].Type != "manual" {
				t.Errorf("%s: %+v; want a second run with the cause manual", id, k.Runs)
			}
		}
	})
}

func TestDashboard_isReadOnlyByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		answer := w.request(http.MethodPost, "/api/requeue", `{"keys":["a/b/c"]}`,
			"Authorization", "Bearer "+w.board.Token(), "Content-Type", "application/json")
		if answer.Code != http.StatusForbidden || len(get[dashapi.Status](w, "/api/state").Actions) != 0 {
			t.Errorf("%d %s; want 403 and no actions", answer.Code, answer.Body)
		}
	})
}

func TestDashboard_sendsItsStateOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{Program: "shop"})
		ctx, stop := context.WithCancel(t.Context())
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/api/events", nil)
		r.Host = "localhost"
		answer := httptest.NewRecorder()
		done := make(chan struct{})
		go func() {
			w.board.ServeHTTP(answer, r)
			close(done)
		}()

		rig.Settle(2500 * time.Millisecond)
		stop()
		<-done

		// The state is sent at once, and again after one and two seconds.
		body := answer.Body.String()
		if n := strings.Count(body, "event: state\ndata: {\"schema\":\"hark.dash/v1\""); n != 3 ||
			!strings.HasPrefix(body, "retry: 2000\n\n") ||
			answer.Header().Get("Content-Type") != "text/event-stream" {
			t.Errorf("%d events in 2.5 s; want 3: %v\n%s", n, answer.Header(), body)
		}
	})
}

func TestDashboard_explainsWhyAControllerHasNotStarted(t *testing.T) {
	for name, c := range map[string]struct {
		fault harktest.Fault
		code  string
	}{
		"forbidden":    {harktest.Fault{Resource: "configmaps", Code: 403}, "forbidden"},
		"throttled":    {harktest.Fault{Resource: "configmaps", Code: 429}, "throttled"},
		"server error": {harktest.Fault{Resource: "configmaps", Code: 500}, "server-error"},
		"no answer":    {harktest.Fault{Resource: "configmaps", Silent: true}, "silent"},
		"discovery":    {harktest.Fault{Code: 401}, "unauthorized"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, dash.Options{})
				lift := w.server.Inject(c.fault)
				begun := time.Now()
				run(w, w.settings())
				rig.Settle(10 * time.Minute)

				state := get[dashapi.Status](w, "/api/state")
				if len(state.Attention) != 1 || state.Attention[0].Code != c.code ||
					!slices.Equal(state.Attention[0].Controllers, []string{"settings"}) ||
					state.Attention[0].Since.Sub(begun) > 3*time.Minute {
					t.Errorf("attention %+v; want %s from the beginning", state.Attention, c.code)
				}
				if c := state.Controllers[0]; c.State != "not-started" ||
					!slices.Equal(c.WaitsFor, []string{"configmaps"}) {
					t.Errorf("%+v; want it to wait for configmaps", c)
				}

				lift()
				rig.Settle(10 * time.Minute)
				if state := get[dashapi.Status](w, "/api/state"); len(state.Attention) != 0 ||
					state.Controllers[0].State != "idle" {
					t.Errorf("after the fault: %+v, %s; want no attention, idle",
						state.Attention, state.Controllers[0].State)
				}
			})
		})
	}
}

// A kind that the server has is not reported as unreachable while another one is missing.
func TestDashboard_namesOnlyTheMissingKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		lift := w.server.Inject(harktest.Fault{Code: 500}) // the server is down at first
		widgets := hark.Reads[unstructured.Unstructured]().OfKind(schema.GroupVersionKind{
			Group: "example.com", Version: "v1", Kind: "Widget",
		})
		o := w.settings()
		o.Watches = append(o.Watches, widgets)
		run(w, o)

		rig.Settle(time.Minute)
		lift()
		rig.Settle(10 * time.Minute)

		state := get[dashapi.Status](w, "/api/state")
		if len(state.Attention) != 1 || state.Attention[0].Code != "missing" ||
			state.Attention[0].Informer != "widgets.example.com" {
			t.Errorf("attention %+v; want only the missing widgets.example.com", state.Attention)
		}
	})
}

func TestDashboard_missingOptionalKindIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		widgets := hark.Reads[unstructured.Unstructured]().Optional().OfKind(schema.GroupVersionKind{
			Group: "example.com", Version: "v1", Kind: "Widget",
		})
		o := w.settings()
		o.Watches = append(o.Watches, widgets)
		run(w, o)
		rig.Settle(10 * time.Minute)

		state := get[dashapi.Status](w, "/api/state")
		if len(state.Attention) != 0 {
			t.Errorf("attention %+v; want none", state.Attention)
		}
		if !slices.ContainsFunc(state.Informers, func(i dashapi.Informer) bool {
			return i.State == "optional"
		}) {
			t.Errorf("informers %+v; want one in the state optional", state.Informers)
		}
	})
}

func TestDashboard_findsTheKeyThatRunsInALoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m, configMap("b", ""))
		o := w.settings()
		o.Queue.Pace = &hark.Pace{Burst: 10, Rest: time.Second}
		o.Reconcile = func(ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			if k.Name != "a" {
				return hark.Result{}, nil
			}
			time.Sleep(2 * time.Second)
			w.patchAsController(ctx, "a")
			return hark.Result{}, nil
		}
		run(w, o)

		rig.Settle(25 * time.Second)
		if l := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a").Loop; l == nil ||
			l.Runs < 28 || l.Runs > 32 {
			t.Errorf("a young loop: %+v; want 30 runs a minute", l)
		}

		// After the burst, each run of 2 s is followed by a rest of 1 s.
		rig.Settle(5 * time.Minute)
		state := get[dashapi.Status](w, "/api/state")
		if len(state.Attention) != 1 || state.Attention[0].Key != "settings/shop/a" ||
			state.Attention[0].Field != "data.seen" ||
			state.Attention[0].Runs != 20 || state.Attention[0].By != "tester" {
			t.Errorf("attention %+v; want a loop that is slowed down to 20 runs a minute that changes data.seen",
				state.Attention)
		}
		if k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a"); k.Loop == nil ||
			k.Loop.Field != "data.seen" {
			t.Errorf("loop %+v; want one that changes data.seen", k.Loop)
		}
	})
}

func TestDashboard_neverShowsValuesOfSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret := &corev1.Secret{
			Namespace:   "shop",
			Name:        "a",
			Annotations: map[string]string{"copy": "old-password"},
			Data:        map[string][]byte{"password": []byte("old-password")},
		}
		w := newWorld(t, dash.Options{}, secret)
		run(w, hark.Options[corev1.Secret]{
			Name: "secrets",
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, s *corev1.Secret,
			) (hark.Result, error) {
				if s == nil {
					return hark.Result{}, errors.New("it is deleted")
				}
				return hark.Result{}, errors.New("login with " + string(s.Data["password"]) + " failed")
			},
		})
		rig.Settle(time.Second)

		if err := w.server.Change(t.Context(), secret, func() {
			secret.Data["password"] = []byte("new-password")
			secret.Annotations = nil
		}); err != nil {
			t.Fatal(err)
		}
		rig.Settle(time.Second)

		// Neither password may appear, whether as plain text or in base64.
		for _, path := range []string{"/api/keys/secrets/shop/a", "/api/keys", "/api/state"} {
			body := w.request(http.MethodGet, path, "").Body.String()
			for _, value := range []string{
				"old-password", "new-password", "b2xkLXBhc3N3b3Jk", "bmV3LXBhc3N3b3Jk",
			} {
				if strings.Contains(body, value) {
					t.Errorf("%s has %s: %s", path, value, body)
				}
			}
			if !strings.Contains(body, "REDACTED") {
				t.Errorf("%s: nothing is redacted: %s", path, body)
			}
		}

		rig.Must(t, w.server.Delete(t.Context(), secret))
		rig.Settle(time.Second)
		if body := w.request(http.MethodGet, "/api/state", "").Body.String(); !strings.Contains(body, "it is deleted") {
			t.Errorf("want the error after the deletion: %s", body)
		}
	})
}

// A reconcile may read a Secret that is not among its causes.
func TestDashboard_hidesValuesOfSecretsThatAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("a", ""), &corev1.Secret{
			Namespace: "shop", Name: "login",
			Data: map[string][]byte{"password": []byte("hunter22")},
		})
		o := w.settings()
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]()}
		o.Reconcile = func(ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			login, _ := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: k.Namespace, Name: "login"})
			return hark.Result{}, hark.Permanent(
				errors.New("login with " + string(login.Data["password"]) + " failed"),
			)
		}
		run(w, o)
		rig.Settle(time.Second)

		state := get[dashapi.Status](w, "/api/state")
		if len(state.Attention) != 1 || state.Attention[0].Code != "parked" ||
			state.Attention[0].Error != "login with REDACTED failed" {
			t.Errorf("attention %+v; want a parked key without the password", state.Attention)
		}
	})
}

func TestDashboard_hidesOldValuesOfSecrets(t *testing.T) {
	for name, change := range map[string]func(*world, *corev1.Secret) error{
		"changed": func(w *world, s *corev1.Secret) error {
			return w.server.Change(t.Context(), s, func() { s.Data["password"] = []byte("new-password") })
		},
		"deleted": func(w *world, s *corev1.Secret) error { return w.server.Delete(t.Context(), s) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				secret := &corev1.Secret{
					Namespace: "shop", Name: "a",
					Data: map[string][]byte{"password": []byte("old-password")},
				}
				w := newWorld(t, dash.Options{}, secret)
				run(w, hark.Options[corev1.Secret]{
					Name: "secrets",
					Reconcile: func(
						_ context.Context, _ *hark.Cache, _ hark.Key, s *corev1.Secret,
					) (hark.Result, error) {
						if s == nil {
							return hark.Result{}, nil
						}
						time.Sleep(2 * time.Second)
						return hark.Result{}, errors.New("login with " + string(s.Data["password"]) + " failed")
					},
				})

				// The Secret changes in the middle of the reconcile, whose error then
				// has a password that is no longer in the cache.
				rig.Settle(time.Second)
				rig.Must(t, change(w, secret))
				rig.Settle(1500 * time.Millisecond)

				body := w.request(http.MethodGet, "/api/state", "").Body.String()
				if !strings.Contains(body, "login with REDACTED failed") ||
					strings.Contains(body, "old-password") {
					t.Errorf("the old password is not redacted: %s", body)
				}
			})
		})
	}
}

func TestDashboard_showsChangesThatAFilterDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m)
		o := w.settings()
		o.Filter = func(_, _ *corev1.ConfigMap) bool { return false }
		run(w, o)
		rig.Settle(time.Second)

		for _, do := range []string{"x", "y", "z"} {
			w.change(m, do)
			rig.Settle(time.Second)
		}

		k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a")
		if k.Dropped == nil || k.Dropped.Count != 3 || len(k.Runs) != 1 {
			t.Errorf("dropped %+v, runs %+v; want 3 dropped changes and one run", k.Dropped, k.Runs)
		}
	})
}

func TestDashboard_listsTheLastDroppedChangesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m)
		o := w.settings()
		o.Filter = func(_, _ *corev1.ConfigMap) bool { return false }
		o.Watches = []hark.Watch{
			hark.Owns[corev1.ConfigMap]().WithLabelSelector("!other"),
			hark.Owns[corev1.Secret](),
		}
		run(w, o)
		rig.Settle(time.Second)

		for n := range 10 {
			w.change(m, strconv.Itoa(n))
			rig.Settle(time.Second)
		}
		// This Secret has the key of the ConfigMap, but must not appear on its
		// page.
		w.create(&corev1.Secret{Namespace: "shop", Name: "a"})
		rig.Settle(time.Second)

		// The dashboard keeps the last 8 dropped changes of a key.
		var got []string
		for _, c := range get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a").Dropped.Unreconciled {
			got = append(got, c.By+string(c.Diff[0].New))
		}
		if want := `alice"9" alice"8" alice"7" alice"6" alice"5" alice"4" alice"3" alice"2"`; strings.Join(got, " ") != want {
			t.Errorf("changes %s, want %s", got, want)
		}
	})
}

func TestDashboard_keepsTheCauseOfAFailureAmongManyDroppedChanges(t *testing.T) {
	randtest.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m)
		o := w.settings()
		o.Filter = func(_, new *corev1.ConfigMap) bool { return new.Name == m.Name }
		run(w, o)
		rig.Settle(time.Second)

		w.change(m, "give-up")
		rig.Settle(time.Second)

		for n := range 40 { // more bytes than the dashboard keeps
			busy := configMap("busy-"+strconv.Itoa(n), "")
			w.create(busy)
			rig.Settle(time.Second)
			w.change(busy, strings.Repeat("x", 500_000))
		}
		rig.Settle(time.Second)

		if c := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a").Runs[0].Causes[0]; c.By != "alice" ||
			len(c.Diff) != 1 {
			t.Errorf("%+v; want alice's change of data.do", c)
		}
	})
}

func TestDashboard_saysHowLongABacklogWillLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var objects []harktest.Object
		for name := range strings.SplitSeq("abcdefghijkl", "") {
			objects = append(objects, configMap(name, ""))
		}
		w := newWorld(t, dash.Options{}, objects...)
		o := w.settings()
		o.Reconcile = func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			time.Sleep(20 * time.Second)
			return hark.Result{}, nil
		}
		run(w, o)

		rig.Settle(5 * time.Second)
		if c := get[dashapi.Status](w, "/api/state").Controllers[0]; c.State != "keeping-up" {
			t.Errorf("after 5 s: %+v; want keeping-up", c)
		}

		// After 35 s, the two workers have finished two of the 12 keys, and are
		// running two more.
		rig.Settle(30 * time.Second)
		state := get[dashapi.Status](w, "/api/state")
		if c := state.Controllers[0]; c.State != "catching-up" || c.Keys.Queued != 8 ||
			c.History.Depth[len(c.History.Depth)-1] != 8 {
			t.Errorf("after 35 s: %+v; want catching-up, with 8 queued keys", c)
		}
		if len(state.Attention) != 0 || len(state.Notices) != 1 ||
			state.Notices[0].Left < 60 || state.Notices[0].Left > 150 {
			t.Errorf("attention %+v, notices %+v; want only that it takes about 80 s more",
				state.Attention, state.Notices)
		}

		rig.Settle(5 * time.Minute)
		if state := get[dashapi.Status](w, "/api/state"); len(state.Attention) != 0 ||
			state.Controllers[0].State != "idle" {
			t.Errorf("at the end: %+v; want none", state.Attention)
		}
	})
}

// A key is not queued again while its reconcile hangs, so the queue stays
// short. The dashboard must show the problem anyway.
func TestDashboard_findsAControllerThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{},
			configMap("a", "wait"), configMap("b", "wait"), configMap("c", "wait"))
		defer close(w.let)
		run(w, w.settings())
		rig.Settle(time.Hour)

		c := get[dashapi.Status](w, "/api/state").Controllers[0]
		if c.Keys.Running != 2 || c.Keys.Queued != 1 || c.State != "all-stuck" {
			t.Errorf("%+v; want all-stuck, with 2 running keys and one queued", c)
		}
	})
}

func TestDashboard_showsOneLineForEachCauseOfErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		for message, names := range map[string]string{
			`Get "http://db/sites/xNAME": connection refused`:    "a b c d e connection",
			`Get "http://mail/sites/xNAME": connection refused`:  "f g h i j",
			`secrets "xNAME" not found`:                          "k l m n",
			`bucket shop/NAME-logs: status 503, request 7f3NAME`: "blog bucket-1 wiki",
			`bucket shop/NAME-logs: status 403, request 7f3NAME`: "o p",
			`xNAME is broken`: "q r s",
		} {
			for name := range strings.FieldsSeq(names) {
				w.create(configMap(name, strings.ReplaceAll(message, "NAME", name)))
			}
		}

		o := w.settings()
		o.Reconcile = func(_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			return hark.Result{}, errors.New(m.Data["do"])
		}
		run(w, o)
		rig.Settle(time.Second)

		lines := get[dashapi.Status](w, "/api/state").Attention
		var keys []int
		for _, a := range lines {
			keys = append(keys, a.Keys)
		}
		if !slices.Equal(keys, []int{6, 5, 4, 3, 2}) || lines[4].More != 3 ||
			lines[2].Error != `secrets "xk" not found` {
			t.Errorf("attention %+v; want the five most frequent causes, and 3 more keys", lines)
		}
	})
}

func TestDashboard_groupsPanicsAndHidesTheirSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("a", ""), configMap("b", ""), &corev1.Secret{
			Namespace: "shop", Name: "login",
			Data: map[string][]byte{"password": []byte("hunter22")},
		})
		o := w.settings()
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]()}
		o.Reconcile = func(ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			login, _ := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: "shop", Name: "login"})
			panic(k.Name + " rejects " + string(login.Data["password"]))
		}
		run(w, o)
		rig.Settle(time.Second)

		for _, path := range []string{"/api/keys/settings/shop/a", "/api/keys", "/api/state"} {
			if body := w.request(http.MethodGet, path, "").Body.String(); strings.Contains(body, "hunter22") ||
				!strings.Contains(body, "rejects REDACTED") {
				t.Errorf("%s: %s; want the panic without the password", path, body)
			}
		}

		if a := get[dashapi.Status](w, "/api/state").Attention; len(a) != 1 ||
			a[0].Code != "panic" || a[0].Keys != 2 {
			t.Errorf("attention %+v; want one line for both panics", a)
		}
	})
}

func TestDashboard_namesEachNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		w.namespaces = informer.NamedNamespaces("a", "b", "c")
		run(w, w.settings())
		rig.Settle(time.Second)

		s := get[dashapi.Status](w, "/api/state")
		if len(s.Informers) != 1 || s.Informers[0].Scope != "namespaces a, b, c" {
			t.Errorf("%+v; want one informer that names all three", s.Informers)
		}
	})
}

type settingsView struct {
	kube.View[corev1.ConfigMap]
	Data map[string]string `json:"data"`
}

func TestDashboard_namesViewsAndShowsThemBesideTheWholeKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type podView struct{ kube.View[corev1.Pod] }
		w := newWorld(t, dash.Options{})
		metadata := hark.Reads[metav1.PartialObjectMetadata]().OfKind(
			corev1.SchemeGroupVersion.WithKind("ConfigMap"),
		)
		o := w.settings()
		o.Watches = []hark.Watch{hark.Reads[settingsView](), metadata, hark.Reads[podView]()}
		run(w, o)
		rig.Settle(time.Second)

		var ids []string
		for _, i := range get[dashapi.Status](w, "/api/state").Informers {
			ids = append(ids, i.ID)
		}
		want := []string{
			"configmaps (all namespaces)",
			"configmaps (all namespaces, view dash_test.settingsView)",
			"configmaps (all namespaces, metadata only)",
			"pods (view dash_test.podView)",
		}
		if !slices.Equal(ids, want) {
			t.Errorf("got  %q\nwant %q", ids, want)
		}
	})
}

func TestDashboard_callsNoUnselectedObjectDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m)
		o := w.settings()
		o.LabelSelector = "!ignored"
		run(w, o)
		rig.Settle(time.Second)

		w.patch(m, "alice", `{"metadata":{"labels":{"ignored":"yes"}}}`)
		rig.Settle(time.Second)
		if r := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a").Runs[0]; r.Absence != "not found" {
			t.Errorf("%+v; want not found", r)
		}
	})
}

func TestDashboard_marksAnObjectThatIsBeingDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		held := configMap("held", "")
		held.Finalizers = []string{"example.com/backup"}
		w := newWorld(t, dash.Options{}, held, configMap("other", ""))
		run(w, w.settings())
		rig.Must(t, w.server.Delete(t.Context(), held))
		rig.Settle(time.Second)

		keys := get[dashapi.KeyList](w, "/api/keys?sort=key").Keys
		if len(keys) != 2 || !keys[0].Terminating || keys[1].Terminating {
			t.Errorf("%+v; want two keys, and the first one terminating", keys)
		}
	})
}
