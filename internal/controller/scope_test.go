package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

const teamWeb = "team=web"

var webTeam = informer.LabeledNamespaces(teamWeb)

// dividingElector returns an Elector that divides the cache.
func dividingElector(t *testing.T, w rig.Rig, shards int) *replicas.Elector {
	elector, err := replicas.New(w.Client, replicas.Options{
		Namespace:   "default",
		Name:        "test",
		Shards:      shards,
		ByNamespace: true,
		DivideCache: true,
		Logger:      rig.Quiet,
	})
	rig.Must(t, err)
	return elector
}

// createTenant creates a namespace with the ConfigMap a. If labelled is set,
// webTeam selects the namespace.
func createTenant(t *testing.T, w rig.Rig, name string, labelled bool) {
	t.Helper()
	rig.Must(t, w.Create(t.Context(), &corev1.Namespace{Name: name}))
	rig.Must(t, w.Create(t.Context(), mapIn(name)))
	labelTenant(t, w, name, labelled)
}

func mapIn(namespace string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: namespace, Name: "a"}
}

func labelTenant(t *testing.T, w rig.Rig, name string, labelled bool) {
	t.Helper()
	namespace := &corev1.Namespace{Name: name}
	rig.Must(t, w.Change(t.Context(), namespace, func() {
		namespace.Labels = nil
		if labelled {
			namespace.Labels = map[string]string{"team": "web"}
		}
	}))
}

func setValue(t *testing.T, w rig.Rig, namespace, value string) {
	t.Helper()
	m := mapIn(namespace)
	rig.Must(t, w.Change(t.Context(), m, func() { m.Data = map[string]string{"v": value} }))
}

func isOpenWatch(r harktest.Request) bool { return r.Verb == "watch" && !r.Ended }

func isListOfAll(r harktest.Request) bool {
	isNarrow := r.Namespace != "" || r.Query.Has("fieldSelector")
	return !isNarrow && (r.Verb == "list" || r.Query.Has("sendInitialEvents"))
}

// withRolesOnly returns the rig for an account whose only cluster-wide
// permission is for the Namespaces themselves.
func withRolesOnly(w rig.Rig) rig.Rig {
	return forbidding(w, func(r *http.Request) bool {
		return !strings.HasPrefix(r.URL.Path, "/api/v1/namespaces")
	})
}

// forbidding returns the rig for an account that may not make some requests.
func forbidding(w rig.Rig, isForbidden func(*http.Request) bool) rig.Rig {
	return w.Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if isForbidden(r) {
			return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody, Request: r}, nil
		}
		return next.RoundTrip(r)
	})
}

// notingValues returns options for a controller that notes the namespace and the value of each reconcile.
func notingValues(seen *rig.Lines) hark.Options[corev1.ConfigMap] {
	return hark.Options[corev1.ConfigMap]{
		Reconcile: func(
			_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
		) (hark.Result, error) {
			if m == nil {
				seen.Add(k.Namespace + " gone")
			} else {
				seen.Add(k.Namespace + m.Data["v"])
			}
			return hark.Result{}, nil
		},
	}
}

// inEachPlacement runs a test for each way in which a namespace may be watched.
// Alone, it has a watch of its own. Beside 20 others, which is more than
// placement.MaxOwnWatches, it shares their watch, unless RBAC forbids that.
func inEachPlacement(t *testing.T, test func(*testing.T, rig.Rig)) {
	for name, others := range map[string]int{"own watch": 0, "shared watch": 20, "roles only": 20} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				for n := range others {
					namespace := &corev1.Namespace{
						Name:   fmt.Sprint("other-", n),
						Labels: map[string]string{"team": "web"},
					}
					rig.Must(t, w.Create(t.Context(), namespace))
				}
				if name == "roles only" {
					w = withRolesOnly(w)
				}
				test(t, w)
			})
		})
	}
}

func objectsOf(c *hark.Controller[corev1.ConfigMap]) int {
	return opaque.Unwrap(c).Status().Informers[0].Objects
}

func TestScope_followsLabelsWithoutADeletion(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w rig.Rig) {
		createTenant(t, w, "stays", true)
		createTenant(t, w, "comes", false)

		var seen rig.Lines
		c := hark.New(rig.ManagerIn(w, webTeam), notingValues(&seen))
		rig.Start(t, c)
		rig.Settle(time.Second)
		seen.Want(t, "stays")

		watches, lists := rig.CountMapRequests(w, isOpenWatch), rig.CountMapRequests(w, isListOfAll)
		for range 2 {
			labelTenant(t, w, "comes", true)
			rig.Settle(time.Second)
			seen.Want(t, "comes")

			setValue(t, w, "comes", "1")
			rig.Settle(time.Second)
			seen.Want(t, "comes1")

			labelTenant(t, w, "comes", false)
			rig.Settle(time.Second)
			setValue(t, w, "comes", "")
			rig.Settle(time.Minute)
			seen.Want(t, "")

			_, err := hark.Get[corev1.ConfigMap](
				t.Context(), c.Cache(), hark.Key{Namespace: "comes", Name: "a"})
			_, listErr := hark.List[corev1.ConfigMap](t.Context(), c.Cache(), hark.InNamespace("comes"))
			for _, err := range []error{err, listErr, c.Enqueue(hark.Key{Namespace: "comes", Name: "a"}, 0)} {
				if !errors.Is(err, hark.ErrOutsideSelection) || apierrors.IsNotFound(err) {
					t.Errorf("outside of the scope: %v; want only ErrOutsideSelection", err)
				}
			}

			if objectsOf(c) != 1 ||
				rig.CountMapRequests(w, isOpenWatch) != watches ||
				rig.CountMapRequests(w, isListOfAll) != lists {
				t.Errorf("%d objects, %d watches, %d lists of all; want 1, %d and %d",
					objectsOf(c), rig.CountMapRequests(w, isOpenWatch), rig.CountMapRequests(w, isListOfAll),
					watches, lists)
			}
		}
	})
}

func TestScope_keepsANamespaceForItsRunningReconcile(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w rig.Rig) {
		createTenant(t, w, "goes", true)

		var seen rig.Lines
		o := notingValues(&seen)
		o.Reconcile = func(
			ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			time.Sleep(time.Minute)
			_, err := hark.Get[corev1.ConfigMap](ctx, c, k)
			seen.Add(fmt.Sprint(err, " ", len(rig.List[corev1.ConfigMap](t, c, hark.InNamespace(k.Namespace)))))
			return hark.Result{}, hark.Permanent(errors.New("no"))
		}
		c := hark.New(rig.ManagerIn(w, webTeam), o)
		rig.Start(t, c)
		rig.Settle(time.Second)

		labelTenant(t, w, "goes", false)
		rig.Settle(time.Hour)
		seen.Want(t, "<nil> 1")
		if objectsOf(c) != 0 || len(c.Parked()) != 0 {
			t.Errorf("%d objects and %d parked keys are left", objectsOf(c), len(c.Parked()))
		}
	})
}

func TestScope_losesNoChangeOfANamespaceThatLeavesAndReturnsDuringAReconcile(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w rig.Rig) {
		createTenant(t, w, "flaps", true)

		var seen rig.Lines
		o := notingValues(&seen)
		note := o.Reconcile
		o.Reconcile = func(
			ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
		) (hark.Result, error) {
			time.Sleep(time.Minute)
			return note(ctx, c, k, m)
		}
		rig.Start(t, hark.New(rig.ManagerIn(w, webTeam), o))
		rig.Settle(time.Second)

		labelTenant(t, w, "flaps", false)
		rig.Settle(time.Second)
		setValue(t, w, "flaps", "1")
		rig.Settle(time.Second)
		labelTenant(t, w, "flaps", true)
		rig.Settle(time.Hour)
		seen.Want(t, "flaps, flaps1")
	})
}

func TestScope_aForbiddenNamespaceStopsOnlyItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "allowed", true)
		createTenant(t, w, "late", true)
		forbid := func() func() {
			return w.Inject(harktest.Fault{Resource: "secrets", Namespace: "late", Code: http.StatusForbidden})
		}
		grant := forbid()

		var seen rig.Lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]()}
		note := o.Reconcile
		o.Reconcile = func(
			ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
		) (hark.Result, error) {
			if _, err := hark.List[corev1.Secret](ctx, c, hark.InNamespace(k.Namespace)); err != nil {
				return hark.Result{}, err
			}
			return note(ctx, c, k, m)
		}
		c := hark.New(rig.ElectedManager(t, w, webTeam), o)
		rig.Start(t, c)

		for round, want := range []string{"allowed", ""} {
			rig.Settle(time.Minute)
			seen.Want(t, want)

			setValue(t, w, "late", fmt.Sprint(round))
			setValue(t, w, "allowed", fmt.Sprint(round))
			rig.Settle(time.Minute)
			seen.Want(t, fmt.Sprint("allowed", round))

			if reason := opaque.Unwrap(c).Status().Informers[1].Reflector.Reason; reason == nil ||
				!strings.Contains(reason.Message, `"late"`) {
				t.Errorf("the status has the reason %v; want the namespace", reason)
			}
			if _, err := hark.Get[corev1.Secret](
				t.Context(), c.Cache(), hark.Key{Namespace: "late", Name: "s"},
			); !errors.Is(err, hark.ErrNotSynced) {
				t.Errorf("Get: %v; want ErrNotSynced", err)
			}

			grant()
			// A failing namespace is retried after at most 10 s, plus jitter.
			rig.Settle(13 * time.Second)
			seen.DropRepeats() // its wait ends, and its namespace opens
			seen.Want(t, fmt.Sprint("late", round))

			// In the next round, the namespace loses a permission that it had.
			grant = forbid()
			w.CloseWatches()
		}
	})
}

func TestScope_aThousandNamespacesShareAWatch(t *testing.T) {
	randtest.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var reconciles atomic.Int32
		set := informer.NewNamespaceSet()
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				reconciles.Add(1)
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)

		for n := range 1000 {
			name := fmt.Sprint("ns-", n)
			createTenant(t, w, name, false)
			synctest.Wait()
			rig.Must(t, set.Set(append(set.Names(), name)...))
			rig.Settle(time.Second)
		}

		// There may be placement.MaxOwnWatches watches, and the shared one.
		if watches, lists := rig.CountMapRequests(w, isOpenWatch),
			rig.CountMapRequests(w, isListOfAll); reconciles.Load() != 1000 ||
			watches > 17 || lists > 1 {
			t.Errorf("%d reconciles, %d watches, %d lists of all; want 1000, 17 and 1",
				reconciles.Load(), watches, lists)
		}

		rig.Must(t, set.Set())
		rig.Settle(time.Second)
		if watches := rig.CountMapRequests(w, isOpenWatch); watches > 0 {
			t.Errorf("%d watches are left", watches)
		}
	})
}

// A namespace joins the shared watch by a list of its own, which takes time or fails.
func TestScope_losesNoChangeDuringTheListOfANamespace(t *testing.T) {
	for name, fault := range map[string]harktest.Fault{
		"slow":    {Delay: 5 * time.Second},
		"expired": {Code: http.StatusGone, Delay: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				set := informer.NewNamespaceSet()
				var seen rig.Lines
				rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), notingValues(&seen)))
				for _, name := range []string{"changed", "deleted", "others"} {
					createTenant(t, w, name, false)
				}

				// One namespace more than placement.MaxOwnWatches starts the shared
				// watch.
				for n := range 17 {
					rig.Must(t, set.Set(append(set.Names(), fmt.Sprint("ns-", n))...))
					rig.Settle(time.Second)
				}
				rig.Must(t, set.Set(append(set.Names(), "others")...))
				rig.Settle(time.Second)
				seen.Want(t, "others")

				fault.Verb, fault.Resource, fault.Times = "list", "configmaps", 2
				w.Inject(fault)
				rig.Must(t, set.Set(append(set.Names(), "changed", "deleted")...))
				rig.Settle(time.Second)
				setValue(t, w, "changed", "1")
				setValue(t, w, "others", "1")
				rig.Must(t, w.Delete(t.Context(), mapIn("deleted")))
				rig.Settle(time.Second)
				seen.Want(t, "others1")

				rig.Settle(time.Minute)
				seen.Want(t, "changed1")
			})
		})
	}
}

func TestScope_runsTheReadersInOtherNamespaces(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w rig.Rig) {
		createTenant(t, w, "reader", true)
		rig.Must(t, w.Create(t.Context(), &corev1.Namespace{Name: "read"}))
		rig.Must(t, w.Create(t.Context(), &corev1.Secret{
			Namespace: "read", Name: "s",
		}))

		var seen rig.Lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]()}
		o.Reconcile = func(
			ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			secrets, err := hark.List[corev1.Secret](ctx, c)
			if err == nil {
				seen.Add(fmt.Sprint(len(secrets)))
			}
			return hark.Result{}, err
		}
		rig.Start(t, hark.New(rig.ManagerIn(w, webTeam), o))

		for _, want := range []string{"0", "1", "0"} {
			labelTenant(t, w, "read", want == "1")
			rig.Settle(time.Minute)
			seen.Want(t, want)
		}
	})
}

func TestScope_worksWithAnOptionalKind(t *testing.T) {
	for scope, namespace := range map[string]string{"Namespaced": "a", "Cluster": ""} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			createTenant(t, w, "a", true)

			var seen rig.Lines
			c := hark.New(rig.ManagerIn(w, webTeam), readingWidgets(&seen))
			rig.Start(t, c)
			rig.Settle(time.Second)
			seen.Want(t, "missing")

			rig.Must(t, w.Create(t.Context(), rig.WidgetDefinition(scope)))
			rig.Settle(time.Minute)
			if _, err := hark.Get[rig.Widget](
				t.Context(), c.Cache(), hark.Key{Namespace: namespace, Name: "a"},
			); !apierrors.IsNotFound(err) {
				t.Errorf("%s: %v; want not found", scope, err)
			}
			if all := seen.All(); len(all) == 0 || all[len(all)-1] != "not found" {
				t.Errorf("%s: the key has read %q; want not found at the end", scope, all)
			}
		})
	}
}

func TestScope_namesTheFinalizersThatItLeavesAndCleansUpAtTheReturn(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w rig.Rig) {
		createTenant(t, w, "goes", true)

		var seen, logged rig.Lines
		o := notingValues(&seen)
		o.Finalizer.Name = "example.com/dns"
		o.Finalizer.Cleanup = func(
			context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap,
		) (hark.Result, error) {
			seen.Add("cleanup")
			return hark.Result{}, nil
		}
		manager := w.ManagerWith(hark.ManagerOptions{Namespaces: webTeam, Logger: rig.LogWarningsTo(&logged)})
		stop := rig.Start(t, hark.New(manager, o))
		rig.Settle(time.Second)
		seen.Want(t, "goes")

		labelTenant(t, w, "goes", false)
		rig.Settle(time.Second)
		rig.Must(t, w.Delete(t.Context(), mapIn("goes")))
		rig.Settle(time.Hour)
		seen.Want(t, "")
		logged.Want(t,
			"namespace is no longer watched namespace=goes finalizer=example.com/dns count=1 names=a")

		labelTenant(t, w, "goes", true)
		rig.Settle(time.Second)
		seen.Want(t, "cleanup")
		if err := w.Get(t.Context(), mapIn("goes")); !apierrors.IsNotFound(err) {
			t.Errorf("Get: %v; want that the object is gone", err)
		}
		rig.Must(t, stop())
	})
}

func TestScope_refusesAnInvalidSelector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := hark.New(rig.ManagerIn(rig.New(t), informer.LabeledNamespaces("a b")), rig.Idle)
		if err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "namespace selector") {
			t.Errorf("Run: %v; want an error about the namespace selector", err)
		}
	})
}

// startShardedReplica starts a process that divides the cache.
func startShardedReplica(
	t *testing.T, w rig.Rig, shards int,
	namespaces informer.Namespaces, o hark.Options[corev1.ConfigMap],
) (*hark.Controller[corev1.ConfigMap], func() error) {
	w.Client = rig.Connect(t, w.Config())
	c := hark.New(w.ManagerWith(hark.ManagerOptions{
		Namespaces: namespaces,
		Replicas:   dividingElector(t, w, shards),
	}), o)
	return c, rig.Start(t, c)
}

func TestDivideCache_movesObjectsWithTheirShardsInFewLists(t *testing.T) {
	randtest.SkipIfShort(t)
	const tenants = 120
	for _, selector := range []string{"", teamWeb} {
		for _, shards := range []int{3, 32} {
			t.Run(fmt.Sprintf("%d shards, selector %q", shards, selector), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := rig.NewWith(t, harktest.Options{InMemory: true, RequestLimit: 100_000})
					for n := range tenants {
						createTenant(t, w, fmt.Sprint("ns-", n), true)
					}

					o := hark.Options[corev1.ConfigMap]{
						Reconcile: func(
							ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
						) (hark.Result, error) {
							if _, err := hark.List[corev1.ConfigMap](ctx, c); m == nil ||
								!errors.Is(err, hark.ErrOutsideSelection) {
								t.Errorf("%s: got %v, and a List of all %v; "+
									"want the object and ErrOutsideSelection",
									k, m, err)
							}
							return hark.Result{}, nil
						},
					}

					// Three replicas start, and a rolling update then replaces them one
					// by one. Only the lists of that rollout are counted.
					var live []*hark.Controller[corev1.ConfigMap]
					var stops []func() error
					for n := range 6 {
						if n == 3 {
							w.ForgetRequests()
						}
						c, stop := startShardedReplica(t, w, shards, informer.LabeledNamespaces(selector), o)
						live, stops = append(live, c), append(stops, stop)
						rig.Settle(10 * time.Second)
						if n >= 3 {
							rig.Must(t, stops[n-3]())
							live = live[1:]
							rig.Settle(10 * time.Second)
						}

						total := 0
						for _, c := range live {
							total += objectsOf(c)
						}
						if total != tenants {
							t.Errorf("%d processes have %d objects; want %d", len(live), total, tenants)
						}
					}

					if lists := rig.CountMapRequests(w, isListOfAll); lists > 15 {
						t.Errorf("the rollout took %d lists; want at most 15", lists)
					}
				})
			})
		}
	}
}

// A further controller begins its first list while its process has no shard,
// and gets one before the list ends.
func TestDivideCache_syncsIfAShardComesDuringTheFirstList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "a", false)
		w.Inject(harktest.Fault{Resource: "configmaps", Times: 1, Delay: 10 * time.Second})

		var seen rig.Lines
		elector := dividingElector(t, w, 2)
		rig.Start(t, hark.New(w.ManagerWith(hark.ManagerOptions{Replicas: elector}), notingValues(&seen)))

		// This member stands for a controller that is ready, so the process takes
		// the Leases.
		opaque.Unwrap(elector).Join(func(_ context.Context, term membership.Term) {
			<-term.Ending()
		}).SetReady(nil)
		rig.Settle(time.Minute)
		seen.Want(t, "a")
	})
}

func TestScope_aReplicaWithoutAnyRoleLeavesTheLeaseToAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "a", true)

		var seen rig.Lines
		for _, account := range []rig.Rig{forbidding(w, isForConfigMaps), w} {
			rig.Start(t, hark.New(rig.ElectedManager(t, account, webTeam), notingValues(&seen)))
			rig.Settle(time.Minute)
		}
		seen.Want(t, "a")
	})
}

func isForConfigMaps(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/configmaps") }

func TestScope_aFailingNamespaceDoesNotKeepAReplicaFromWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "broken", true)
		createTenant(t, w, "sound", true)
		repair := w.Inject(harktest.Fault{
			Resource: "configmaps", Namespace: "broken", Code: http.StatusInternalServerError,
		})

		var seen rig.Lines
		rig.Start(t, hark.New(rig.ElectedManager(t, w, webTeam), notingValues(&seen)))
		rig.Settle(time.Minute)
		seen.Want(t, "sound")

		repair()
		rig.Settle(time.Minute)
		seen.Want(t, "broken")
	})
}

// The server's cache may be behind the state that this process, or the last holder of a Lease, has handled.
func TestScope_listsALateNamespaceConsistentlyAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var seen rig.Lines
		rig.Start(t, hark.New(rig.ManagerIn(w, webTeam), notingValues(&seen)))
		rig.Settle(time.Second)

		w.Inject(harktest.Fault{Resource: "configmaps", Code: http.StatusInternalServerError, Times: 2})
		createTenant(t, w, "late", true)
		rig.Settle(time.Minute)
		seen.Want(t, "late")

		if n := rig.CountMapRequests(w, func(r harktest.Request) bool {
			return r.Query.Get("resourceVersion") == "0"
		}); n > 0 {
			t.Errorf("%d requests accept any version", n)
		}
	})
}

func TestDivideCache_replicasWithoutARoleDoNotPassAShardBackAndForth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tenants = 8 // enough for both shards
		w := rig.New(t)
		var controllers []*hark.Controller[corev1.ConfigMap]
		for _, account := range []rig.Rig{w, forbidding(w, isForConfigMaps), forbidding(w, isForConfigMaps)} {
			manager := account.ManagerWith(hark.ManagerOptions{
				Namespaces: webTeam,
				Replicas:   dividingElector(t, account, 2),
			})
			controllers = append(controllers, hark.New(manager, notingValues(new(rig.Lines))))
			rig.Start(t, controllers[len(controllers)-1])
			rig.Settle(10 * time.Second)
		}

		for n := range tenants {
			createTenant(t, w, fmt.Sprint("ns-", n), true)
		}
		rig.Settle(time.Minute)
		if got := objectsOf(controllers[0]); got != tenants {
			t.Errorf("the replica with the rights has %d objects; want %d", got, tenants)
		}
	})
}

func TestDivideCache_takesOneListForTheOnlyShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.NewWith(t, harktest.Options{InMemory: true})
		createTenant(t, w, "shop", true)
		c, stop := startShardedReplica(t, w, 1, informer.Namespaces{}, hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, nil
			},
		})
		rig.Settle(10 * time.Second)

		if lists, objects := rig.CountMapRequests(w, isListOfAll), objectsOf(c); lists != 1 || objects != 1 {
			t.Errorf("%d lists and %d objects; want one of each", lists, objects)
		}
		rig.Must(t, stop())
	})
}

func TestTerm_keepsItsLeaseWhileHandlersFinishALongList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "shop", true)
		for n := range 20 {
			m := mapIn("shop")
			m.Name = fmt.Sprint("large-", n)
			m.Data = map[string]string{"v": strings.Repeat("x", 10_000)}
			rig.Must(t, w.Create(t.Context(), m))
		}

		startReplica := func(handlerTime time.Duration) (*hark.Controller[corev1.ConfigMap], func() error) {
			elector, err := replicas.New(w.Client, replicas.Options{
				Namespace: "default", Name: "test", Logger: rig.Quiet,
			})
			rig.Must(t, err)
			manager := w.ManagerWith(hark.ManagerOptions{Replicas: elector})
			c := hark.New(manager, hark.Options[corev1.ConfigMap]{
				Filter: func(_, m *corev1.ConfigMap) bool {
					if m.Data["v"] == "slow" {
						time.Sleep(handlerTime)
					}
					return true
				},
				Reconcile: func(
					context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap,
				) (hark.Result, error) {
					return hark.Result{}, nil
				},
			})
			stop := rig.Start(t, c)
			rig.Settle(5 * time.Second)
			return c, stop
		}

		_, stopHolder := startReplica(0)
		next, stopNext := startReplica(28 * time.Second)

		w.Inject(harktest.Fault{Resource: "configmaps", BytesPerSecond: 10_000})            // a list takes 20 s
		w.Inject(harktest.Fault{Resource: "configmaps", Verb: "list", Times: 1, Code: 500}) // the proof fails
		setValue(t, w, "shop", "slow")
		rig.Settle(time.Millisecond)
		rig.Must(t, stopHolder())

		for second := range 30 {
			rig.Settle(time.Second)
			l := opaque.Unwrap(next).Status().Replicas.Leases[0]
			if l.Reason == "NotSynced" || l.Working != (second >= 27) {
				t.Errorf("after %d s: %+v; want a ready process that works after 28 s", second+1, l)
			}
		}
		rig.Must(t, stopNext())
	})
}

// Each namespace has its own watch of the optional kind, and they notice the change one after the other.
func TestScope_followsAnOptionalKindInEachNamespaceAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for _, name := range []string{"quick", "slow", "forbidden"} {
			createTenant(t, w, name, true)
		}
		w = forbidding(w, func(r *http.Request) bool {
			if strings.HasSuffix(r.URL.Path, "/slow/widgetry") {
				time.Sleep(200 * time.Millisecond)
			}
			return strings.HasSuffix(r.URL.Path, "/forbidden/widgetry")
		})

		var seen rig.Lines
		o := readingWidgets(&seen)
		o.FieldSelector = "metadata.namespace=slow"
		rig.Start(t, hark.New(rig.ManagerIn(w, webTeam), o))
		rig.Settle(time.Second)
		seen.Want(t, "missing")

		// With jitter, the next retry may come 1.9 s from now. If it takes over an
		// earlier answer of another namespace, the one that finds the CRD follows within
		// 3.9 s. The slow namespace needs another 0.2 s.
		definition := rig.WidgetDefinition("Namespaced")
		rig.Must(t, w.Create(t.Context(), definition))
		rig.Settle(6500 * time.Millisecond)
		seen.WantLast(t, "not found")

		rig.Settle(time.Hour)
		rig.Must(t, w.Delete(t.Context(), definition))
		rig.Settle(2 * time.Second)
		seen.WantLast(t, "missing")
	})
}

func TestDivideCache_listsOnlyTheNamespaceThatGetsTheLabel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for n := range 20 {
			createTenant(t, w, fmt.Sprint("early-", n), true)
		}

		var seen rig.Lines
		startShardedReplica(t, w, 4, webTeam, notingValues(&seen))
		rig.Settle(time.Minute)

		seen = rig.Lines{}
		w.ForgetRequests()
		for n := range 3 {
			name := fmt.Sprint("late-", n)
			createTenant(t, w, name, true)
			rig.Settle(100 * time.Millisecond)
			seen.Want(t, name)
		}

		rig.Settle(time.Minute)
		if lists := rig.CountMapRequests(w, isListOfAll); lists > 0 {
			t.Errorf("the labels took %d lists of all namespaces; want none", lists)
		}
	})
}

// A kube-apiserver that starts forbids all requests until it has read the roles.
func TestScope_keepsItsNamespacesAndWatchesIfTheServerForbidsAllForAMoment(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, w rig.Rig) {
		createTenant(t, w, "a", true)

		var seen rig.Lines
		rig.Start(t, hark.New(rig.ManagerIn(w, webTeam), notingValues(&seen)))
		rig.Settle(time.Minute)
		seen.Want(t, "a")

		before := rig.CountMapRequests(w, isOpenWatch)
		for range 2 {
			lift := w.Inject(harktest.Fault{Code: http.StatusForbidden})
			w.CloseWatches()
			rig.Settle(3 * time.Second)
			lift()
			rig.Settle(time.Hour)
			seen.Want(t, "")
			if after := rig.CountMapRequests(w, isOpenWatch); after != before {
				t.Errorf("%d watches are open; want %d as before", after, before)
			}
		}
	})
}

func TestScope_tellsAStartingServerFromAnOptionalKindWithRolesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for n := range 20 {
			createTenant(t, w, fmt.Sprint("ns-", n), true)
		}
		var isStarting atomic.Bool
		w = forbidding(w, func(r *http.Request) bool {
			return isStarting.Load() || r.URL.Path == "/apis/example.com/v1/widgetry"
		})

		var seen rig.Lines
		o := readingWidgets(&seen)
		o.FieldSelector = "metadata.namespace=ns-0"
		rig.Start(t, hark.New(rig.ManagerIn(w, webTeam), o))
		rig.Settle(100 * time.Millisecond)
		seen.Want(t, "missing")

		isStarting.Store(true)
		rig.Settle(2 * time.Second)
		isStarting.Store(false)
		rig.Settle(time.Hour)
		seen.Want(t, "")

		rig.Must(t, w.Create(t.Context(), rig.WidgetDefinition("Namespaced")))
		rig.Settle(longestBackoff)
		seen.WantLast(t, "not found")
	})
}

// A Role with resourceNames allows only requests that select exactly that name.
func TestDivideCache_startsIfRBACAllowsOnlyOneName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := forbidding(rigWithConfigMaps(t, "a"), func(r *http.Request) bool {
			return isForConfigMaps(r) && r.URL.Query().Get("fieldSelector") != "metadata.name=a"
		})
		var seen rig.Lines
		o := notingValues(&seen)
		o.FieldSelector = "metadata.name=a"
		rig.Start(t, hark.New(w.ManagerWith(hark.ManagerOptions{Replicas: dividingElector(t, w, 2)}), o))
		rig.Settle(time.Minute)
		seen.Want(t, "default")
	})
}
