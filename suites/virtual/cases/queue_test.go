package cases

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/workqueue"
	public "github.com/gocampus/hark/workqueue"
)

func TestCase31_DrainRunsWhatIsQueued(t *testing.T) {
	for _, workers := range []int{1, 3, 20} {
		synctest.Test(t, func(t *testing.T) {
			q := workqueue.New(workqueue.Options[string]{})
			var ran cell[[]string]
			stop := rig.Start(t, workqueue.NewPool(q, func(
				_ context.Context, item string,
			) (workqueue.Result, error) {
				time.Sleep(time.Second)
				ran.change(func(items *[]string) { *items = append(*items, item) })
				return workqueue.Result{}, nil
			}, workqueue.PoolOptions[string]{Workers: workers}))
			synctest.Wait()

			var all []string
			for n := range 10 {
				all = append(all, fmt.Sprint(n))
				q.Add(fmt.Sprint(n))
			}
			q.AddAfter("far", time.Hour) // dropped

			if left, err := q.Drain(t.Context()); left != nil || err != nil {
				t.Errorf("Drain = %v, %v", left, err)
			}
			if err := stop(); err != nil {
				t.Errorf("Run = %v", err)
			}
			if got := slices.Sorted(slices.Values(ran.get())); !slices.Equal(got, all) {
				t.Errorf("%d workers ran %v; want %v", workers, got, all)
			}
		})
	}
}

func TestCase31_DrainThatTakesTooLongNamesTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		stop := rig.Start(t, workqueue.NewPool(q, func(context.Context, string) (workqueue.Result, error) {
			time.Sleep(time.Second)
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{Workers: 1}))
		for n := range 5 {
			q.Add(fmt.Sprint(n))
		}

		// The deadline comes in the middle of the third item.
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		left, err := q.Drain(ctx)
		if !slices.Equal(left, []string{"2", "3", "4"}) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Drain = %v, %v; want the three remaining items", left, err)
		}

		if err := stop(); err != nil {
			t.Errorf("Run = %v", err)
		}
	})
}

// The worker function calls Done too early, so the queue delivers the item
// again while it still runs. The pool must not run it twice at once.
func TestCase32_FunctionThatCallsDoneItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		var running, most, runs cell[int]
		stop := rig.Start(t, workqueue.NewPool(q, func(
			_ context.Context, item string,
		) (workqueue.Result, error) {
			running.change(func(n *int) { *n++ })
			most.change(func(n *int) { *n = max(*n, running.get()) })
			q.Done(item) // the pool calls Done too
			time.Sleep(time.Second)
			running.change(func(n *int) { *n-- })
			runs.change(func(n *int) { *n++ })
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{Workers: 4}))

		for range 100 { // most are added during a run
			q.Add("x")
			time.Sleep(300 * time.Millisecond)
		}

		before := runs.get()
		time.Sleep(time.Minute)
		if err := stop(); err != nil {
			t.Errorf("Run = %v", err)
		}

		if most.get() != 1 {
			t.Errorf("%d runs of one item at once; want 1", most.get())
		}
		if after := runs.get() - before; before < 20 || after < 1 || q.Len() != 0 {
			t.Errorf("%d runs, then %d after the last change, Len = %d", before, after, q.Len())
		}
	})
}

// An item changes while it waits for a retry. It runs once, immediately.
func TestCase33_AddEndsABackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		for range 12 {
			q.AddRateLimited("x") // the backoff grows to 20 s
			item, _ := q.Get()
			q.Done(item)
		}
		q.AddRateLimited("x")
		q.AddAfter("x", time.Hour)

		start, before := time.Now(), q.Stats().Delivered
		q.Add("x")
		item, _ := q.Get()
		q.Done(item)
		if waited := time.Since(start); waited != 0 {
			t.Errorf("the change waited for %v", waited)
		}

		synctest.Sleep(2 * time.Hour)
		if n := q.Stats().Delivered - before; n != 1 || q.Len() != 0 {
			t.Errorf("%d deliveries, %d wait; want 1 and none", n, q.Len())
		}
	})
}

// A thousand objects fail once. Each has its own backoff, so all retries run within a second.
func TestCase35_ManyFirstFailuresDoNotQueueUp(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		for n := range 1000 {
			rig.Must(t, w.Preload(rig.ConfigMap(fmt.Sprintf("m%d", n), "n", "1")))
		}

		tries, start := map[string]int{}, time.Time{}
		retried := map[string]bool{}
		var last time.Duration
		c := hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
			Workers: 1,
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				if start.IsZero() {
					start = time.Now()
				}
				tries[k.Name]++
				if tries[k.Name] == 1 {
					return hark.Result{}, errors.New("not yet")
				}
				retried[k.Name] = true
				last = time.Since(start)
				return hark.Result{}, nil
			},
		})

		rig.Start(t, c)
		rig.Settle(time.Hour)
		if len(retried) != 1000 || last > time.Second {
			t.Errorf("%d objects were retried, the last one %v after the first failure; "+
				"want 1000 within a second", len(retried), last)
		}
	})
}

// isJittered reports whether a pause is at most 10 % longer than the exact one.
func isJittered(got, exact time.Duration) bool { return got >= exact && got <= exact+exact/10 }

// An object that always fails changes several times. Each change runs at once, and the times of the
// retries stay the same.
func TestCase46_ChangesDuringAPauseDoNotProlongIt(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		w.create("o=0")
		var runs cell[[]time.Time]
		c := hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
			Queue: hark.QueueOptions{Backoff: public.Backoff{Base: time.Minute}},
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				runs.change(func(times *[]time.Time) { *times = append(*times, time.Now()) })
				return hark.Result{}, errors.New("bad")
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)
		first := runs.get()[0]

		for n := range 10 {
			w.set(fmt.Sprintf("o=%d", n+1))
			rig.Settle(time.Second)
		}
		if n := len(runs.get()); n != 11 {
			t.Errorf("%d runs after ten changes; want 11", n)
		}

		// The pauses are 1, 2 and 4 minutes, as if there had been no changes.
		rig.Settle(10 * time.Minute)
		var later []time.Duration
		for _, at := range runs.get()[11:] {
			later = append(later, at.Sub(first))
		}
		if want := []time.Duration{
			time.Minute, 3 * time.Minute, 7 * time.Minute,
		}; !slices.EqualFunc(later, want, isJittered) {
			t.Errorf("retries %v after the first failure; want %v", later, want)
		}
	})
}

func TestCase39_AClassRisesAndNeverFalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{Fair: true})
		add := func(item string, class workqueue.Class, after time.Duration) {
			q.AddWith(item, workqueue.AddOptions{Class: class, After: after})
		}

		add("e", workqueue.Routine, 0)
		add("a", workqueue.Routine, 0)
		add("b", workqueue.Change, 0)
		add("c", workqueue.Routine, time.Second)
		add("d", workqueue.Urgent, 2*time.Second)

		add("a", workqueue.Change, 0)            // raised while queued
		add("b", workqueue.Routine, 0)           // not lowered
		add("c", workqueue.Urgent, time.Second)  // raised while delayed
		add("d", workqueue.Routine, time.Second) // earlier, not lowered

		time.Sleep(time.Second)
		var got []string
		for range 5 {
			item, _ := q.Get()
			got = append(got, item)
			q.Done(item)
		}
		expect(t, "order", got, "c, d, b, a, e")
	})
}

// Changes keep the only worker busy.
func TestCase41_ManyUnimportantItemsAreAllRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{Fair: true})
		routine := map[string]bool{}
		for n := range 101 {
			routine[fmt.Sprint(n)] = true
			q.AddWith(fmt.Sprint(n), workqueue.AddOptions{Class: workqueue.Routine})
		}

		start := time.Now()
		for n := 0; len(routine) > 0; n++ {
			q.Add(fmt.Sprintf("change %d", n))
			item, _ := q.Get()
			delete(routine, item)
			time.Sleep(100 * time.Millisecond)
			q.Done(item)
			if time.Since(start) > time.Minute {
				t.Fatalf("%d items have not run after a minute", len(routine))
			}
		}

		if took := time.Since(start).Round(time.Second); took != 50*time.Second {
			t.Errorf("the last one was run after %v; want 50 s: "+
				"10 s for changes, and then a quarter of the time", took)
		}
	})
}

func TestCase42_DelaysNeedNoGoroutine(t *testing.T) {
	before := runtime.NumGoroutine()
	var queues []*workqueue.Queue[int]
	for range 20 {
		q := workqueue.New(workqueue.Options[int]{})
		for item := range 1000 {
			// Multiplying by a prime shuffles the delays.
			q.AddAfter(item, time.Hour+time.Duration(item*7919%1000)*time.Minute)
		}
		queues = append(queues, q)
	}

	// The margin is for goroutines of the runtime, which count while they run a
	// finalizer.
	if added := runtime.NumGoroutine() - before; added > len(queues)/2 {
		t.Errorf("%d queues with delays have added %d goroutines; want none", len(queues), added)
	}

	for n, q := range queues {
		if n%2 == 0 {
			q.ShutDown()
		} else {
			q.ShutDownWithDrain()
		}
		q.AddAfter(0, time.Hour) // too late
		if s := q.Stats(); s.Delayed != 0 {
			t.Fatalf("%+v after shutdown; want nothing delayed", s)
		}
	}

	if after := runtime.NumGoroutine(); after > before {
		t.Errorf("%d goroutines after, %d before", after, before)
	}
}
