package clientgo_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

type queue = workqueue.TypedRateLimitingInterface[string]

func newStockQueue(name string, limiter workqueue.TypedRateLimiter[string]) queue {
	return workqueue.NewTypedRateLimitingQueueWithConfig(limiter,
		workqueue.TypedRateLimitingQueueConfig[string]{Name: name})
}

// runReady lets some time pass, and then processes and returns the items that
// are ready.
func runReady(q queue, after time.Duration) (items []string) {
	rig.Settle(after)
	for q.Len() > 0 {
		item, _ := q.Get()
		q.Done(item)
		items = append(items, item)
	}
	return items
}

func TestNewQueue_keepsTheContractOfClientGo(t *testing.T) {
	for name, test := range map[string]func(*testing.T, queue){
		"an item is queued once, and not while it runs": func(t *testing.T, q queue) {
			q.Add("a")
			q.Get()
			for _, item := range []string{"a", "c", "b", "c"} {
				q.Add(item)
			}
			contract.Expect(t, "[c b]", runReady(q, 0))

			q.Done("a")
			contract.Expect(t, "[a]", runReady(q, 0))
		},
		"AddAfter survives an earlier run": func(t *testing.T, q queue) {
			q.AddAfter("a", time.Minute)
			q.Add("a")
			contract.Expect(t, "[a] [] [a]",
				runReady(q, 0), runReady(q, 59*time.Second), runReady(q, time.Second))
		},
		"the limiter counts each call, and decides the pause": func(t *testing.T, q queue) {
			q.AddRateLimited("a")
			q.AddRateLimited("a")
			contract.Expect(t, "2 [a]", q.NumRequeues("a"), runReady(q, time.Second))

			// The pause doubles with each call, so the third one gets four seconds.
			q.AddRateLimited("a")
			q.Forget("a")
			contract.Expect(t, "0 [] [a]",
				q.NumRequeues("a"), runReady(q, 3*time.Second), runReady(q, time.Second))
		},
		"ShutDownWithDrain waits only for running items": func(t *testing.T, q queue) {
			q.Add("a")
			q.Add("b")
			q.Get()

			began := time.Now()
			time.AfterFunc(time.Second, func() { q.Done("a") })
			q.ShutDownWithDrain()
			q.Add("c")
			contract.Expect(t, "1s true [b]", time.Since(began), q.ShuttingDown(), runReady(q, 0))

			_, shutdown := q.Get()
			contract.Expect(t, "true", shutdown)
		},
		"a named queue has metrics": func(t *testing.T, q queue) {
			metrics.Take()
			q.AddRateLimited("a")
			runReady(q, 3*time.Second)
			contract.Expect(t, "[pods retries+ pods adds+ pods depth+ pods depth- pods latency=2 pods work=0]",
				metrics.Take())
		},
	} {
		for side, newQueue := range map[string]func(string, workqueue.TypedRateLimiter[string]) queue{
			"client-go": newStockQueue,
			"Hark":      clientgo.NewQueue[string],
		} {
			contract.RunInBubble(t, name+"/"+side, func(t *testing.T) {
				q := newQueue("pods",
					workqueue.NewTypedItemExponentialFailureRateLimiter[string](time.Second, time.Hour))
				defer q.ShutDown()
				test(t, q)
			})
		}
	}
}

func TestNewQueue_sharesWorkerTimeBetweenNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		contract.Expect(t, "1m40.5s", timeBehindBacklog(newStockQueue, cache.ObjectName.String))
		contract.Expect(t, "1.5s", timeBehindBacklog(clientgo.NewQueue[string], cache.ObjectName.String))
		contract.Expect(t, "1.5s",
			timeBehindBacklog(clientgo.NewQueue[types.NamespacedName], cache.ObjectName.AsNamespacedName))
		contract.Expect(t, "1.5s",
			timeBehindBacklog(clientgo.NewQueue[any], func(name cache.ObjectName) any { return name }))
	})
}

// timeBehindBacklog returns how long one worker needs to finish 50 items of 10
// ms, if another namespace has queued 100 items of 1 s first.
func timeBehindBacklog[T comparable](
	newQueue func(string, workqueue.TypedRateLimiter[T]) workqueue.TypedRateLimitingInterface[T],
	itemOf func(cache.ObjectName) T,
) time.Duration {
	q := newQueue("", workqueue.DefaultTypedControllerRateLimiter[T]())
	defer q.ShutDown()
	for i := range 100 {
		q.Add(itemOf(cache.NewObjectName("slow", fmt.Sprint(i))))
	}

	quick := map[T]bool{}
	for i := range 50 {
		item := itemOf(cache.NewObjectName("quick", fmt.Sprint(i)))
		quick[item] = true
		q.Add(item)
	}

	began := time.Now()
	for len(quick) > 0 {
		item, _ := q.Get()
		if quick[item] {
			time.Sleep(10 * time.Millisecond)
		} else {
			time.Sleep(time.Second)
		}
		delete(quick, item)
		q.Done(item)
	}
	return time.Since(began)
}

// metrics has the changes of each metric of the provider, except for those that a timer sets.
var metrics contract.Record

// unrecorded is the name of a queue whose metrics are discarded.
const unrecorded = "unrecorded"

type metric string

func (m metric) Inc()              { m.record("+") }
func (m metric) Dec()              { m.record("-") }
func (m metric) Observe(v float64) { m.record("=", v) }
func (m metric) Set(float64)       {}

func (m metric) record(change string, values ...float64) {
	if strings.HasPrefix(string(m), unrecorded) {
		return
	}
	for _, v := range values {
		change += fmt.Sprint(v)
	}
	metrics.Add("%s%s", m, change)
}

type provider struct{}

func (provider) NewDepthMetric(q string) workqueue.GaugeMetric            { return metric(q + " depth") }
func (provider) NewAddsMetric(q string) workqueue.CounterMetric           { return metric(q + " adds") }
func (provider) NewRetriesMetric(q string) workqueue.CounterMetric        { return metric(q + " retries") }
func (provider) NewLatencyMetric(q string) workqueue.HistogramMetric      { return metric(q + " latency") }
func (provider) NewWorkDurationMetric(q string) workqueue.HistogramMetric { return metric(q + " work") }
func (provider) NewUnfinishedWorkSecondsMetric(q string) workqueue.SettableGaugeMetric {
	return metric(q)
}

func (provider) NewLongestRunningProcessorSecondsMetric(q string) workqueue.SettableGaugeMetric {
	return metric(q)
}
