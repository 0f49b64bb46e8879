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
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// The filter is busy while a value goes from 1 to 2 and back. A reconcile reads
// the 2 meanwhile, so another one must follow for the return to 1.
func TestFilter_getsEveryStateThatReconcileMayHaveRead(t *testing.T) {
	belowAndAtTheBound(t, func(t *testing.T, maxPending int) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "n", "1")))

		var last atomic.Value
		manager := w.ManagerWith(hark.ManagerOptions{Cache: hark.CacheOptions{MaxPending: maxPending}})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{
			Filter: func(old, new *corev1.ConfigMap) bool {
				time.Sleep(time.Minute)
				return old.Data["n"] != new.Data["n"]
			},
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				last.Store(m.Data["n"])
				return hark.Result{}, nil
			},
		})
		rig.Start(t, c)

		for i, n := range []string{"1", "2", "1"} {
			rig.Settle(time.Second)
			rig.Must(t, c.Enqueue(rig.KeyA, 0))
			rig.Settle(time.Second)
			rig.Must(t, w.Update(t.Context(), rig.ConfigMap("a", "n", n, "other", fmt.Sprint(i))))
		}

		rig.Settle(time.Hour)
		if last.Load() != "1" {
			t.Errorf("the last reconcile saw %s; want 1", last.Load())
		}
	})
}

// belowAndAtTheBound runs a test twice: with the default buffer, where a slow
// handler gets every event, and with the smallest, where the waiting events of
// an object are merged.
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
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var counts sync.Map
		manager := w.ManagerWith(hark.ManagerOptions{Cache: hark.CacheOptions{MaxPending: maxPending}})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: countSecrets(&counts),
			Watches: []hark.Watch{rig.Watches(func(c *hark.Cache, s *corev1.Secret) []hark.Key {
				time.Sleep(time.Minute)
				return toTeam(c, s)
			})},
		})
		rig.Start(t, c)
		<-c.Synced()

		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "busy", "other")))
		for _, name := range []string{"a", "b"} {
			rig.Must(t, w.Create(t.Context(), rig.Secret("default", name, name)))
			rig.Settle(time.Second)
			rig.Must(t, c.Enqueue(hark.Key{Namespace: "default", Name: name}, 0))
			rig.Settle(10 * time.Second)
			wantCount(t, &counts, name, 1)
			rig.Must(t, w.Delete(t.Context(), rig.Secret("default", name, name)))
		}

		rig.Settle(time.Hour)
		wantCount(t, &counts, "a", 0)
		wantCount(t, &counts, "b", 0)
	})
}

func TestWatches_reconcilesAllKeysIfAMappingFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var counts sync.Map
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: countSecrets(&counts),
			Watches: []hark.Watch{
				hark.Watches(func(context.Context, *hark.Cache, *corev1.Secret) ([]hark.Key, error) {
					return nil, errors.New("no")
				}),
			},
		}))
		rig.Settle(time.Second)

		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "s", "a")))
		rig.Settle(time.Second)
		wantCount(t, &counts, "a", 1)
	})
}

// The process creates a Secret while its watch is down, and somebody deletes it
// before the next list. So the server never sends an event for it.
func TestOwnWrite_isUndoneByAReconcileAfterARelist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var counts sync.Map
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: countSecrets(&counts),
			Watches:   []hark.Watch{rig.Watches(toTeam)},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		lift := w.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", Code: 410})
		liftLists := w.Inject(harktest.Fault{Verb: "list", Resource: "secrets", Code: 410})
		w.CloseWatches()
		rig.Settle(time.Second)

		s := rig.Secret("default", "s", "a")
		_, err := w.Clientset().CoreV1().Secrets("default").Create(t.Context(), s, metav1.CreateOptions{})
		rig.Must(t, err)
		rig.Must(t, c.Enqueue(rig.KeyA, 0))
		rig.Settle(time.Second)
		wantCount(t, &counts, "a", 1)

		rig.Must(t, w.Delete(t.Context(), s))
		lift()
		liftLists()
		rig.Settle(time.Minute)
		wantCount(t, &counts, "a", 0)
	})
}

// describe says what a reconcile has received: "a present old", or "a absent".
// Here "old" is the object's value "v".
func describe(k hark.Key, m *corev1.ConfigMap) string {
	if m == nil {
		return k.Name + " absent"
	}
	return strings.TrimSpace(k.Name + " present " + m.Data["v"])
}

func TestReconcile_getsANewObjectDespiteAFailingDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "v", "old")))

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Queue: hark.QueueOptions{Backoff: workqueue.Backoff{Base: 10 * time.Minute}},
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(describe(k, m))
				if m == nil {
					return hark.Result{}, errors.New("no")
				}
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)

		rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Second)
		seen.Want(t, "a absent, a present old")

		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "v", "new")))
		rig.Settle(time.Hour)
		seen.Want(t, "a present new")
	})
}

func TestReconcile_getsNilUnderASelectorWithoutARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for _, name := range []string{"a", "b"} {
			m := rig.ConfigMap(name)
			m.Labels = map[string]string{"team": "red"}
			rig.Must(t, w.Create(t.Context(), m))
		}

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			LabelSelector: "team=red",
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(describe(k, m))
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)
		seen.Want(t, "a present, b present")

		w.ForgetRequests()
		rig.Must(t, w.Update(t.Context(), rig.ConfigMap("a")))
		rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("b")))
		rig.Settle(time.Second)
		seen.Want(t, "a absent, b absent")
		if requests := w.Requests(); len(requests) > 0 {
			t.Errorf("requests: %v", requests)
		}
	})
}

func TestWatches_pausesBetweenRoundsForAFailingMapping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var calls atomic.Int32
		failing := hark.Watches(func(context.Context, *hark.Cache, *corev1.Secret) ([]hark.Key, error) {
			return nil, errors.New("no")
		})
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.Counting(&calls),
			Watches:   []hark.Watch{failing},
		}))
		rig.Settle(time.Minute)
		calls.Store(0)

		// Each failure asks for a round in which all keys are queued. The pauses
		// between rounds double from 5 s, so they begin after 0, 5, 15 and 35 s.
		for i := range 20 {
			rig.Must(t, w.Create(t.Context(), rig.Secret("default", fmt.Sprint("s", i), "a")))
			rig.Settle(time.Second)
		}
		during := calls.Load()

		rig.Settle(time.Hour)
		if during != 3 || calls.Load() != 4 {
			t.Errorf("%d reconciles during 20 failures, and %d in all; want 3, and one after the last failure",
				during, calls.Load())
		}
	})
}

func TestEnqueue_withADelayLeavesResyncOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var calls atomic.Int32
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.Counting(&calls),
			Resync:    time.Minute,
		})
		rig.Start(t, c)
		rig.Settle(time.Second)

		// The first reconcile is followed by 60 resyncs, each of which may come up
		// to half an interval late.
		rig.Must(t, c.Enqueue(rig.KeyA, 24*time.Hour))
		rig.Settle(time.Hour + 30*time.Second)
		if calls.Load() != 61 {
			t.Errorf("%d reconciles; want 61", calls.Load())
		}
	})
}

func TestMaxTries_countsTheFailuresOfAPauseOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Queue:     hark.QueueOptions{MaxTries: 2, Backoff: workqueue.Backoff{Base: time.Minute}},
			Reconcile: writesToANilMap,
		})
		rig.Start(t, c)
		rig.Settle(time.Millisecond)

		// The change causes a second failure within the first pause.
		rig.Must(t, w.Update(t.Context(), rig.ConfigMap("a", "v", "2")))
		rig.Settle(time.Second)
		if len(c.Parked()) != 0 {
			t.Error("the key is parked within its first pause")
		}

		// The pause is a minute, plus up to 10 % of jitter.
		rig.Settle(66 * time.Second)
		if len(c.Parked()) != 1 || c.Parked()[0].Tries != 3 {
			t.Errorf("parked: %v; want the key after 3 tries", c.Parked())
		}
	})
}

func TestParked_keepsALimitedNumberOfDeletedObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, hark.Permanent(errors.New("no"))
			},
		})
		rig.Start(t, c)
		<-c.Synced()

		for i := range 1200 {
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap(fmt.Sprint("m", i))))
			rig.Must(t, w.Delete(t.Context(), rig.ConfigMap(fmt.Sprint("m", i))))
			synctest.Wait()
		}
		if n := opaque.Unwrap(c).Status().Queue.Parked; n != 1000 {
			t.Errorf("%d keys are parked; want 1000", n)
		}
	})
}

// The text of an error is searched for the values of Secrets only when somebody
// reads it. Ten Secrets of 4 KiB fit into maxSecretBytes, but twenty do not, so
// the whole text is withheld.
func TestController_searchesAnErrorOnlyForAReaderAndForFewSecrets(t *testing.T) {
	for secrets, want := range map[int]string{10: "cannot log in with REDACTED", 20: redact.Withheld} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			password := strings.Repeat("fish", 1<<10)
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
			for i := range secrets {
				s := rig.Secret("default", fmt.Sprint("s", i), "a")
				s.Data = map[string][]byte{"password": []byte(password)}
				rig.Must(t, w.Create(t.Context(), s))
			}

			failure := &countedError{text: "cannot log in with " + password}
			observed := make(chan error, 1)
			ended := rig.Hooks{Ended: func(_ context.Context, r *telemetry.Reconcile) { observed <- r.Err }}
			manager := w.ManagerWith(hark.ManagerOptions{
				Logger:    rig.Quiet,
				Observers: []observe.Observer{telemetry.Public(ended)},
			})
			rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
				Queue:   hark.QueueOptions{MaxTries: 1},
				Watches: []hark.Watch{hark.Reads[corev1.Secret]()},
				Reconcile: func(
					ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
				) (hark.Result, error) {
					for range 2 { // a Secret counts once
						_, _ = hark.List[corev1.Secret](ctx, c)
					}
					return hark.Result{}, failure
				},
			}))

			err := <-observed
			if failure.reads > 1 {
				t.Errorf("%d Secrets: the text was read %d times; want only the pool's check for a nil pointer",
					secrets, failure.reads)
			}
			if err.Error() != want {
				t.Errorf("%d Secrets: observers get %.100q; want %q", secrets, err, want)
			}
		})
	}
}

type countedError struct {
	text  string
	reads int
}

func (e *countedError) Error() string {
	e.reads++
	return e.text
}

func TestController_hidesSecretsOnlyFromObservers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "a", "swordfish-1234")))
		leak := func(ctx context.Context, c *hark.Cache) error {
			s, _ := hark.Get[corev1.Secret](ctx, c, rig.KeyA)
			panic(fmt.Errorf("cannot log in with %s", s.Data["for"]))
		}

		var log strings.Builder
		var observed rig.Lines
		ended := rig.Hooks{Ended: func(_ context.Context, r *telemetry.Reconcile) {
			observed.Add(r.Err.Error())
		}}
		manager := w.ManagerWith(hark.ManagerOptions{
			Logger:    rig.LogTo(&log),
			Observers: []observe.Observer{telemetry.Public(ended)},
		})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{
			Queue:   hark.QueueOptions{MaxTries: 1},
			Watches: []hark.Watch{hark.Reads[corev1.Secret]()},
			Reconcile: func(
				ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				return hark.Result{}, leak(ctx, c)
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)

		if text := log.String() + c.Parked()[0].Err.Error(); strings.Count(
			text, "cannot log in with swordfish-1234",
		) != 2 {
			t.Errorf("want the error unchanged, twice, in:\n%s", text)
		}
		observed.Want(t, "workqueue: the run panicked: cannot log in with REDACTED")
	})
}
