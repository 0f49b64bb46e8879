package harkqueue_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	"github.com/google/go-cmp/cmp"
	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkqueue"
	"github.com/gocampus/hark/harktest"
)

var must = utilruntime.Must

// record is a list for concurrent use.
type record[V any] struct {
	mu     sync.Mutex
	values []V
}

func (r *record[V]) add(v V) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.values = append(r.values, v)
}

// take returns the values, and empties the list.
func (r *record[V]) take() []V {
	r.mu.Lock()
	defer r.mu.Unlock()
	values := r.values
	r.values = nil
	return values
}

// logged has the lines of the logger "harkqueue".
var logged record[string]

func TestMain(m *testing.M) {
	log.SetLogger(funcr.New(func(name, line string) {
		if name == "harkqueue" {
			logged.add(line)
		}
	}, funcr.Options{}))
	m.Run()
}

func request(key string) reconcile.Request {
	namespace, name, _ := strings.Cut(key, "/")
	return reconcile.Request{NamespacedName: client.ObjectKey{Namespace: namespace, Name: name}}
}

// put creates or changes ConfigMaps.
func put(server *harktest.Server, namespace, prefix string, count int) {
	for i := range count {
		must(server.Put(&corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint(prefix, i)},
			Data:       map[string]string{"version": fmt.Sprint(server.Version())},
		}))
	}
}

func startServer(t *testing.T) *harktest.Server {
	logged.take()
	return harktest.StartWith(t, harktest.Options{InMemory: true})
}

// startManager runs a manager with one controller for ConfigMaps. stop returns when the manager has ended.
func startManager(t *testing.T, server *harktest.Server, o controller.Options, do func(reconcile.Request) error) (stop func()) {
	mgr, err := manager.New(server.Config(), manager.Options{
		Metrics:    metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	must(err)
	reconciler := func(_ context.Context, r reconcile.Request) (reconcile.Result, error) {
		return reconcile.Result{}, do(r)
	}
	must(builder.ControllerManagedBy(mgr).For(&corev1.ConfigMap{}).WithOptions(o).Complete(reconcile.Func(reconciler)))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { must(mgr.Start(ctx)) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// takesASecond returns a reconcile that records the first letter of each name.
func takesASecond(letters *record[byte]) func(reconcile.Request) error {
	return func(r reconcile.Request) error {
		letters.add(r.Name[0])
		time.Sleep(time.Second)
		return nil
	}
}

func TestNew_runsChangesFirstAndStarvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startServer(t)
		put(server, "default", "listed", 100)
		var letters record[byte]
		startManager(t, server, controller.Options{NewQueue: harkqueue.New}, takesASecond(&letters))
		time.Sleep(2500 * time.Millisecond)
		letters.take()
		put(server, "default", "changed", 100)
		time.Sleep(time.Minute)
		order := string(letters.take())
		if !strings.HasPrefix(order, "cccccccccc") || !strings.Contains(order, "lccclccclccc") {
			t.Errorf("order of changed and listed keys: %s; want changes first, and then three for each listed key", order)
		}
	})
}

func TestNew_sharesWorkerTimeBetweenNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startServer(t)
		put(server, "a-slow", "x", 100)
		put(server, "quick", "x", 100)
		var quick record[string]
		startManager(t, server, controller.Options{NewQueue: harkqueue.New}, func(r reconcile.Request) error {
			if r.Namespace == "quick" {
				quick.add(r.Name)
				time.Sleep(10 * time.Millisecond)
			} else {
				time.Sleep(time.Second)
			}
			return nil
		})
		time.Sleep(4 * time.Second) // taking turns would need 100 s
		if done := len(quick.take()); done != 100 {
			t.Errorf("%d quick keys have run; want 100", done)
		}
	})
}

func TestNew_pausesAsTheControllersLimiterSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startServer(t)
		put(server, "default", "x", 1)
		limiter := clientqueue.NewTypedItemFastSlowRateLimiter[reconcile.Request](time.Minute, time.Hour, 1)
		var calls record[time.Time]
		startManager(t, server, controller.Options{NewQueue: harkqueue.New, RateLimiter: limiter}, func(r reconcile.Request) error {
			calls.add(time.Now())
			if limiter.NumRequeues(r) < 2 {
				return errors.New("no quota")
			}
			return nil
		})
		time.Sleep(2 * time.Hour)
		times := calls.take()
		if len(times) != 3 {
			t.Fatalf("calls at %v; want 3", times)
		}
		for i, want := range []time.Duration{time.Minute, time.Hour} {
			if pause := times[i+1].Sub(times[i]); pause != want {
				t.Errorf("pause %d is %v; want %v", i+1, pause, want)
			}
		}
		if n := limiter.NumRequeues(request("default/x0")); n != 0 {
			t.Errorf("the limiter has %d failures after the success", n)
		}
	})
}

func TestNew_delaysNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startServer(t)
		put(server, "default", "x", 1)
		var calls record[string]
		startManager(t, server, controller.Options{NewQueue: harkqueue.New}, func(r reconcile.Request) error {
			calls.add(r.Name)
			put(server, "default", "x", 1)
			time.Sleep(10 * time.Millisecond)
			return nil
		})
		time.Sleep(time.Minute)
		if n := len(calls.take()); n < 5900 { // the manager takes a moment to start
			t.Errorf("%d calls of 10 ms in a minute; want about 6000", n)
		}
		if lines := logged.take(); len(lines) > 0 {
			t.Errorf("log: %q", lines)
		}
	})
}

func TestNew_leavesTheBacklogWhenTheManagerStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startServer(t)
		put(server, "default", "x", 20)
		var letters record[byte]
		stop := startManager(t, server, controller.Options{NewQueue: harkqueue.New}, takesASecond(&letters))
		time.Sleep(2500 * time.Millisecond)
		stop()
		if n := len(letters.take()); n != 3 {
			t.Errorf("%d reconciles; want the 3 that began before the stop", n)
		}
	})
}

func newQueue(t *testing.T, o harkqueue.Options[string], pause time.Duration) priorityqueue.PriorityQueue[string] {
	logged.take()
	q := harkqueue.With(o)(t.Name(), clientqueue.NewTypedItemExponentialFailureRateLimiter[string](pause, pause))
	t.Cleanup(q.ShutDown)
	return q.(priorityqueue.PriorityQueue[string])
}

func TestQueue_mergesPrioritiesAndSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, harkqueue.Options[string]{}, 0)
		for _, priority := range []int{handler.LowPriority, -1, 0, 7} {
			q.AddWithOpts(priorityqueue.AddOpts{Priority: &priority}, fmt.Sprint(priority))
		}
		var got []string
		for range 4 {
			item, priority, _ := q.GetWithPriority()
			got = append(got, fmt.Sprint(item, " as ", priority))
		}
		if want := []string{"0 as 0", "7 as 0", "-100 as -100", "-1 as -100"}; !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
		if lines := logged.take(); len(lines) != 1 || !strings.Contains(lines[0], `"priority"=-1`) {
			t.Errorf("log: %q; want one line with the priority", lines)
		}
	})
}

func TestQueue_delaysAsTheOptionsSay(t *testing.T) {
	type options = harkqueue.Options[string]
	retry := priorityqueue.AddOpts{RateLimited: true}
	for name, c := range map[string]struct {
		options     options
		add         priorityqueue.AddOpts
		pause, want time.Duration // want is the time for 12 runs
	}{
		"default":       {},
		"delay":         {add: priorityqueue.AddOpts{After: time.Hour}, want: 12 * time.Hour},
		"debounce":      {options: options{Debounce: time.Minute}, want: 12 * time.Minute},
		"retry limit":   {options: options{RetryLimit: rate.NewLimiter(0.5, 1)}, add: retry, want: 22 * time.Second},
		"no pause":      {add: retry},
		"shorter delay": {add: priorityqueue.AddOpts{RateLimited: true, After: time.Minute}, pause: time.Hour, want: 12 * time.Minute},
		"shorter pause": {add: priorityqueue.AddOpts{RateLimited: true, After: time.Hour}, pause: time.Minute, want: 12 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := newQueue(t, c.options, c.pause)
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

func TestQueue_handsOutTheBacklogDuringADrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, harkqueue.Options[string]{}, 0)
		q.Add("a")
		var draining sync.WaitGroup
		draining.Go(q.ShutDownWithDrain)
		synctest.Wait()
		if item, shutdown := q.Get(); item != "a" || shutdown || !q.ShuttingDown() {
			t.Errorf("Get = %q, %v; want the item", item, shutdown)
		}
		q.Done("a")
		draining.Wait()
	})
}

// seriesOf returns the values of a queue's series in controller-runtime's registry.
func seriesOf(queueName string) map[string]float64 {
	families, err := metrics.Registry.Gather()
	must(err)
	series := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			labels := map[string]string{}
			for _, label := range m.GetLabel() {
				labels[label.GetName()] = label.GetValue()
			}
			if labels["name"] == queueName && labels["controller"] == queueName {
				series[family.GetName()+labels["priority"]] = m.GetGauge().GetValue() + m.GetCounter().GetValue() + m.GetHistogram().GetSampleSum()
			}
		}
	}
	return series
}

// metricsRuns makes the names of queues unique with -count, because the registry is global.
var metricsRuns int

func TestQueue_hasTheMetricsOfControllerRuntimesQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metricsRuns++
		ours, stock := fmt.Sprint("ours", metricsRuns), fmt.Sprint("stock", metricsRuns)
		limiter := clientqueue.DefaultTypedItemBasedRateLimiter[string]()
		for _, q := range []priorityqueue.PriorityQueue[string]{
			harkqueue.With(harkqueue.Options[string]{})(ours, limiter).(priorityqueue.PriorityQueue[string]),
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
