package controller_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

var keyA = hark.Key{Namespace: "default", Name: "a"}

// The filter is busy while a value goes from 1 to 2 and back. A reconcile reads the 2.
func TestFilter_getsEveryStateThatReconcileMayHaveRead(t *testing.T) {
	belowAndAtTheBound(t, func(t *testing.T, maxPending int) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a", "n", "1")))
		var last atomic.Value
		manager := w.managerWith(hark.ManagerOptions{Cache: hark.CacheOptions{MaxPending: maxPending}})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{
			Filter: func(old, new *corev1.ConfigMap) bool {
				time.Sleep(time.Minute)
				return old.Data["n"] != new.Data["n"]
			},
			Reconcile: func(_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
				last.Store(m.Data["n"])
				return hark.Result{}, nil
			}})
		start(t, c)
		for i, n := range []string{"1", "2", "1"} {
			settle(time.Second)
			must(t, c.Enqueue(keyA, 0))
			settle(time.Second)
			must(t, w.Update(t.Context(), configMap("a", "n", n, "other", fmt.Sprint(i))))
		}
		settle(time.Hour)
		if last.Load() != "1" {
			t.Errorf("the last reconcile saw %s; want 1", last.Load())
		}
	})
}

func belowAndAtTheBound(t *testing.T, test func(t *testing.T, maxPending int)) {
	for _, maxPending := range []int{0, -1} {
		t.Run(fmt.Sprint("MaxPending ", maxPending), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, maxPending) })
		})
	}
}

// countSecrets returns a Reconcile that stores the number of Secrets under its key.
func countSecrets(counts *sync.Map) hark.Reconcile[corev1.ConfigMap] {
	return func(ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
		secrets, err := hark.List[corev1.Secret](ctx, c, hark.MatchingLabels(map[string]string{"team": k.Name}))
		counts.Store(k.Name, len(secrets))
		return hark.Result{}, err
	}
}

func wantCount(t *testing.T, counts *sync.Map, name string, want int) {
	t.Helper()
	if got, _ := counts.Load(name); got != want {
		t.Errorf("the last reconcile of %s counted %v; want %d", name, got, want)
	}
}

func toTeam(_ *hark.Cache, s *corev1.Secret) []hark.Key {
	return []hark.Key{{Namespace: "default", Name: s.Labels["team"]}}
}

// The mapping is busy while a Secret is created, counted and deleted. Only the key a has an object.
func TestWatches_getsEveryStateThatReconcileMayHaveRead(t *testing.T) {
	belowAndAtTheBound(t, func(t *testing.T, maxPending int) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var counts sync.Map
		manager := w.managerWith(hark.ManagerOptions{Cache: hark.CacheOptions{MaxPending: maxPending}})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: countSecrets(&counts),
			Watches: []hark.Watch{watches(func(c *hark.Cache, s *corev1.Secret) []hark.Key {
				time.Sleep(time.Minute)
				return toTeam(c, s)
			})}})
		start(t, c)
		<-c.Synced()
		must(t, w.Create(t.Context(), secret("default", "busy", "other")))
		for _, name := range []string{"a", "b"} {
			must(t, w.Create(t.Context(), secret("default", name, name)))
			settle(time.Second)
			must(t, c.Enqueue(hark.Key{Namespace: "default", Name: name}, 0))
			settle(10 * time.Second)
			wantCount(t, &counts, name, 1)
			must(t, w.Delete(t.Context(), secret("default", name, name)))
		}
		settle(time.Hour)
		wantCount(t, &counts, "a", 0)
		wantCount(t, &counts, "b", 0)
	})
}

func TestWatches_reconcilesAllKeysIfAMappingFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var counts sync.Map
		start(t, hark.New(w.manager(), hark.Options[corev1.ConfigMap]{Reconcile: countSecrets(&counts),
			Watches: []hark.Watch{hark.Watches(func(context.Context, *hark.Cache, *corev1.Secret) ([]hark.Key, error) { return nil, errors.New("no") })}}))
		settle(time.Second)
		must(t, w.Create(t.Context(), secret("default", "s", "a")))
		settle(time.Second)
		wantCount(t, &counts, "a", 1)
	})
}

// No event follows for the written Secret: it is deleted before the next list.
func TestOwnWrite_isUndoneByAReconcileAfterARelist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var counts sync.Map
		c := hark.New(w.manager(), hark.Options[corev1.ConfigMap]{Reconcile: countSecrets(&counts), Watches: []hark.Watch{watches(toTeam)}})
		start(t, c)
		settle(time.Minute)
		lift := w.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", Code: 410})
		liftLists := w.Inject(harktest.Fault{Verb: "list", Resource: "secrets", Code: 410})
		w.CloseWatches()
		settle(time.Second)
		s := secret("default", "s", "a")
		_, err := w.clientset().CoreV1().Secrets("default").Create(t.Context(), s, metav1.CreateOptions{})
		must(t, err)
		must(t, c.Enqueue(keyA, 0))
		settle(time.Second)
		wantCount(t, &counts, "a", 1)
		must(t, w.Delete(t.Context(), s))
		lift()
		liftLists()
		settle(time.Minute)
		wantCount(t, &counts, "a", 0)
	})
}

// describe says what a reconcile has got: "a present old", or "a absent". The last word is the object's value "v".
func describe(k hark.Key, m *corev1.ConfigMap) string {
	if m == nil {
		return k.Name + " absent"
	}
	return strings.TrimSpace(k.Name + " present " + m.Data["v"])
}

func TestReconcile_getsANewObjectDespiteAFailingDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a", "v", "old")))
		var seen lines
		start(t, hark.New(w.manager(), hark.Options[corev1.ConfigMap]{Queue: hark.QueueOptions{Backoff: workqueue.Backoff{Base: 10 * time.Minute}},
			Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
				seen.add(describe(k, m))
				if m == nil {
					return hark.Result{}, errors.New("no")
				}
				return hark.Result{}, nil
			}}))
		settle(time.Second)
		must(t, w.Delete(t.Context(), configMap("a")))
		settle(time.Second)
		seen.want(t, "a absent, a present old")
		must(t, w.Create(t.Context(), configMap("a", "v", "new")))
		settle(time.Hour)
		seen.want(t, "a present new")
	})
}

func TestReconcile_getsNilUnderASelectorWithoutARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for _, name := range []string{"a", "b"} {
			m := configMap(name)
			m.Labels = map[string]string{"team": "red"}
			must(t, w.Create(t.Context(), m))
		}
		var seen lines
		start(t, hark.New(w.manager(), hark.Options[corev1.ConfigMap]{LabelSelector: "team=red",
			Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
				seen.add(describe(k, m))
				return hark.Result{}, nil
			}}))
		settle(time.Second)
		seen.want(t, "a present, b present")
		w.ForgetRequests()
		must(t, w.Update(t.Context(), configMap("a")))
		must(t, w.Delete(t.Context(), configMap("b")))
		settle(time.Second)
		seen.want(t, "a absent, b absent")
		if requests := w.Requests(); len(requests) > 0 {
			t.Errorf("requests: %v", requests)
		}
	})
}

func TestWatches_pausesBetweenRoundsForAFailingMapping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var calls atomic.Int32
		failing := hark.Watches(func(context.Context, *hark.Cache, *corev1.Secret) ([]hark.Key, error) { return nil, errors.New("no") })
		start(t, hark.New(w.manager(), hark.Options[corev1.ConfigMap]{Reconcile: counting(&calls), Watches: []hark.Watch{failing}}))
		settle(time.Minute)
		calls.Store(0)
		for i := range 20 {
			must(t, w.Create(t.Context(), secret("default", fmt.Sprint("s", i), "a")))
			settle(time.Second)
		}
		during := calls.Load()
		settle(time.Hour)
		if during != 3 || calls.Load() != 4 {
			t.Errorf("%d reconciles during 20 failures, and %d in all; want 3, and one after the last failure", during, calls.Load())
		}
	})
}

func TestEnqueue_withADelayLeavesResyncOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var calls atomic.Int32
		c := hark.New(w.manager(), hark.Options[corev1.ConfigMap]{Reconcile: counting(&calls), Resync: time.Minute})
		start(t, c)
		settle(time.Second)
		must(t, c.Enqueue(keyA, 24*time.Hour))
		settle(time.Hour + 30*time.Second)
		if calls.Load() != 61 {
			t.Errorf("%d reconciles; want 61", calls.Load())
		}
	})
}

func TestMaxTries_countsTheFailuresOfAPauseOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		c := hark.New(w.manager(), hark.Options[corev1.ConfigMap]{
			Queue: hark.QueueOptions{MaxTries: 2, Backoff: workqueue.Backoff{Base: time.Minute}}, Reconcile: writesToANilMap})
		start(t, c)
		settle(time.Millisecond)
		must(t, w.Update(t.Context(), configMap("a", "v", "2")))
		settle(time.Second)
		if len(c.Parked()) != 0 {
			t.Error("the key is parked within its first pause")
		}
		settle(66 * time.Second)
		if len(c.Parked()) != 1 || c.Parked()[0].Tries != 3 {
			t.Errorf("parked: %v; want the key after 3 tries", c.Parked())
		}
	})
}

func TestParked_keepsALimitedNumberOfDeletedObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		c := hark.New(w.manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, hark.Permanent(errors.New("no"))
			}})
		start(t, c)
		<-c.Synced()
		for i := range 1200 {
			must(t, w.Create(t.Context(), configMap(fmt.Sprint("m", i))))
			must(t, w.Delete(t.Context(), configMap(fmt.Sprint("m", i))))
			synctest.Wait()
		}
		if n := c.Status().Queue.Parked; n != 1000 {
			t.Errorf("%d keys are parked; want 1000", n)
		}
	})
}

func TestController_hidesSecretsOnlyFromObservers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		must(t, w.Create(t.Context(), secret("default", "a", "swordfish-1234")))
		leak := func(ctx context.Context, c *hark.Cache) error {
			s, _ := hark.Get[corev1.Secret](ctx, c, keyA)
			panic(fmt.Errorf("cannot log in with %s", s.Data["for"]))
		}
		var log strings.Builder
		var observed lines
		ended := hooks{Ended: func(_ context.Context, r *observe.Reconcile) { observed.add(r.Err.Error()) }}
		manager := w.managerWith(hark.ManagerOptions{Logger: logTo(&log), Observers: []observe.Observer{ended}})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{Queue: hark.QueueOptions{MaxTries: 1},
			Watches: []hark.Watch{hark.Reads[corev1.Secret]()},
			Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, leak(ctx, c)
			}})
		start(t, c)
		settle(time.Second)
		if text := log.String() + c.Parked()[0].Err.Error(); strings.Count(text, "cannot log in with swordfish-1234") != 2 {
			t.Errorf("want the error unchanged, twice, in:\n%s", text)
		}
		observed.want(t, "workqueue: the run panicked: cannot log in with REDACTED")
	})
}
