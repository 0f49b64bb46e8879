package controller_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestOrder_changesGoBeforeTheFirstList(t *testing.T) {
	for _, shards := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			terminating := rig.ConfigMap("terminating")
			terminating.Finalizers = []string{"example.com/other"}
			rig.Must(t, w.Create(t.Context(), terminating))
			rig.Must(t, w.Delete(t.Context(), terminating))
			rig.CreateMany(t, w, "default", "o", 100)
			rig.Must(t, w.Update(t.Context(), rig.ConfigMap("o50", "changed", "while down")))

			var s rig.Starts
			o := hark.Options[corev1.ConfigMap]{Workers: 1, Reconcile: s.Taking(2*time.Second, nil)}
			if shards == 0 {
				rig.Start(t, hark.New(w.Manager("default"), o))
				rig.Settle(time.Second)
			} else {
				startReplicaWith(t, w, shards, "", hark.ManagerOptions{
					Namespaces: informer.NamedNamespaces("default"),
				}, o)
			}

			rig.Settle(4 * time.Second)
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("new")))
			rig.Must(t, w.Update(t.Context(), rig.ConfigMap("o7", "lifted", "yes")))
			rig.Settle(time.Hour)

			// The first list runs terminating objects first, and then the newest. The
			// two changes came during the third reconcile, and overtake the rest.
			names, _ := s.Take()
			if want := []string{
				"terminating", "o50", "o99", "new", "o7", "o98",
			}; !slices.Equal(names[:6], want) || len(names) != 102 {
				t.Errorf("%d shards: %d reconciles, beginning with %v; want 102, and %v",
					shards, len(names), names[:6], want)
			}
		})
	}
}

func TestOrder_changesGoBeforeOtherRoutineWork(t *testing.T) {
	errMapping := errors.New("the mapping fails")
	for name, o := range map[string]hark.Options[corev1.ConfigMap]{
		"resync":  {Resync: time.Minute},
		"polling": {},
		"requeue all": {Watches: []hark.Watch{
			hark.Watches(func(context.Context, *hark.Cache, *corev1.Secret) ([]hark.Key, error) {
				return nil, errMapping
			}),
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			var s rig.Starts
			o.Workers = 1
			o.Reconcile = func(
				_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				s.Add(k)
				time.Sleep(time.Second)
				if name == "polling" {
					return hark.Result{RequeueAfter: time.Second}, nil
				}
				return hark.Result{}, nil
			}

			c := hark.New(w.Manager(), o)
			rig.Start(t, c)
			rig.Settle(time.Second)
			rig.CreateMany(t, w, "default", "o", 100) // each is a change once
			rig.Settle(10 * time.Minute)

			// In the case "requeue all", this Secret makes the mapping fail.
			rig.Must(t, w.Create(t.Context(), &corev1.Secret{ObjectMeta: rig.ConfigMap("s").ObjectMeta}))
			rig.Settle(1500 * time.Millisecond)

			s.Take()
			backlog := opaque.Unwrap(c).Status().Queue.QueuedRoutine
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("new")))
			rig.Settle(time.Second)
			if names, _ := s.Take(); backlog < 20 || !slices.Equal(names, []string{"new"}) {
				t.Errorf("%s: %v ran next, with a backlog of %d", name, names, backlog)
			}
		})
	}
}

func TestOrder_lanesShareTheWorkers(t *testing.T) {
	byTenant := func(ctx context.Context, c *hark.Cache, k hark.Key) string {
		m, err := hark.Get[corev1.ConfigMap](ctx, c, k)
		if err != nil {
			return ""
		}
		return m.Labels["tenant"]
	}

	for name, c := range map[string]struct {
		namespace string
		lane      func(context.Context, *hark.Cache, hark.Key) string
	}{
		"by namespace": {"kube-public", nil},
		"by tenant":    {"default", byTenant},
		"a lane that panics": {"kube-public", func(context.Context, *hark.Cache, hark.Key) string {
			panic("no")
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			var quick rig.Starts
			rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
				Queue: hark.QueueOptions{Lane: c.lane},
				Reconcile: func(
					_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
				) (hark.Result, error) {
					if strings.HasPrefix(k.Name, "slow") {
						time.Sleep(10 * time.Second)
					} else {
						quick.Add(k)
						time.Sleep(10 * time.Millisecond)
					}
					return hark.Result{}, nil
				},
			}))

			rig.Settle(time.Second)
			rig.CreateMany(t, w, "default", "slow", 100)
			rig.Settle(5 * time.Second)

			rig.CreateMany(t, w, c.namespace, "quick", 100)
			rig.Settle(7 * time.Second)
			if names, _ := quick.Take(); len(names) != 100 {
				t.Errorf("%s: %d quick keys have run 2 s after the first slow ones; want all", name, len(names))
			}
		})
	}
}

func TestResync_keepsTheIntervalOfEachKeyAtItsOwnPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreateMany(t, w, "default", "o", 300)

		var s rig.Starts
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Resync:    time.Minute,
			Reconcile: s.Taking(0, nil),
		}))
		rig.Settle(5 * time.Minute)

		names, times := s.Take()
		last, perSecond := map[string]time.Time{}, map[int64]int{}
		for i, name := range names {
			if earlier, ran := last[name]; ran {
				perSecond[times[i].Unix()]++
				if pause := times[i].Sub(earlier); pause < time.Minute || pause > 90*time.Second {
					t.Fatalf("%s ran again after %v", name, pause)
				}
			}
			last[name] = times[i]
		}

		// Each resync is spread over half of its interval.
		if len(perSecond) < 100 {
			t.Errorf("four resyncs fell into %d seconds; want about 30 for each", len(perSecond))
		}
	})
}

func TestRetryLimit_boundsRetriesAndDelaysNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreateMany(t, w, "default", "o", 300)

		var s rig.Starts
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Queue:     hark.QueueOptions{RetryLimit: rate.NewLimiter(10, 1)},
			Reconcile: s.Taking(0, errors.New("throttled")),
		})
		rig.Start(t, c)
		rig.Settle(20 * time.Second)
		if names, _ := s.Take(); len(names) < 490 || len(names) > 501 ||
			opaque.Unwrap(c).Status().Queue.Failing != 300 {
			t.Errorf("%d reconciles in 20 s, %+v; want 300, 10 retries a second, and all keys failing",
				len(names), opaque.Unwrap(c).Status().Queue)
		}

		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("new")))
		rig.Must(t, w.Update(t.Context(), rig.ConfigMap("o1", "v", "2")))
		rig.Settle(200 * time.Millisecond)
		names, _ := s.Take()
		if len(names) < 3 || !slices.Contains(names, "new") || !slices.Contains(names, "o1") {
			t.Errorf("%v ran within 200 ms; want new and o1 among them", names)
		}
	})
}

func TestRetryAfter_setsThePauseOfOneFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var s rig.Starts
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: s.Taking(0, hark.RetryAfter(errors.New("429"), time.Minute)),
		}))
		rig.Settle(90 * time.Second)
		if _, times := s.Take(); len(times) != 2 || times[1].Sub(times[0]) < time.Minute {
			t.Errorf("reconciles at %v; want a second one after a minute", times)
		}
	})
}

func TestDebounce_mergesABurstOfChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var s rig.Starts
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Queue:     hark.QueueOptions{Debounce: time.Second},
			Reconcile: s.Taking(0, nil),
		}))
		rig.Settle(time.Millisecond)
		first, _ := s.Take()

		for i := range 100 {
			rig.Must(t, w.Update(t.Context(), rig.ConfigMap("a", "v", fmt.Sprint(i))))
			rig.Settle(50 * time.Millisecond)
		}
		rig.Settle(time.Second)
		if later, _ := s.Take(); len(first) != 1 || len(later) != 1 {
			t.Errorf("%d reconciles at once, and %d for 100 changes; want one each", len(first), len(later))
		}
	})
}

func TestStuckReconcile_isLoggedAndEndsRunWithoutReleasingTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("stuck")))
		release := make(chan struct{})
		defer close(release)
		var s, standby rig.Starts

		first := startReplicaWith(t, w, 1, "",
			hark.ManagerOptions{Logger: s.Logger(), DrainTimeout: 3 * time.Second},
			hark.Options[corev1.ConfigMap]{Timeout: 2 * time.Second, Reconcile: s.HangUntil(release)})
		startReplica(t, w, 1, "", hark.Options[corev1.ConfigMap]{Reconcile: standby.Taking(0, nil)})

		rig.Settle(5 * time.Second)
		lines := s.Logged("reconcile is stuck")
		if len(lines) != 1 ||
			!strings.Contains(lines[0], "key=default/stuck") ||
			!strings.Contains(lines[0], "HangUntil") {
			t.Errorf("the log has %q; want one line with key and stack", lines)
		}
		if status := opaque.Unwrap(first).Status(); status.Stuck != 1 || status.Counts.Timeouts != 1 {
			t.Errorf("%d stuck, %d timeouts; want 1 each", status.Stuck, status.Counts.Timeouts)
		}

		// Run waits for the DrainTimeout of 3 s, and then for the pool's StuckGrace
		// of 1 s.
		stopped := time.Now()
		err := first.stop()
		returned := time.Now()
		if !errors.Is(err, hark.ErrUnfinished) ||
			!strings.Contains(err.Error(), "default/stuck") ||
			!strings.Contains(err.Error(), "not released") {
			t.Errorf("Run returned %v", err)
		}
		if took := returned.Sub(stopped); took != 4*time.Second {
			t.Errorf("Run returned after %v; want 4 s", took)
		}

		rig.Settle(time.Minute)
		if _, times := standby.Take(); len(times) != 1 ||
			times[0].Sub(returned) < 10*time.Second ||
			times[0].Sub(returned) > 16*time.Second {
			t.Errorf("Run returned at %v, and the standby has worked at %v; "+
				"want it after the Lease has expired",
				returned, times)
		}
	})
}

func TestStuckReconcile_doesNotStopTheOtherKeysWhenItsLeaseComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "stuck")
		hang, _ := hangUntilReleased(t)
		m := startMember(t, w, memberOptions{work: hang, options: hark.Options[corev1.ConfigMap]{Workers: 2}})
		m.acquire().lose()

		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("other")))
		m.acquire()
		rig.Settle(20 * time.Second)
		m.seen.Want(t, "other present, stuck present")
	})
}

func TestStuckReconcile_doesNotStopItsShardAtAHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreateMany(t, w, "default", "o", 10)
		release := make(chan struct{})
		defer close(release)

		var s, second rig.Starts
		startReplicaWith(t, w, 2, "",
			hark.ManagerOptions{DrainTimeout: 5 * time.Second},
			hark.Options[corev1.ConfigMap]{
				Workers: 20,
				Reconcile: func(
					_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
				) (hark.Result, error) {
					s.Add(k)
					if strings.HasPrefix(k.Name, "o") { // both shards have such keys
						<-release
					}
					return hark.Result{}, nil
				},
			})
		rig.Settle(10 * time.Second)

		startReplica(t, w, 2, "", hark.Options[corev1.ConfigMap]{Reconcile: second.Taking(0, nil)})
		rig.Settle(time.Minute)
		s.Take()
		second.Take()

		rig.CreateMany(t, w, "default", "new", 10)
		rig.Settle(time.Second)
		here, _ := s.Take()
		there, _ := second.Take()
		bothWork := len(here) > 0 && len(there) > 0
		if len(here)+len(there) != 10 || !bothWork {
			t.Errorf("the first process has reconciled %v, and the second %v; want 10 keys, and some on each",
				here, there)
		}
	})
}

func TestHandOver_waitsForAReconcileWithinItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreateMany(t, w, "default", "o", 10)

		startReplicaWith(t, w, 2, "",
			hark.ManagerOptions{DrainTimeout: 5 * time.Second},
			hark.Options[corev1.ConfigMap]{
				Workers: 10,
				Timeout: 2 * time.Minute,
				Reconcile: func(
					ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
				) (hark.Result, error) {
					select {
					case <-ctx.Done():
						t.Errorf("%s is interrupted: %v", k, context.Cause(ctx))
					case <-time.After(time.Minute):
					}
					return hark.Result{}, nil
				},
			})
		rig.Settle(10 * time.Second)

		var second rig.Starts
		startReplica(t, w, 2, "", hark.Options[corev1.ConfigMap]{Reconcile: second.Taking(0, nil)})
		rig.Settle(2 * time.Minute)
		if names, _ := second.Take(); len(names) == 0 {
			t.Error("no shard was handed over")
		}
	})
}
