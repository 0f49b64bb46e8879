package harkctrl_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// Both queues get the same random calls, and must give the same answers. Fairness
// has no effect here, because there is one lane, and the runs are short. A call
// that hangs fails the test, because synctest reports the deadlock.
func TestNewTypedQueue_answersAsControllerRuntimesQueue(t *testing.T) {
	randtest.Run(t, randtest.Scaled(1000), func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			ours := harkctrl.NewTypedQueue("random", newLimiter(), nil)
			got := callAtRandom(ours.(priorityqueue.PriorityQueue[int]), seed)

			// controller-runtime's queue works in several goroutines, so it gets a second
			// run before a difference counts. Hark's does not.
			want := callAtRandom(newStockQueue(), seed)
			if want != got {
				want = callAtRandom(newStockQueue(), seed)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("-controller-runtime +Hark:\n%s", diff)
			}
		})
	})
}

func newStockQueue() priorityqueue.PriorityQueue[int] {
	return priorityqueue.New("", func(o *priorityqueue.Opts[int]) { o.RateLimiter = newLimiter() })
}

// newLimiter returns a limiter that makes no pause after the first failure.
func newLimiter() clientqueue.TypedRateLimiter[int] {
	return clientqueue.NewTypedItemFastSlowRateLimiter[int](0, 2*time.Millisecond, 1)
}

// callAtRandom returns a line for each call and each answer. It shuts the queue
// down before the last calls.
func callAtRandom(q priorityqueue.PriorityQueue[int], seed uint64) string {
	const items, steps = 6, 150
	random := rand.New(rand.NewPCG(seed, 0))
	priorities := []*int{nil, nil, new(0), new(5), new(10), new(-1), new(handler.LowPriority)}
	delays := []time.Duration{0, 0, -1, time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond, time.Hour}

	var lines []string
	var answers contract.Record
	for step := range steps {
		item := random.IntN(items)
		delay := delays[random.IntN(len(delays))]
		o := priorityqueue.AddOpts{
			After: delay, RateLimited: random.IntN(4) == 0, Priority: priorities[random.IntN(len(priorities))],
		}
		get := func() {
			got, priority, isShutDown := q.GetWithPriority()
			answers.Add("got %d at %d, shutdown %v", got, priority, isShutDown)
		}

		calls := []func(){
			func() { q.Add(item) },
			func() { q.AddAfter(item, delay) },
			func() { q.AddRateLimited(item) },
			func() { q.AddWithOpts(o, item) },
			func() { q.AddWithOpts(o, item, item) },
			func() { go get() },
			func() { q.Done(item) },
			func() { q.Done(item) },
			func() { q.Forget(item) },
			func() { time.Sleep(time.Millisecond) },
		}
		if step == steps-20 {
			calls = []func(){q.ShutDown, q.ShutDownWithDrain}
		}
		call := random.IntN(len(calls))
		calls[call]()

		// Several calls of Get may return at the same moment.
		returned := contract.Sorted(answers.Take())
		lines = append(lines, fmt.Sprintf("call %d for %d: %q, Len %d, NumRequeues %d, ShuttingDown %v",
			call, item, returned, q.Len(), q.NumRequeues(item), q.ShuttingDown()))
	}
	return strings.Join(lines, "\n")
}
