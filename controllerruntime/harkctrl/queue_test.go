package harkctrl_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/must"
)

// putConfigMaps creates or changes ConfigMaps.
func (w *world) putConfigMaps(namespace, prefix string, count int) {
	for i := range count {
		w.check(w.server.Put(&corev1.ConfigMap{
			Namespace: namespace, Name: fmt.Sprint(prefix, i),
			Data: map[string]string{"version": fmt.Sprint(w.server.Version())},
		}))
	}
}

// startWithQueue runs a controller for ConfigMaps with NewQueue. limiter may be nil.
func (w *world) startWithQueue(
	limiter clientqueue.TypedRateLimiter[reconcile.Request], do func(reconcile.Request) error,
) (stop func()) {
	mgr := w.newManager(manager.Options{})
	options := controller.Options{NewQueue: harkctrl.NewQueue, RateLimiter: limiter}
	w.build(mgr, setup{options: options},
		func(_ context.Context, r reconcile.Request) (reconcile.Result, error) {
			return reconcile.Result{}, do(r)
		})
	return w.start(mgr)
}

// takeASecond is a reconcile that records the first letter of each name.
func (w *world) takeASecond(r reconcile.Request) error {
	w.seen.add("%c", r.Name[0])
	time.Sleep(time.Second)
	return nil
}

func TestNewQueue_runsChangesFirstAndStarvesNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.putConfigMaps("default", "listed", 100)
		w.startWithQueue(nil, w.takeASecond)
		time.Sleep(1500 * time.Millisecond)
		w.seen.take()

		w.putConfigMaps("default", "changed", 100)
		time.Sleep(time.Minute)
		order := strings.Join(w.seen.take(), "")
		if !strings.HasPrefix(order, "cccccccccc") || !strings.Contains(order, "lccclccclccc") {
			t.Errorf("order of changed and listed keys: %s; "+
				"want changes first, and then three for each listed key", order)
		}
	})
}

func TestNewQueue_sharesWorkerTimeBetweenNamespaces(t *testing.T) {
	inWorld(t, func(w *world) {
		w.putConfigMaps("a-slow", "x", 100)
		w.putConfigMaps("quick", "x", 100)
		w.startWithQueue(nil, func(r reconcile.Request) error {
			if r.Namespace == "quick" {
				w.seen.add("%s", r.Name)
				time.Sleep(10 * time.Millisecond)
			} else {
				time.Sleep(time.Second)
			}
			return nil
		})

		time.Sleep(3 * time.Second) // taking turns would need 100 s
		if done := len(w.seen.take()); done != 100 {
			t.Errorf("%d quick keys have run; want 100", done)
		}
	})
}

func TestNewQueue_pausesAsTheControllersLimiterSays(t *testing.T) {
	inWorld(t, func(w *world) {
		w.putConfigMaps("default", "x", 1)
		limiter := clientqueue.NewTypedItemFastSlowRateLimiter[reconcile.Request](time.Minute, time.Hour, 1)
		w.startWithQueue(limiter, func(r reconcile.Request) error {
			w.seen.add("%v", time.Since(w.began).Truncate(time.Second))
			if limiter.NumRequeues(r) < 2 {
				return errors.New("no quota")
			}
			return nil
		})

		time.Sleep(2 * time.Hour)
		if got, want := w.seen.take(), []string{"0s", "1m0s", "1h1m0s"}; !slices.Equal(got, want) {
			t.Errorf("calls at %v; want %v", got, want)
		}
		if n := limiter.NumRequeues(reconcile.Request{NamespacedName: keyOf("x0")}); n != 0 {
			t.Errorf("the limiter has %d failures after the success", n)
		}
	})
}

func TestNewQueue_delaysNoChange(t *testing.T) {
	inWorld(t, func(w *world) {
		w.putConfigMaps("default", "x", 1)

		// Each reconcile changes its own object, and so causes the next one.
		w.startWithQueue(nil, func(r reconcile.Request) error {
			w.seen.add("%s", r.Name)
			w.putConfigMaps("default", "x", 1)
			time.Sleep(10 * time.Millisecond)
			return nil
		})

		time.Sleep(time.Minute)
		if n := len(w.seen.take()); n < 6000 {
			t.Errorf("%d calls of 10 ms in a minute; want 6000", n)
		}
	})
}

func TestNewQueue_leavesTheBacklogWhenTheManagerStops(t *testing.T) {
	inWorld(t, func(w *world) {
		w.putConfigMaps("default", "x", 20)
		stop := w.startWithQueue(nil, w.takeASecond)

		// The start has taken a second, so the stop comes during the third
		// reconcile.
		time.Sleep(1500 * time.Millisecond)
		stop()
		if n := len(w.seen.take()); n != 3 {
			t.Errorf("%d reconciles; want the 3 that began before the stop", n)
		}
	})
}

// newQueue returns Hark's queue with a rate limiter that always gives the same
// pause.
func newQueue(t *testing.T, pause time.Duration) priorityqueue.PriorityQueue[string] {
	q := harkctrl.NewTypedQueue(t.Name(),
		clientqueue.NewTypedItemExponentialFailureRateLimiter[string](pause, pause), nil)
	t.Cleanup(q.ShutDown)
	return q.(priorityqueue.PriorityQueue[string])
}

func TestNewTypedQueue_putsNoDelayedRequestBehindTheFirstList(t *testing.T) {
	for name, o := range map[string]priorityqueue.AddOpts{
		"AddAfter":                  {After: time.Minute},
		"a retry":                   {RateLimited: true},
		"a requeue with a priority": {After: time.Minute, Priority: new(10)},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := newQueue(t, time.Minute)
			q.AddWithOpts(priorityqueue.AddOpts{Priority: new(handler.LowPriority)}, "listed")
			q.AddWithOpts(o, "delayed")

			time.Sleep(time.Minute)
			if item, _ := q.Get(); item != "delayed" {
				t.Errorf("%s: Get = %q", name, item)
			}
		})
	}
}

func TestNewTypedQueue_delaysAsTheOptionsSay(t *testing.T) {
	retry := priorityqueue.AddOpts{RateLimited: true}
	for name, c := range map[string]struct {
		add         priorityqueue.AddOpts
		pause, want time.Duration // want is the time for 12 runs
	}{
		"default":  {},
		"delay":    {add: priorityqueue.AddOpts{After: time.Hour}, want: 12 * time.Hour},
		"no pause": {add: retry},
		"shorter delay": {
			add:   priorityqueue.AddOpts{RateLimited: true, After: time.Minute},
			pause: time.Hour,
			want:  12 * time.Minute,
		},
		"shorter pause": {
			add:   priorityqueue.AddOpts{RateLimited: true, After: time.Hour},
			pause: time.Minute,
			want:  12 * time.Minute,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := newQueue(t, c.pause)

				began := time.Now()
				for range 12 {
					q.AddWithOpts(c.add, "a")
					item, _ := q.Get()
					q.Done(item)
				}
				if took := time.Since(began); took.Round(time.Millisecond) != c.want {
					t.Errorf("12 runs took %v; want %v", took, c.want)
				}
			})
		})
	}
}

// seriesOf returns the values of a queue's series in controller-runtime's registry.
func seriesOf(queueName string) map[string]float64 {
	families := must.Get(metrics.Registry.Gather())
	series := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			labels := map[string]string{}
			for _, label := range m.GetLabel() {
				labels[label.GetName()] = label.GetValue()
			}

			if labels["name"] == queueName && labels["controller"] == queueName {
				series[family.GetName()+labels["priority"]] =
					m.GetGauge().GetValue() + m.GetCounter().GetValue() + m.GetHistogram().GetSampleSum()
			}
		}
	}
	return series
}

// metricsRuns makes the names of queues unique with -count, because the registry is global.
var metricsRuns int

func TestNewTypedQueue_hasTheMetricsOfControllerRuntimesQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metricsRuns++
		ours, stock := fmt.Sprint("ours", metricsRuns), fmt.Sprint("stock", metricsRuns)
		limiter := clientqueue.DefaultTypedItemBasedRateLimiter[string]()

		for _, q := range []priorityqueue.PriorityQueue[string]{
			harkctrl.NewTypedQueue(ours, limiter, nil).(priorityqueue.PriorityQueue[string]),
			priorityqueue.New[string](stock),
		} {
			defer q.ShutDown()
			go func() {
				q.AddWithOpts(priorityqueue.AddOpts{Priority: new(handler.LowPriority)}, "listed 1", "listed 2")
				q.AddWithOpts(priorityqueue.AddOpts{}, "a", "b", "c", "d")
				q.AddAfter("later", time.Hour)

				time.Sleep(time.Second)
				first, _ := q.Get()
				q.Get()

				time.Sleep(2 * time.Second)
				q.Done(first)
				q.Get()
			}()
		}

		time.Sleep(10*time.Second + time.Millisecond)
		got := seriesOf(ours)
		if diff := cmp.Diff(seriesOf(stock), got); diff != "" || len(got) != 8 {
			t.Errorf("series: %v; want 8. Difference from controller-runtime's:\n%s", got, diff)
		}
	})
}
