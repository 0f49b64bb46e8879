package dash_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// createIn creates a namespace with the ConfigMaps app-0 and so on.
func (w *world) createIn(namespace string, n int, do string) {
	w.create(&corev1.Namespace{Name: namespace})
	for i := range n {
		m := configMap(fmt.Sprint("app-", i), do)
		m.Namespace = namespace
		w.create(m)
	}
}

// slowSettings has one worker. Each reconcile takes a second.
func (w *world) slowSettings() hark.Options[corev1.ConfigMap] {
	o := w.settings()
	o.Workers = 1
	o.Reconcile = func(ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
		time.Sleep(time.Second)
		return w.reconcile(ctx, c, k, m)
	}
	return o
}

// problem returns the first problem with the given code, or the zero value.
func problem(state dashapi.Status, code string) dashapi.Attention {
	if i := slices.IndexFunc(state.Attention, func(a dashapi.Attention) bool {
		return a.Code == code
	}); i >= 0 {
		return state.Attention[i]
	}
	return dashapi.Attention{}
}

func TestDashboard_showsAQueuedKeyAsFailingUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := configMap("bad", "fail")
		w := newWorld(t, dash.Options{}, bad)
		run(w, w.settings())
		rig.Settle(time.Second)
		failed := problem(get[dashapi.Status](w, "/api/state"), "retrying").Since

		// Two reconciles block both workers, so the retry stays in the queue.
		w.create(configMap("x", "wait"), configMap("y", "wait"))
		rig.Settle(2 * time.Minute)

		state := get[dashapi.Status](w, "/api/state")
		if a := problem(state, "retrying"); a.Key != "settings/shop/bad" ||
			a.Error != "connection refused" || !a.Since.Equal(failed) {
			t.Errorf("attention %+v; want the key that fails since %v", state.Attention, failed)
		}
		if keys := state.Controllers[0].Keys; keys.Failing != 1 || keys.Queued != 1 {
			t.Errorf("keys %+v; want one that is queued and failing", keys)
		}
		if keys := get[dashapi.KeyList](w, "/api/keys?state=failing").Keys; len(keys) != 1 ||
			keys[0].State != "queued" || !keys[0].Failing {
			t.Errorf("failing keys %+v; want the queued one", keys)
		}

		w.change(bad, "")
		close(w.let)
		rig.Settle(time.Second)
		if state := get[dashapi.Status](w, "/api/state"); len(state.Attention) != 0 ||
			state.Controllers[0].Keys.Failing != 0 {
			t.Errorf("attention %+v after the success; want none", state.Attention)
		}
	})
}

func TestDashboard_predictsTheWaitOfAKeyAndRunsItNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{Actions: true})
		w.createIn("ci", 100, "")
		w.createIn("small", 10, "")
		run(w, w.slowSettings())
		rig.Settle(4500 * time.Millisecond)

		small := get[dashapi.KeyList](w, "/api/keys?state=queued&namespace=small").Keys
		last := get[dashapi.KeyDetails](w, "/api/keys/"+small[len(small)-1].ID)
		if last.Class != "routine" || last.Lane != "small" || last.Ahead < 12 || last.Ahead > 16 {
			t.Errorf("key %+v; want routine work that takes turns with the other lane", last)
		}

		rig.Settle(30 * time.Second)
		waited := get[dashapi.KeyDetails](w, "/api/keys/"+last.ID).Runs[0].Started.Sub(last.Time).Seconds()
		if waited < last.Wait-2 || waited > last.Wait+2 {
			t.Errorf("it waited %v s; the page said %v s", waited, last.Wait)
		}

		id := get[dashapi.KeyList](w, "/api/keys?state=queued&desc=true").Keys[0].ID
		for _, want := range []string{`{"requeued":1}`, `"why":"queued"`} {
			answer := w.request(http.MethodPost, "/api/requeue", `{"keys":["`+id+`"]}`,
				"Authorization", "Bearer "+w.board.Token(), "Content-Type", "application/json")
			if !strings.Contains(answer.Body.String(), want) {
				t.Errorf("answer %s; want %s", answer.Body, want)
			}
		}

		if k := get[dashapi.KeyDetails](w, "/api/keys/"+id); k.Class != "urgent" || k.Ahead != 0 {
			t.Errorf("key %+v; want it urgent and first", k)
		}

		rig.Settle(2 * time.Second)
		if k := get[dashapi.KeyDetails](w, "/api/keys/"+id); k.State != "done" {
			t.Errorf("key %+v; want it done before the backlog", k)
		}
	})
}

func TestDashboard_findsANewKeyIfAskedForFreshStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		run(w, w.settings())
		rig.Settle(time.Second)

		// The first request caches a snapshot of the keys, which is still valid 50
		// ms later.
		get[dashapi.KeyList](w, "/api/keys")
		w.create(configMap("new", ""))
		rig.Settle(50 * time.Millisecond)
		if keys := get[dashapi.KeyList](w, "/api/keys?q=new&fresh=true").Keys; len(keys) != 1 {
			t.Errorf("keys %+v; want the new one", keys)
		}
	})
}

func TestDashboard_saysThatARetryWaitsForTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("a", "fail"))
		o := w.settings()
		o.Queue.RetryLimit = rate.NewLimiter(rate.Every(time.Hour), 1)
		run(w, o)
		rig.Settle(5 * time.Minute)
		if k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a"); !k.Limited ||
			!k.Failing || k.Tries != 2 {
			t.Errorf("key %+v; want it to wait for the limit after two tries", k)
		}
	})
}

func TestDashboard_namesStuckReconcilesWithTheirStacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		defer close(w.let)
		w.createIn("ci", 5, "wait")
		o := w.settings()
		o.Workers = 6 // if all were stuck, that would be one problem
		o.Timeout = time.Minute
		run(w, o)

		rig.Settle(time.Minute)
		if state := get[dashapi.Status](w, "/api/state"); len(state.Attention) != 0 {
			t.Errorf("attention %+v within the timeout; want none", state.Attention)
		}

		rig.Settle(time.Minute)
		state := get[dashapi.Status](w, "/api/state")
		if len(state.Attention) != 3 || state.Attention[0].Code != "stuck" || state.Attention[2].More != 2 {
			t.Fatalf("attention %+v; want three stuck keys, and two more", state.Attention)
		}
		if k := get[dashapi.KeyDetails](w, "/api/keys/"+state.Attention[0].Key); !k.Stuck ||
			!strings.Contains(k.Stack, "(*world).reconcile") {
			t.Errorf("key %+v; want it stuck in reconcile", k)
		}
		if list := get[dashapi.KeyList](w, "/api/keys?state=stuck"); list.Matched != 5 {
			t.Errorf("the filter finds %d stuck keys; want 5", list.Matched)
		}
		if ci := state.Load.Namespaces[0]; ci.WorkerTime != 5*60 {
			t.Errorf("load %+v; want the last minute of five workers", ci)
		}
	})
}

func TestDashboard_blamesNoLoopThatHasStoppedRunning(t *testing.T) {
	randtest.SkipInRepetition(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("loops", ""))
		defer close(w.let)
		o := w.settings()
		o.Workers = 1
		o.Queue.Pace = &hark.Pace{Burst: 10, Rest: time.Second}
		o.Reconcile = func(ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			if k.Name == "loops" {
				time.Sleep(time.Millisecond)
				w.patchAsController(ctx, k.Name)
				return hark.Result{}, nil
			}
			return w.reconcile(ctx, c, k, m)
		}
		run(w, o)

		rig.Settle(10 * time.Minute)
		if a := problem(get[dashapi.Status](w, "/api/state"), "loop"); a.Runs < 59 || a.Runs > 60 {
			t.Errorf("loop %+v; want 60 runs a minute", a)
		}

		// The only worker is now blocked, so the loop cannot run.
		w.create(configMap("blocks", "wait"))
		rig.Settle(30 * time.Second)
		if a := problem(get[dashapi.Status](w, "/api/state"), "loop"); a.Runs < 1 || a.Runs > 30 {
			t.Errorf("loop %+v after 30 s without a run; want at most half the rate", a)
		}

		rig.Settle(time.Minute)
		if a := problem(get[dashapi.Status](w, "/api/state"), "loop"); a.Code != "" {
			t.Errorf("loop %+v after a minute without a run; want none", a)
		}
	})
}

func TestDashboard_namesALoopOfManyObjectsAsOneNotice(t *testing.T) {
	randtest.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		for i := range 100 {
			w.create(configMap(fmt.Sprint("app-", i), ""))
		}

		lastStep := time.Now().Add(3 * time.Minute)
		o := w.settings()
		o.Workers = 4
		o.Reconcile = func(ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			time.Sleep(time.Second / 2)
			if time.Now().Before(lastStep) {
				w.patchAsController(ctx, k.Name)
			}
			return hark.Result{}, nil
		}
		run(w, o)

		rig.Settle(3 * time.Minute)
		state := get[dashapi.Status](w, "/api/state")
		if len(state.Attention) > 0 || len(state.Notices) == 0 {
			t.Fatalf("attention %+v, notices %+v; want only notices", state.Attention, state.Notices)
		}
		if a := state.Notices[0]; a.Code != "looping" || a.More != 99 || a.Field != "data.seen" {
			t.Errorf("notice %+v; want a loop of 100 keys that change data.seen", a)
		}

		rig.Settle(time.Minute)
		if notices := get[dashapi.Status](w, "/api/state").Notices; len(notices) > 0 {
			t.Errorf("notices %+v after the last step; want none", notices)
		}
	})
}

func TestDashboard_saysWhoCausesTheLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "")
		w := newWorld(t, dash.Options{}, m)
		w.createIn("ci", 100, "")
		w.createIn("large", 1, strings.Repeat("x", 500_000))
		for i := range 6 {
			w.createIn(fmt.Sprint("quiet-", i), 1, "")
		}

		run(w, w.slowSettings())
		rig.Settle(20500 * time.Millisecond)
		for i := range 7 {
			w.change(m, fmt.Sprint(i))
		}
		w.patch(m, "bob", `{"data":{"other":"1"}}`)
		rig.Settle(200 * time.Millisecond)

		load := get[dashapi.Status](w, "/api/state").Load
		if len(load.Namespaces) != 5 || load.Others.Bytes == 0 || load.Others.WorkerTime != 4 {
			t.Fatalf("load %+v; want five namespaces, and four others with a run each", load)
		}
		slices.SortFunc(load.Namespaces[:2], func(a, b dashapi.NamespaceLoad) int {
			return strings.Compare(a.Name, b.Name)
		})
		if ci := load.Namespaces[0]; ci.Name != "ci" ||
			ci.Waiting != 87 || ci.WorkerTime < 12 || ci.WorkerTime > 13 {
			t.Errorf("%+v; want ci with 87 queued keys after 12 runs and a part of one", ci)
		}
		if large := load.Namespaces[1]; large.Name != "large" ||
			large.Bytes < 500_000 || large.Bytes > 501_000 {
			t.Errorf("%+v; want large with its 500 kB", large)
		}

		if want := []dashapi.WriterLoad{
			{Name: "alice", Changes: 7},
			{Name: "bob", Changes: 1},
		}; !slices.Equal(load.Writers, want) || load.Sampled {
			t.Errorf("writers %+v; want exactly %+v", load.Writers, want)
		}

		rig.Settle(5 * time.Minute)
		load = get[dashapi.Status](w, "/api/state").Load
		if len(load.Writers) != 0 || slices.ContainsFunc(load.Namespaces, func(n dashapi.NamespaceLoad) bool {
			return n.WorkerTime > 0
		}) {
			t.Errorf("load %+v after minutes of rest; want only bytes", load)
		}
	})
}

func TestDashboard_expectsNoWorkOfAStuckWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("hangs", "wait"))
		defer close(w.let)
		o := w.slowSettings()
		o.Workers = 2
		o.Timeout = 10 * time.Second
		run(w, o)
		rig.Settle(time.Minute)

		w.createIn("ci", 50, "")
		rig.Settle(10500 * time.Millisecond)
		if last := get[dashapi.KeyList](w, "/api/keys?state=queued&desc=true").Keys[0]; last.Wait < 36 ||
			last.Wait > 40 {
			t.Errorf("key %+v; want a wait of 38 runs on one worker", last)
		}
	})
}
