package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// A program that deletes what has no object deletes too much if the cache says
// "absent" or "complete" without evidence.

func wantNotSynced(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, hark.ErrNotSynced) {
		t.Errorf("the error is %v; want %v", err, hark.ErrNotSynced)
	}
}

func TestList_saysThatANamespaceIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "open", false)
		createTenant(t, w, "closed", false)
		lift := w.Inject(harktest.Fault{Namespace: "closed", Code: http.StatusForbidden})
		c := hark.New(w.Manager("open", "closed"), rig.Idle)
		rig.Start(t, c)
		<-c.Synced()

		maps, err := hark.List[corev1.ConfigMap](t.Context(), c.Cache())
		rig.WantEqual(t, len(maps), 1)
		wantNotSynced(t, err)
		wantNotSynced(t, c.Cache().List(t.Context(), &corev1.ConfigMapList{}))

		lift()
		rig.Settle(10 * time.Minute)
		rig.WantEqual(t, len(rig.List[corev1.ConfigMap](t, c.Cache())), 2)
	})
}

func TestList_saysThatADividedCacheIsIncomplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "a", false)
		c := hark.New(w.ManagerWith(hark.ManagerOptions{Replicas: dividingElector(t, w, 2)}), rig.Idle)
		rig.Start(t, c)
		rig.Settle(time.Minute)

		maps, err := hark.List[corev1.ConfigMap](t.Context(), c.Cache())
		if len(maps) != 1 || !errors.Is(err, hark.ErrOutsideSelection) {
			t.Errorf("List = %d objects, %v; want one, and ErrOutsideSelection", len(maps), err)
		}
	})
}

func TestList_failsWhileTheWatchOfNamespacesIsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "old", true)
		c := hark.New(rig.ManagerIn(w, webTeam), rig.Idle)
		rig.Start(t, c)
		rig.Settle(time.Minute)

		mend := breakWatches(w, harktest.Fault{Resource: "namespaces", Code: http.StatusServiceUnavailable})
		createTenant(t, w, "new", true)
		rig.Settle(2 * time.Minute)
		wantNotSynced(t, rig.ErrorOf(hark.List[corev1.ConfigMap](t.Context(), c.Cache())))
		rig.WantEqual(t, len(rig.List[corev1.ConfigMap](t, c.Cache(), hark.InNamespace("old"))), 1)

		mend()
		rig.Settle(2 * time.Minute)
		rig.WantEqual(t, len(rig.List[corev1.ConfigMap](t, c.Cache())), 2)
	})
}

func TestNamespaceSet_isUnknownUntilItIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var log rig.Starts
		set := informer.NewNamespaceSet()
		manager := w.ManagerWith(hark.ManagerOptions{Namespaces: set.Namespaces(), Logger: log.Logger()})
		c := hark.New(manager, rig.Idle)
		rig.Start(t, manager)
		rig.Settle(time.Minute)

		wantNotSynced(t, rig.ErrorOf(hark.List[corev1.ConfigMap](t.Context(), c.Cache())))
		const advice = "call Set() before Run"
		probe := httptest.NewRecorder()
		manager.Probes().ServeHTTP(probe, httptest.NewRequest(http.MethodGet, "/readyz", nil))
		if !strings.Contains(probe.Body.String(), advice) || len(log.Logged(advice)) != 1 {
			t.Errorf("/readyz says %q, and the log %q; want the advice in both", probe.Body, log.Logged(""))
		}

		rig.Must(t, set.Set())
		rig.Settle(time.Second)
		rig.WantEqual(t, rig.Readyz(manager), http.StatusOK)
		rig.WantEqual(t, len(rig.List[corev1.ConfigMap](t, c.Cache())), 0)
	})
}

func TestOptional_isNotMissingBecauseAProxySaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		w.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusNotFound})
		o := rig.Idle
		o.Watches = []hark.Watch{hark.Reads[corev1.Secret]().Optional()}
		c := hark.New(w.Manager(), o)
		rig.Start(t, c)

		// The first read comes before the cache is stale, which refuses it anyway.
		for _, wait := range []time.Duration{10 * time.Second, 5 * time.Minute} {
			rig.Settle(wait)
			wantNotSynced(t, rig.ErrorOf(hark.List[corev1.Secret](t.Context(), c.Cache())))
		}
	})
}

func TestGet_doesNotTakeASkippedObjectForAbsent(t *testing.T) {
	for name, isListed := range map[string]bool{"in a list": true, "in an event": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rigWithConfigMaps(t, "a").Through(eraseName)
				skipped := rig.ConfigMap("nameless")
				if isListed {
					rig.Must(t, w.Create(t.Context(), skipped))
				}
				c := hark.New(w.Manager(), hark.Options[unstructured.Unstructured]{
					GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap"),
					Reconcile: func(
						_ context.Context, _ *hark.Cache, k hark.Key, o *unstructured.Unstructured,
					) (hark.Result, error) {
						if o == nil && w.Get(t.Context(), rig.ConfigMap(k.Name)) == nil {
							t.Errorf("%s is reconciled as deleted", k)
						}
						return hark.Result{}, nil
					},
				})
				rig.Start(t, c)
				rig.Settle(time.Minute)
				if !isListed {
					rig.Must(t, w.Create(t.Context(), skipped))
					synctest.Wait()
				}

				key := hark.Key{Namespace: "default", Name: "nameless"}
				get := func(k hark.Key) error {
					return rig.ErrorOf(hark.Get[unstructured.Unstructured](t.Context(), c.Cache(), k))
				}
				rig.Must(t, get(rig.KeyA))
				wantNotSynced(t, get(key))
				wantNotSynced(t, rig.ErrorOf(hark.List[unstructured.Unstructured](t.Context(), c.Cache())))
				rig.Must(t, c.Enqueue(key, 0))
				rig.Settle(time.Minute)

				rig.Must(t, w.Delete(t.Context(), skipped))
				rig.Settle(time.Hour)
				if err := get(key); !apierrors.IsNotFound(err) {
					t.Errorf("Get = %v after the deletion; want not found", err)
				}
			})
		})
	}
}

func TestList_goesOnBesideASkippedObjectOnlyWithAllowStale(t *testing.T) {
	for _, allowStale := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := rigWithConfigMaps(t, "a", "nameless").Through(eraseName)
			var log rig.Starts
			manager := w.ManagerWith(hark.ManagerOptions{
				Cache: hark.CacheOptions{AllowStale: allowStale}, Logger: log.Logger(),
			})
			c := hark.New(manager, hark.Options[unstructured.Unstructured]{
				GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap"),
				Reconcile: func(context.Context, *hark.Cache, hark.Key, *unstructured.Unstructured) (hark.Result, error) {
					return hark.Result{}, nil
				},
			})
			rig.Start(t, c)
			rig.Settle(time.Minute)

			maps, err := hark.List[unstructured.Unstructured](t.Context(), c.Cache())
			if allowStale {
				rig.Must(t, err)
				rig.WantEqual(t, len(maps), 1)
			} else {
				wantNotSynced(t, err)
			}
			if len(log.Logged("repair or delete")) == 0 {
				t.Errorf("the log has no advice: %q", log.Logged(""))
			}

			// All replicas have the fault, so it must not take them out of their Service.
			rig.WantEqual(t, rig.Readyz(manager), http.StatusOK)
		})
	}
}

// watchingTwoTeams returns the options of a controller with two Watches of Secrets.
func watchingTwoTeams(o hark.Options[corev1.ConfigMap]) hark.Options[corev1.ConfigMap] {
	o.Watches = []hark.Watch{
		hark.Reads[corev1.Secret]().WithLabelSelector("team=red"),
		hark.Reads[corev1.Secret]().WithLabelSelector("team=blue"),
	}
	return o
}

// delayingBlue returns a rig whose watch of the blue team is late once the switch is on.
func delayingBlue(w rig.Rig) (rig.Rig, *atomic.Bool) {
	var isLate atomic.Bool
	return w.Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		query := r.URL.Query()
		if isLate.Load() && query.Get("watch") != "" && query.Get("labelSelector") == "team=blue" {
			time.Sleep(20 * time.Second)
		}
		return next.RoundTrip(r)
	}), &isLate
}

func TestMove_neverReadsAsAbsent(t *testing.T) {
	readers := map[string]func(context.Context, *hark.Cache) (isFound bool, err error){
		"Get": func(ctx context.Context, c *hark.Cache) (bool, error) {
			_, err := hark.Get[corev1.Secret](ctx, c, rig.KeyA)
			if apierrors.IsNotFound(err) {
				return false, nil
			}
			return true, err
		},
		"List": func(ctx context.Context, c *hark.Cache) (bool, error) {
			secrets, err := hark.List[corev1.Secret](ctx, c)
			return len(secrets) == 1, err
		},
	}
	for name, read := range readers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, isLate := delayingBlue(rigWithConfigMaps(t, "a"))
				secret := rig.Secret("default", "a", "red")
				rig.Must(t, w.Create(t.Context(), secret))

				var seen rig.Lines
				note := func(ctx context.Context, c *hark.Cache, _ hark.Key) error {
					isFound, err := read(ctx, c)
					if err == nil {
						seen.Add(fmt.Sprint(isFound))
					}
					return err
				}
				c := hark.New(w.Manager(), watchingTwoTeams(rig.Calling(new(rig.Lines), note)))
				rig.Start(t, c)
				rig.Settle(time.Minute)

				isLate.Store(true)
				w.CloseWatches()
				rig.Settle(5 * time.Second)
				seen.Clear()

				// The first read is outside of a reconcile, and may come before any handler.
				rig.Must(t, w.Change(t.Context(), secret, func() { secret.Labels["team"] = "blue" }))
				rig.Must(t, note(t.Context(), c.Cache(), rig.KeyA))
				rig.Settle(time.Second)
				rig.Must(t, note(t.Context(), c.Cache(), rig.KeyA))
				seen.Want(t, "true, true, true")

				rig.Settle(time.Minute)
				seen.Clear()
				rig.Must(t, w.Change(t.Context(), secret, func() { secret.Labels["team"] = "green" }))
				rig.Settle(time.Millisecond)
				seen.Want(t, "false")
			})
		})
	}
}

func TestMove_costsNoRequestUnlessTheObjectIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "a")
		secret := rig.Secret("default", "a", "red")
		rig.Must(t, w.Create(t.Context(), secret))
		rig.Start(t, hark.New(w.Manager(), watchingTwoTeams(rig.Idle)))
		rig.Settle(time.Minute)

		rig.Must(t, w.Delete(t.Context(), secret))
		rig.Settle(10 * time.Minute)
		rig.WantEqual(t, rig.CountRequests(w, rig.IsSmallList), 0)
	})
}

func TestMove_costsOneRequestForManyRemovals(t *testing.T) {
	for name, test := range map[string]struct{ others, removals, wantRequests int }{
		"many removals":             {others: 1, removals: 200, wantRequests: 1},
		"few removals among others": {others: 500, removals: 3, wantRequests: 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, isLate := delayingBlue(rigWithConfigMaps(t, "a"))
				red := func(n int) *corev1.Secret { return rig.Secret("default", fmt.Sprint("red-", n), "red") }
				for n := range test.removals {
					rig.Must(t, w.Create(t.Context(), red(n)))
				}
				for n := range test.others {
					rig.Must(t, w.Create(t.Context(), rig.Secret("default", fmt.Sprint("blue-", n), "blue")))
				}
				c := hark.New(w.Manager(), watchingTwoTeams(rig.Idle))
				rig.Start(t, c)
				rig.Settle(time.Minute)
				isLate.Store(true)
				w.CloseWatches()
				rig.Settle(5 * time.Second)

				// One of the removals is a move, and the others are deletions.
				moved := red(0)
				rig.Must(t, w.Change(t.Context(), moved, func() { moved.Labels["team"] = "blue" }))
				for n := 1; n < test.removals; n++ {
					rig.Must(t, w.Delete(t.Context(), red(n)))
				}
				rig.Settle(time.Second)

				rig.WantEqual(t, len(rig.List[corev1.Secret](t, c.Cache())), test.others+1)
				rig.WantEqual(t, rig.CountRequests(w, rig.IsSmallList), test.wantRequests)
			})
		})
	}
}

func TestScope_doesNotReadAsEmptyWhileItLeaves(t *testing.T) {
	for range 30 { // the two informers follow the set in any order
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Create(t.Context(), rig.Secret("default", "a", "red")))
			set := informer.NewNamespaceSet()
			rig.Must(t, set.Set("default"))
			c := hark.New(rig.ManagerIn(w, set.Namespaces()), watchingTwoTeams(rig.Idle))
			rig.Start(t, c)
			rig.Settle(time.Minute)

			rig.Must(t, set.Set())
			for {
				_, getErr := hark.Get[corev1.Secret](t.Context(), c.Cache(), rig.KeyA)
				secrets, err := hark.List[corev1.Secret](t.Context(), c.Cache(), hark.InNamespace("default"))
				if apierrors.IsNotFound(getErr) || (err == nil && len(secrets) == 0) {
					t.Fatalf("Get = %v, and List = %d objects, %v", getErr, len(secrets), err)
				}
				if err != nil {
					return
				}
			}
		})
	}
}
