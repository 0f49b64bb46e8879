package controller_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/membership"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

const teamWeb = "team=web"

var webTeam = informer.LabeledNamespaces(teamWeb)

func (w world) managerIn(namespaces informer.Namespaces) *hark.Manager {
	return w.managerWith(hark.ManagerOptions{Namespaces: namespaces})
}

// electedManager returns the Manager of one of several replicas, which have one Lease.
func (w world) electedManager(t *testing.T, namespaces informer.Namespaces) *hark.Manager {
	elector, err := replicas.New(w.client, replicas.Options{Name: "test", Logger: quiet})
	must(t, err)
	return w.managerWith(hark.ManagerOptions{Namespaces: namespaces, Replicas: elector})
}

// dividingElector returns an Elector that divides the cache.
func (w world) dividingElector(t *testing.T, shards int) *replicas.Elector {
	elector, err := replicas.New(w.client, replicas.Options{Name: "test", Shards: shards, ByNamespace: true, DivideCache: true, Logger: quiet})
	must(t, err)
	return elector
}

// tenant creates a namespace with the ConfigMap a.
func (w world) tenant(t *testing.T, name string, labelled bool) {
	t.Helper()
	must(t, w.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}))
	must(t, w.Create(t.Context(), mapIn(name)))
	w.label(t, name, labelled)
}

func mapIn(namespace string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "a"}}
}

func (w world) label(t *testing.T, name string, labelled bool) {
	t.Helper()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
	must(t, w.Change(t.Context(), namespace, func() {
		namespace.Labels = nil
		if labelled {
			namespace.Labels = map[string]string{"team": "web"}
		}
	}))
}

func (w world) setValue(t *testing.T, namespace, value string) {
	t.Helper()
	m := mapIn(namespace)
	must(t, w.Change(t.Context(), m, func() { m.Data = map[string]string{"v": value} }))
}

// requests counts the requests for ConfigMaps that match.
func (w world) requests(matches func(harktest.Request) bool) (n int) {
	for _, r := range w.Requests() {
		if r.Resource == "configmaps" && matches(r) {
			n++
		}
	}
	return n
}

func isOpenWatch(r harktest.Request) bool { return r.Verb == "watch" && !r.Ended }

func isListOfAll(r harktest.Request) bool {
	isNarrow := r.Namespace != "" || r.Query.Has("fieldSelector")
	return !isNarrow && (r.Verb == "list" || r.Query.Has("sendInitialEvents"))
}

// withRolesOnly returns the world for an account that may read only the Namespaces of the whole cluster.
func (w world) withRolesOnly(t *testing.T) world {
	return w.forbidding(t, func(r *http.Request) bool { return !strings.HasPrefix(r.URL.Path, "/api/v1/namespaces") })
}

// forbidding returns the world for an account that may not make some requests.
func (w world) forbidding(t *testing.T, isForbidden func(*http.Request) bool) world {
	config := w.Config()
	config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if isForbidden(r) {
			return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody, Request: r}, nil
		}
		return next.RoundTrip(r)
	}))
	var err error
	w.client, err = kube.New(config, kube.Options{})
	must(t, err)
	t.Cleanup(w.client.CloseIdle)
	return w
}

// notingValues returns options for a controller that notes the namespace and the value of each reconcile.
func notingValues(seen *lines) hark.Options[corev1.ConfigMap] {
	return hark.Options[corev1.ConfigMap]{
		Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			if m == nil {
				seen.add(k.Namespace + " gone")
			} else {
				seen.add(k.Namespace + m.Data["v"])
			}
			return hark.Result{}, nil
		}}
}

// inEachPlacement runs a test for a namespace with a watch of its own, and for one that shares the watch of 20 others.
func inEachPlacement(t *testing.T, test func(*testing.T, world)) {
	for name, others := range map[string]int{"own watch": 0, "shared watch": 20, "roles only": 20} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				for n := range others {
					namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("other-", n), Labels: map[string]string{"team": "web"}}}
					must(t, w.Create(t.Context(), namespace))
				}
				if name == "roles only" {
					w = w.withRolesOnly(t)
				}
				test(t, w)
			})
		})
	}
}

func objectsOf(c *hark.Controller[corev1.ConfigMap]) int { return c.Status().Informers[0].Objects }

func TestScope_followsLabelsWithoutADeletion(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w world) {
		w.tenant(t, "stays", true)
		w.tenant(t, "comes", false)
		var seen lines
		c := hark.New(w.managerIn(webTeam), notingValues(&seen))
		start(t, c)
		settle(time.Second)
		seen.want(t, "stays")
		watches, lists := w.requests(isOpenWatch), w.requests(isListOfAll)
		for range 2 {
			w.label(t, "comes", true)
			settle(time.Second)
			seen.want(t, "comes")
			w.setValue(t, "comes", "1")
			settle(time.Second)
			seen.want(t, "comes1")

			w.label(t, "comes", false)
			settle(time.Second)
			w.setValue(t, "comes", "")
			settle(time.Minute)
			seen.want(t, "")
			_, err := hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), hark.Key{Namespace: "comes", Name: "a"})
			_, listErr := hark.List[corev1.ConfigMap](t.Context(), c.Cache(), hark.InNamespace("comes"))
			for _, err := range []error{err, listErr, c.Enqueue(hark.Key{Namespace: "comes", Name: "a"}, 0)} {
				if !errors.Is(err, hark.ErrOutsideSelection) || apierrors.IsNotFound(err) {
					t.Errorf("outside of the scope: %v; want only ErrOutsideSelection", err)
				}
			}
			if objectsOf(c) != 1 || w.requests(isOpenWatch) != watches || w.requests(isListOfAll) != lists {
				t.Errorf("%d objects, %d watches, %d lists of all; want 1, %d and %d",
					objectsOf(c), w.requests(isOpenWatch), w.requests(isListOfAll), watches, lists)
			}
		}
	})
}

func TestScope_keepsANamespaceForItsRunningReconcile(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w world) {
		w.tenant(t, "goes", true)
		var seen lines
		o := notingValues(&seen)
		o.Reconcile = func(ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			time.Sleep(time.Minute)
			_, err := hark.Get[corev1.ConfigMap](ctx, c, k)
			seen.add(fmt.Sprint(err, " ", len(list[corev1.ConfigMap](t, c, hark.InNamespace(k.Namespace)))))
			return hark.Result{}, hark.Permanent(errors.New("no"))
		}
		c := hark.New(w.managerIn(webTeam), o)
		start(t, c)
		settle(time.Second)
		w.label(t, "goes", false)
		settle(time.Hour)
		seen.want(t, "<nil> 1")
		if objectsOf(c) != 0 || len(c.Parked()) != 0 {
			t.Errorf("%d objects and %d parked keys are left", objectsOf(c), len(c.Parked()))
		}
	})
}

func TestScope_losesNoChangeOfANamespaceThatLeavesAndReturnsDuringAReconcile(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w world) {
		w.tenant(t, "flaps", true)
		var seen lines
		o := notingValues(&seen)
		note := o.Reconcile
		o.Reconcile = func(ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			time.Sleep(time.Minute)
			return note(ctx, c, k, m)
		}
		start(t, hark.New(w.managerIn(webTeam), o))
		settle(time.Second)
		w.label(t, "flaps", false)
		settle(time.Second)
		w.setValue(t, "flaps", "1")
		settle(time.Second)
		w.label(t, "flaps", true)
		settle(time.Hour)
		seen.want(t, "flaps, flaps1")
	})
}

func TestScope_aForbiddenNamespaceStopsOnlyItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tenant(t, "allowed", true)
		w.tenant(t, "late", true)
		forbid := func() func() {
			return w.Inject(harktest.Fault{Resource: "secrets", Namespace: "late", Code: http.StatusForbidden})
		}
		grant := forbid()
		var seen lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]()}
		note := o.Reconcile
		o.Reconcile = func(ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			if _, err := hark.List[corev1.Secret](ctx, c, hark.InNamespace(k.Namespace)); err != nil {
				return hark.Result{}, err
			}
			return note(ctx, c, k, m)
		}
		c := hark.New(w.electedManager(t, webTeam), o)
		start(t, c)
		for round, want := range []string{"allowed", ""} {
			settle(time.Minute)
			seen.want(t, want)
			w.setValue(t, "late", fmt.Sprint(round))
			w.setValue(t, "allowed", fmt.Sprint(round))
			settle(time.Minute)
			seen.want(t, fmt.Sprint("allowed", round))
			if reason := c.Status().Informers[1].Reflector.Reason; reason == nil || !strings.Contains(reason.Message, `"late"`) {
				t.Errorf("the status has the reason %v; want the namespace", reason)
			}
			if _, err := hark.Get[corev1.Secret](t.Context(), c.Cache(), hark.Key{Namespace: "late", Name: "s"}); !errors.Is(err, hark.ErrNotSynced) {
				t.Errorf("Get: %v; want ErrNotSynced", err)
			}
			grant()
			settle(13 * time.Second)
			seen.want(t, fmt.Sprint("late", round))

			grant = forbid() // the Role goes first
			w.CloseWatches()
		}
	})
}

func TestScope_aThousandNamespacesShareAWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var reconciles atomic.Int32
		set := informer.NewNamespaceSet()
		start(t, hark.New(w.managerIn(set.Namespaces()), hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				reconciles.Add(1)
				return hark.Result{}, nil
			}}))
		settle(time.Second)
		for n := range 1000 {
			name := fmt.Sprint("ns-", n)
			w.tenant(t, name, false)
			synctest.Wait()
			must(t, set.Set(append(set.Names(), name)...))
			settle(time.Second)
		}
		if watches, lists := w.requests(isOpenWatch), w.requests(isListOfAll); reconciles.Load() != 1000 || watches > 17 || lists > 1 {
			t.Errorf("%d reconciles, %d watches, %d lists of all; want 1000, 17 and 1", reconciles.Load(), watches, lists)
		}
		must(t, set.Set())
		settle(time.Second)
		if watches := w.requests(isOpenWatch); watches > 0 {
			t.Errorf("%d watches are left", watches)
		}
	})
}

// A namespace joins the shared watch by a list of its own, which takes time or fails.
func TestScope_losesNoChangeDuringTheListOfANamespace(t *testing.T) {
	for name, fault := range map[string]harktest.Fault{"slow": {Delay: 5 * time.Second}, "expired": {Code: http.StatusGone, Delay: 5 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				set := informer.NewNamespaceSet()
				var seen lines
				start(t, hark.New(w.managerIn(set.Namespaces()), notingValues(&seen)))
				for _, name := range []string{"changed", "deleted", "others"} {
					w.tenant(t, name, false)
				}
				for n := range 17 {
					must(t, set.Set(append(set.Names(), fmt.Sprint("ns-", n))...))
					settle(time.Second)
				}
				must(t, set.Set(append(set.Names(), "others")...))
				settle(time.Second)
				seen.want(t, "others")

				fault.Verb, fault.Resource, fault.Times = "list", "configmaps", 2
				w.Inject(fault)
				must(t, set.Set(append(set.Names(), "changed", "deleted")...))
				settle(time.Second)
				w.setValue(t, "changed", "1")
				w.setValue(t, "others", "1")
				must(t, w.Delete(t.Context(), mapIn("deleted")))
				settle(time.Second)
				seen.want(t, "others1")
				settle(time.Minute)
				seen.want(t, "changed1")
			})
		})
	}
}

func TestScope_runsTheReadersInOtherNamespaces(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w world) {
		w.tenant(t, "reader", true)
		must(t, w.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "read"}}))
		must(t, w.Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "read", Name: "s"}}))
		var seen lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]()}
		o.Reconcile = func(ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			secrets, err := hark.List[corev1.Secret](ctx, c)
			if err == nil {
				seen.add(fmt.Sprint(len(secrets)))
			}
			return hark.Result{}, err
		}
		start(t, hark.New(w.managerIn(webTeam), o))
		for _, want := range []string{"0", "1", "0"} {
			w.label(t, "read", want == "1")
			settle(time.Minute)
			seen.want(t, want)
		}
	})
}

func TestScope_worksWithAnOptionalKind(t *testing.T) {
	for scope, namespace := range map[string]string{"Namespaced": "a", "Cluster": ""} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.tenant(t, "a", true)
			var seen lines
			c := hark.New(w.managerIn(webTeam), readingWidgets(&seen))
			start(t, c)
			settle(time.Second)
			seen.want(t, "missing")
			must(t, w.Create(t.Context(), widgetDefinition(scope)))
			settle(time.Minute)
			if _, err := hark.Get[widget](t.Context(), c.Cache(), hark.Key{Namespace: namespace, Name: "a"}); !apierrors.IsNotFound(err) {
				t.Errorf("%s: %v; want not found", scope, err)
			}
			seen.mu.Lock()
			defer seen.mu.Unlock()
			if len(seen.all) == 0 || seen.all[len(seen.all)-1] != "not found" {
				t.Errorf("%s: the key has read %q; want not found at the end", scope, seen.all)
			}
		})
	}
}

// warnings adds the warnings of a log to lines.
type warnings struct {
	slog.Handler
	*lines
}

func (w warnings) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (w warnings) WithAttrs([]slog.Attr) slog.Handler               { return w }
func (w warnings) Handle(_ context.Context, r slog.Record) error {
	line, _, _ := strings.Cut(r.Message, ",")
	r.Attrs(func(a slog.Attr) bool {
		line += " " + a.String()
		return true
	})
	w.add(line)
	return nil
}

func TestScope_namesTheFinalizersThatItLeavesAndCleansUpAtTheReturn(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w world) {
		w.tenant(t, "goes", true)
		var seen, logged lines
		o := notingValues(&seen)
		o.Finalizer.Name = "example.com/dns"
		o.Finalizer.Cleanup = func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			seen.add("clean-up")
			return hark.Result{}, nil
		}
		manager := w.managerWith(hark.ManagerOptions{Namespaces: webTeam, Logger: slog.New(warnings{slog.DiscardHandler, &logged})})
		stop := start(t, hark.New(manager, o))
		settle(time.Second)
		seen.want(t, "goes")
		w.label(t, "goes", false)
		settle(time.Second)
		must(t, w.Delete(t.Context(), mapIn("goes")))
		settle(time.Hour)
		seen.want(t, "")
		logged.want(t, "namespace is no longer watched namespace=goes finalizer=example.com/dns count=1 names=a")

		w.label(t, "goes", true)
		settle(time.Second)
		seen.want(t, "clean-up")
		if err := w.Get(t.Context(), mapIn("goes")); !apierrors.IsNotFound(err) {
			t.Errorf("Get: %v; want that the object is gone", err)
		}
		must(t, stop())
	})
}

func TestScope_refusesAnInvalidSelector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := hark.New(newWorld(t).managerIn(informer.LabeledNamespaces("a b")), idle)
		if err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "namespace selector") {
			t.Errorf("Run: %v; want an error about the namespace selector", err)
		}
	})
}

// startShardedReplica starts a process that divides the cache.
func startShardedReplica(t *testing.T, w world, shards int, namespaces informer.Namespaces, o hark.Options[corev1.ConfigMap]) (*hark.Controller[corev1.ConfigMap], func() error) {
	client, err := kube.New(w.Config(), kube.Options{})
	must(t, err)
	t.Cleanup(client.CloseIdle)
	w.client = client
	c := hark.New(w.managerWith(hark.ManagerOptions{Namespaces: namespaces, Replicas: w.dividingElector(t, shards)}), o)
	return c, start(t, c)
}

func TestDivideCache_movesObjectsWithTheirShardsInFewLists(t *testing.T) {
	const tenants = 120
	for _, selector := range []string{"", teamWeb} {
		for _, shards := range []int{3, 32} {
			t.Run(fmt.Sprintf("%d shards, selector %q", shards, selector), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := world{Server: harktest.StartWith(t, harktest.Options{InMemory: true, RequestLimit: 100_000})}
					for n := range tenants {
						w.tenant(t, fmt.Sprint("ns-", n), true)
					}
					o := hark.Options[corev1.ConfigMap]{
						Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
							if _, err := hark.List[corev1.ConfigMap](ctx, c); m == nil || !errors.Is(err, hark.ErrOutsideSelection) {
								t.Errorf("%s: got %v, and a List of all %v; want the object and ErrOutsideSelection", k, m, err)
							}
							return hark.Result{}, nil
						}}
					var live []*hark.Controller[corev1.ConfigMap]
					var stops []func() error
					for n := range 6 {
						if n == 3 {
							w.ForgetRequests()
						}
						c, stop := startShardedReplica(t, w, shards, informer.LabeledNamespaces(selector), o)
						live, stops = append(live, c), append(stops, stop)
						settle(10 * time.Second)
						if n >= 3 {
							must(t, stops[n-3]())
							live = live[1:]
							settle(10 * time.Second)
						}
						total := 0
						for _, c := range live {
							total += objectsOf(c)
						}
						if total != tenants {
							t.Errorf("%d processes have %d objects; want %d", len(live), total, tenants)
						}
					}
					if lists := w.requests(isListOfAll); lists > 15 {
						t.Errorf("the rollout took %d lists; want at most 15", lists)
					}
				})
			})
		}
	}
}

// A further controller begins its first list while its process has no shard, and gets one before the list ends.
func TestDivideCache_syncsIfAShardComesDuringTheFirstList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tenant(t, "a", false)
		w.Inject(harktest.Fault{Resource: "configmaps", Times: 1, Delay: 10 * time.Second})
		var seen lines
		elector := w.dividingElector(t, 2)
		start(t, hark.New(w.managerWith(hark.ManagerOptions{Replicas: elector}), notingValues(&seen)))
		membership.Join(elector, func(_ context.Context, term *membership.Term) { <-term.Ending() }).SetReady(nil)
		settle(time.Minute)
		seen.want(t, "a")
	})
}

func TestScope_aReplicaWithoutAnyRoleLeavesTheLeaseToAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tenant(t, "a", true)
		var seen lines
		for _, account := range []world{w.forbidding(t, isForConfigMaps), w} {
			start(t, hark.New(account.electedManager(t, webTeam), notingValues(&seen)))
			settle(time.Minute)
		}
		seen.want(t, "a")
	})
}

func isForConfigMaps(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/configmaps") }

func TestScope_aFailingNamespaceDoesNotKeepAReplicaFromWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tenant(t, "broken", true)
		w.tenant(t, "sound", true)
		repair := w.Inject(harktest.Fault{Resource: "configmaps", Namespace: "broken", Code: http.StatusInternalServerError})
		var seen lines
		start(t, hark.New(w.electedManager(t, webTeam), notingValues(&seen)))
		settle(time.Minute)
		seen.want(t, "sound")
		repair()
		settle(time.Minute)
		seen.want(t, "broken")
	})
}

// The server's cache may be behind the state that this process, or the last holder of a Lease, has handled.
func TestScope_listsALateNamespaceConsistentlyAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var seen lines
		start(t, hark.New(w.managerIn(webTeam), notingValues(&seen)))
		settle(time.Second)
		w.Inject(harktest.Fault{Resource: "configmaps", Code: http.StatusInternalServerError, Times: 2})
		w.tenant(t, "late", true)
		settle(time.Minute)
		seen.want(t, "late")
		if n := w.requests(func(r harktest.Request) bool { return r.Query.Get("resourceVersion") == "0" }); n > 0 {
			t.Errorf("%d requests accept any version", n)
		}
	})
}

func TestDivideCache_replicasWithoutARoleDoNotPassAShardBackAndForth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tenants = 8 // enough for both shards
		w := newWorld(t)
		var controllers []*hark.Controller[corev1.ConfigMap]
		for _, account := range []world{w, w.forbidding(t, isForConfigMaps), w.forbidding(t, isForConfigMaps)} {
			manager := account.managerWith(hark.ManagerOptions{Namespaces: webTeam, Replicas: account.dividingElector(t, 2)})
			controllers = append(controllers, hark.New(manager, notingValues(new(lines))))
			start(t, controllers[len(controllers)-1])
			settle(10 * time.Second)
		}
		for n := range tenants {
			w.tenant(t, fmt.Sprint("ns-", n), true)
		}
		settle(time.Minute)
		if got := objectsOf(controllers[0]); got != tenants {
			t.Errorf("the replica with the rights has %d objects; want %d", got, tenants)
		}
	})
}

func TestDivideCache_takesOneListForTheOnlyShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := world{Server: harktest.StartWith(t, harktest.Options{InMemory: true})}
		w.tenant(t, "shop", true)
		c, stop := startShardedReplica(t, w, 1, informer.Namespaces{}, hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, nil
			}})
		settle(10 * time.Second)
		if lists, objects := w.requests(isListOfAll), objectsOf(c); lists != 1 || objects != 1 {
			t.Errorf("%d lists and %d objects; want one of each", lists, objects)
		}
		must(t, stop())
	})
}

func TestTerm_keepsItsLeaseWhileHandlersFinishALongList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tenant(t, "shop", true)
		for n := range 20 {
			m := mapIn("shop")
			m.Name = fmt.Sprint("large-", n)
			m.Data = map[string]string{"v": strings.Repeat("x", 10_000)}
			must(t, w.Create(t.Context(), m))
		}
		startReplica := func(handlerTime time.Duration) (*hark.Controller[corev1.ConfigMap], func() error) {
			elector, err := replicas.New(w.client, replicas.Options{Name: "test", Logger: quiet})
			must(t, err)
			manager := w.managerWith(hark.ManagerOptions{Replicas: elector})
			c := hark.New(manager, hark.Options[corev1.ConfigMap]{
				Filter: func(_, m *corev1.ConfigMap) bool {
					if m.Data["v"] == "slow" {
						time.Sleep(handlerTime)
					}
					return true
				},
				Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
					return hark.Result{}, nil
				}})
			stop := start(t, c)
			settle(5 * time.Second)
			return c, stop
		}
		_, stopHolder := startReplica(0)
		next, stopNext := startReplica(28 * time.Second)
		w.Inject(harktest.Fault{Resource: "configmaps", BytesPerSecond: 10_000})            // a list takes 20 s
		w.Inject(harktest.Fault{Resource: "configmaps", Verb: "list", Times: 1, Code: 500}) // the proof fails
		w.setValue(t, "shop", "slow")
		settle(time.Millisecond)
		must(t, stopHolder())
		for second := range 30 {
			settle(time.Second)
			l := next.Status().Replicas.Leases[0]
			if l.Reason == "NotSynced" || l.Working != (second >= 27) {
				t.Errorf("after %d s: %+v; want a ready process that works after 28 s", second+1, l)
			}
		}
		must(t, stopNext())
	})
}

// Each namespace has its own watch of the optional kind, and they notice the change one after the other.
func TestScope_followsAnOptionalKindInEachNamespaceAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for _, name := range []string{"quick", "slow", "forbidden"} {
			w.tenant(t, name, true)
		}
		w = w.forbidding(t, func(r *http.Request) bool {
			if strings.HasSuffix(r.URL.Path, "/slow/widgetry") {
				time.Sleep(200 * time.Millisecond)
			}
			return strings.HasSuffix(r.URL.Path, "/forbidden/widgetry")
		})
		var seen lines
		o := readingWidgets(&seen)
		o.FieldSelector = "metadata.namespace=slow"
		start(t, hark.New(w.managerIn(webTeam), o))
		settle(time.Second)
		seen.want(t, "missing")

		definition := widgetDefinition("Namespaced")
		must(t, w.Create(t.Context(), definition))
		settle(2 * time.Second)
		seen.wantLast(t, "not found")
		settle(time.Hour)
		must(t, w.Delete(t.Context(), definition))
		settle(2 * time.Second)
		seen.wantLast(t, "missing")
	})
}

// wantLast takes the lines, and compares the newest one.
func (l *lines) wantLast(t *testing.T, want string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) == 0 || l.all[len(l.all)-1] != want {
		t.Errorf("got %q; want %q at the end", l.all, want)
	}
	l.all = nil
}

func TestDivideCache_listsOnlyTheNamespaceThatGetsTheLabel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for n := range 20 {
			w.tenant(t, fmt.Sprint("early-", n), true)
		}
		var seen lines
		startShardedReplica(t, w, 4, webTeam, notingValues(&seen))
		settle(time.Minute)
		seen = lines{}
		w.ForgetRequests()
		for n := range 3 {
			name := fmt.Sprint("late-", n)
			w.tenant(t, name, true)
			settle(100 * time.Millisecond)
			seen.want(t, name)
		}
		settle(time.Minute)
		if lists := w.requests(isListOfAll); lists > 0 {
			t.Errorf("the labels took %d lists of all namespaces; want none", lists)
		}
	})
}

// A kube-apiserver that starts forbids all requests until it has read the roles.
func TestScope_keepsItsNamespacesAndWatchesIfTheServerForbidsAllForAMoment(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w world) {
		w.tenant(t, "a", true)
		var seen lines
		start(t, hark.New(w.managerIn(webTeam), notingValues(&seen)))
		settle(time.Minute)
		seen.want(t, "a")
		before := w.requests(isOpenWatch)
		for range 2 {
			lift := w.Inject(harktest.Fault{Code: http.StatusForbidden})
			w.CloseWatches()
			settle(3 * time.Second)
			lift()
			settle(time.Hour)
			seen.want(t, "")
			if after := w.requests(isOpenWatch); after != before {
				t.Errorf("%d watches are open; want %d as before", after, before)
			}
		}
	})
}

func TestScope_waitsForAMissingKindWithOneWatchOfDefinitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for _, name := range []string{"a", "b", "c"} {
			w.tenant(t, name, true)
		}
		var seen lines
		start(t, hark.New(w.managerIn(webTeam), readingWidgets(&seen)))
		settle(time.Hour)
		seen.want(t, "missing, missing, missing")
		watches := 0
		for _, r := range w.Requests() {
			if r.Resource == "customresourcedefinitions" && isOpenWatch(r) {
				watches++
			}
		}
		if watches != 1 {
			t.Errorf("%d watches of definitions are open; want 1", watches)
		}
		must(t, w.Create(t.Context(), widgetDefinition("Namespaced")))
		settle(2 * time.Second)
		seen.wantLast(t, "not found")
	})
}

func TestScope_tellsAStartingServerFromAnOptionalKindWithRolesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for n := range 20 {
			w.tenant(t, fmt.Sprint("ns-", n), true)
		}
		var isStarting atomic.Bool
		w = w.forbidding(t, func(r *http.Request) bool {
			return isStarting.Load() || r.URL.Path == "/apis/example.com/v1/widgetry"
		})
		var seen lines
		o := readingWidgets(&seen)
		o.FieldSelector = "metadata.namespace=ns-0"
		start(t, hark.New(w.managerIn(webTeam), o))
		settle(100 * time.Millisecond)
		seen.want(t, "missing")

		isStarting.Store(true)
		settle(2 * time.Second)
		isStarting.Store(false)
		settle(time.Hour)
		seen.want(t, "")

		must(t, w.Create(t.Context(), widgetDefinition("Namespaced")))
		settle(2 * time.Second)
		seen.wantLast(t, "not found")
	})
}
