package engine

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/workqueue"
)

// With oneTry, any try that counts as a failure parks its key, so that a test
// notices it.
var oneTry = settings{MaxTries: 1, Backoff: workqueue.Backoff{Base: time.Hour, Max: time.Hour}}

func setData(m *corev1.ConfigMap) { m.Data = map[string]string{"at": time.Now().String()} }

// expectWaiting checks that a number of keys wait, and that nothing has failed.
func (f selecting) expectWaiting(want int) {
	f.t.Helper()
	synctest.Wait()
	status := f.engine.Status()
	if status.Queue.Waiting != want || status.Counts.Failures != 0 || len(f.engine.Failures()) != 0 {
		f.t.Errorf("queue %+v, %d failures, state %+v; want %d waiting keys",
			status.Queue, status.Counts.Failures, f.engine.Failures(), want)
	}
	if slices.ContainsFunc(f.outcomes(), func(r *controller.Reconcile) bool { return r.Err != nil }) {
		f.t.Error("a failure is reported")
	}
}

// forbid ends the watches of a resource, and refuses its requests until lift is called.
func (f selecting) forbid(resource string) (lift func()) {
	lift = f.server.Inject(harktest.Fault{Resource: resource, Code: http.StatusForbidden})
	f.server.CloseWatches()
	time.Sleep(time.Minute)
	return lift
}

func TestBarrier_countsNoTryForARefusedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginSelecting(t, oneTry, nil, selectedMap("a"), selectedMap("b"), selectedMap("c"))
		f.expectRuns(3)
		time.Sleep(time.Second)

		lift := f.server.Inject(harktest.Fault{Verb: "list", Code: http.StatusForbidden})
		for _, name := range []string{"a", "b", "c"} {
			f.change(name, setData)
		}
		time.Sleep(5 * time.Minute)
		f.expectWaiting(3)
		if s := f.engine.Summary(); s.NotRun != 3 || s.Undone() != 3 || s.Runs != 3 {
			t.Errorf("summary %+v; want three objects that are not run", s)
		}
		if !slices.Equal(f.problems, []string{controller.RequestsFail}) {
			t.Errorf("problems %q; want one for all keys", f.problems)
		}

		lift()
		time.Sleep(controller.OutageBackoff.Max)
		if r := f.expectRuns(6)[5]; r.Causes[0].Diff == nil || r.Attempt != 1 {
			t.Errorf("%s, try %d; want the first try, with its cause", describe(r), r.Attempt)
		}
		if s := f.end(); !s.Clean() {
			t.Errorf("summary %+v", s)
		}
	})
}

func TestBarrier_honoursRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginSelecting(t, oneTry, nil, selectedMap("a"))
		f.expectRuns(1)

		f.server.Inject(harktest.Fault{
			Verb: "list", Times: 1, Code: http.StatusTooManyRequests, RetryAfter: 7 * time.Second,
		})
		f.change("a", setData)
		// change has already waited for the first of the seven seconds.
		time.Sleep(6*time.Second - 1)
		f.expectRuns(1)

		time.Sleep(time.Nanosecond)
		f.expectRuns(2)
		f.expectWaiting(0)
		if len(f.problems) != 0 {
			t.Errorf("problems %q; want none for one refusal", f.problems)
		}
	})
}

func TestBarrier_failsWithOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, follow := newRelating(t, settings{Once: true, MaxTries: 3})
		f.does(func(context.Context, *hook.Request) (hook.Result, error) {
			f.server.Inject(harktest.Fault{Verb: "list", Code: http.StatusTooManyRequests})
			return hook.Result{}, errWrong
		})

		f.do(f.server.Create(t.Context(), selectedMap("a")))
		follow()
		if s := f.finished(); len(s.ParkedKeys) != 1 ||
			!strings.Contains(s.ParkedKeys[0].Error, "not started") {
			t.Errorf("summary %+v; want a parked key that says why the program has not started", s)
		}
	})
}

func TestRemoval_waitsForARefusedLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginSelecting(t, oneTry, nil, selectedMap("a"))
		f.expectRuns(1)

		lift := f.server.Inject(harktest.Fault{Verb: "list", Code: http.StatusTooManyRequests})
		f.do(f.server.Delete(t.Context(), selectedMap("a")))
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		// Waiting is no failure, so the deletion is kept even beyond
		// newObjectPatience.
		time.Sleep(2 * newObjectPatience)
		f.expectWaiting(1)

		lift()
		time.Sleep(controller.OutageBackoff.Max)
		if got := f.types(); got != "ADDED DELETED ADDED" {
			t.Errorf("runs: %s", got)
		}
	})
}

func TestFinalizer_waitsForAnOverloadedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginFinalized(t, oneTry, nil)

		// One step makes the engine add its finalizer, and the other remove it.
		steps := []func() error{
			func() error { return f.server.Create(t.Context(), selectedMap("a")) },
			func() error { return f.server.Delete(t.Context(), selectedMap("a")) },
		}
		for _, step := range steps {
			lift := f.server.Inject(harktest.Fault{Verb: "patch", Code: http.StatusTooManyRequests})
			f.do(step())
			time.Sleep(time.Minute)
			f.expectWaiting(1)
			lift()
			time.Sleep(time.Minute)
		}

		if got := f.types(); got != "ADDED DELETED" || f.server.Get(t.Context(), selectedMap("a")) == nil {
			t.Errorf("runs: %s; want one of each, and no object", got)
		}
		if s := f.end(); !s.Clean() || s.Done != 1 {
			t.Errorf("summary %+v", s)
		}
	})
}

func TestRelated_givesNoListFromAStaleCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := oneTry
		s.Relations = []Relation{Namespace}
		f, follow := newRelating(t, s)
		follow()

		lift := f.forbid("secrets")
		f.do(f.server.Create(t.Context(), &corev1.Secret{ObjectMeta: selectedMap("s").ObjectMeta}))
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		time.Sleep(11 * time.Minute)

		f.expectRuns(0)
		f.expectWaiting(1)
		if why := f.engine.Status().Waiting; !strings.Contains(why, "stale cache of secrets") {
			t.Errorf("the status says %q", why)
		}
		if keys := (observedEngine{f.engine, "configmaps"}).Keys(); len(keys) != 1 ||
			keys[0].State != telemetry.Waiting {
			t.Errorf("keys %+v", keys)
		}
		if s := f.engine.Summary(); s.NotRun != 1 || s.Runs != 0 {
			t.Errorf("summary %+v; want one object that is not run", s)
		}

		lift()
		for f.engine.Status().Waiting != "" {
			time.Sleep(100 * time.Millisecond)
		}
		synctest.Wait()
		if runs := f.requests(); len(runs) == 0 || len(runs[0].Related["namespace"]) != 1 {
			t.Errorf("%d runs; want one with the Secret as soon as the watch is back", len(runs))
		}
	})
}

func TestRelated_goesOnWithAStaleCacheIfAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, follow := newRelating(t, settings{Relations: []Relation{Namespace}, AllowStale: true})
		f.do(f.server.Create(t.Context(), &corev1.Secret{ObjectMeta: selectedMap("s").ObjectMeta}))
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		follow()
		f.expectRuns(1)

		f.forbid("secrets")
		f.change("a", setData)
		if r := f.expectRuns(2)[1]; len(r.Related["namespace"]) != 1 || f.engine.Status().Waiting != "" {
			t.Errorf("related %v, status %q", r.Related, f.engine.Status().Waiting)
		}
	})
}

// The permission to list is enough for --once, however long it takes.
func TestRelated_isNotStaleIfOnlyListsAreAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, follow := newRelating(t, settings{
			Relations: []Relation{Namespace}, Once: true, MaxTries: 1, Workers: 1,
		})
		f.server.Inject(harktest.Fault{Verb: "watch", Code: http.StatusForbidden})
		f.does(func(context.Context, *hook.Request) (hook.Result, error) {
			time.Sleep(13 * time.Second)
			return hook.Result{}, nil
		})
		for i := range 30 {
			f.do(f.server.Create(t.Context(), selectedMap(fmt.Sprint("k", i))))
		}

		follow()
		if s := f.finished(); !s.Clean() {
			t.Errorf("summary %+v", s)
		}
	})
}

func TestRelated_fanOutDoesNotDelayANewObject(t *testing.T) {
	for author, manager := range map[Author]string{Foreign: "other", Own: "hark-run"} {
		fields := nowBy(manager)
		fields["managedFields"] = fields["managedFields"].([]any)[1:] // the only writer
		synctest.Test(t, func(t *testing.T) {
			const readers = 100
			w := begin(t, settings{Workers: 1, Named: true},
				func(context.Context, *hook.Request) (hook.Result, error) {
					time.Sleep(10 * time.Millisecond)
					return hook.Result{}, nil
				})

			var keys []controller.Key
			for i := range readers {
				w.set(pods, fmt.Sprint("k", i), fields)
				keys = append(keys, controller.Key{Resource: "pods", Key: keyOf(fmt.Sprint("k", i))})
			}
			time.Sleep(time.Minute)

			// One change of a related object queues all keys.
			shared := telemetry.Cause{
				Reason:   telemetry.ReasonWatch,
				Received: time.Now(),
				Kind:     &widgets,
				Key:      keyOf("shared"),
				Type:     "ADDED",
				New:      w.states[keys[0]],
			}
			if got := w.engine.manager.learnAuthor(&shared); (got == Own) != (author == Own) {
				t.Fatalf("the author is %d; want %d", got, author)
			}
			w.engine.postRelated(keys, shared)

			// The new object arrives during the second of their runs.
			time.Sleep(15 * time.Millisecond)
			w.set(pods, "new")
			time.Sleep(time.Minute)
			place := slices.IndexFunc(w.expectRuns(2*readers+1), func(r *hook.Request) bool {
				return r.Key.Name == "new"
			})
			if place-readers > 4 {
				t.Errorf("author %d: the new object runs behind %d others", author, place-readers)
			}
		})
	}
}

// A server that is starting, or whose APIService is being reinstalled, denies a kind
// whose objects it keeps.
func TestRelated_givesNoEmptyListWhileTheServerDeniesTheKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newRelating(t, settings{Relations: []Relation{Namespace}})
		f.do(f.server.Create(t.Context(), &corev1.Secret{ObjectMeta: selectedMap("s").ObjectMeta}))
		f.do(f.server.Create(t.Context(), selectedMap("a")))

		var isDenied atomic.Bool
		config := f.server.Config()
		config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if isDenied.Load() {
				r = r.Clone(r.Context())
				r.URL.Path = strings.Replace(r.URL.Path, "/api/v1", "/api/v9", 1)
			}
			return next.RoundTrip(r)
		}))
		source := listwatch.New(rig.Connect(t, config), kind("", "Secret", "secrets"), listwatch.Options{})
		i := informer.New(source, informer.Options{})
		f.do(f.engine.AddRelated(Namespace, source, i))
		go i.Run(t.Context())
		f.addSource()
		time.Sleep(time.Minute)

		isDenied.Store(true)
		f.change("a", func(m *corev1.ConfigMap) { m.Labels["other"] = "" })
		time.Sleep(time.Minute)
		isDenied.Store(false)
		time.Sleep(2 * time.Minute)

		runs := f.requests()
		if len(runs) != 2 || len(runs[1].Related["namespace"]) != 1 {
			t.Errorf("%d runs; want a second one, with the Secret", len(runs))
		}
	})
}
