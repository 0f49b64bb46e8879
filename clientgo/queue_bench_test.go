//go:build unix

package clientgo_test

import (
	"fmt"
	"runtime"
	"testing"

	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/cputime"
	"github.com/gocampus/hark/internal/testing/heaptest"
	harkqueue "github.com/gocampus/hark/workqueue"
)

// BenchmarkQueues reports the costs of NewQueue and of package workqueue as multiples
// of those of client-go's queue: the CPU time for items that come one by one and in a
// burst, and the heap of the burst.
func BenchmarkQueues(b *testing.B) {
	items := make([]string, 100_000)
	for n := range items {
		items[n] = fmt.Sprintf("namespace-%d/pod-%d", n%50, n)
	}

	limiter := workqueue.DefaultTypedControllerRateLimiter[string]
	queues := map[string]func() queue{
		"client-go": func() queue { return newStockQueue("", limiter()) },
		"NewQueue":  func() queue { return clientgo.NewQueue("", limiter()) },
		"workqueue": func() queue { return harkqueue.New(harkqueue.Options[string]{}) },
	}

	costs := map[string]map[string]float64{}
	for name := range queues {
		costs[name] = map[string]float64{}
	}
	for b.Loop() {
		for name, newQueue := range queues {
			addQueueCosts(costs[name], newQueue(), items)
		}
	}

	for _, name := range []string{"NewQueue", "workqueue"} {
		for what, cost := range costs[name] {
			b.ReportMetric(cost/costs["client-go"][what], name+"-"+what)
		}
	}
}

func addQueueCosts(costs map[string]float64, q queue, items []string) {
	defer q.ShutDown()
	process := func(string) {
		item, _ := q.Get()
		q.Done(item)
	}
	forAll := func(what string, do func(item string)) {
		runtime.GC()
		began := cputime.Used()
		for _, item := range items {
			do(item)
		}
		costs[what] += float64(cputime.Used() - began)
	}

	forAll("single", func(item string) {
		q.Add(item)
		process(item)
	})

	empty := heaptest.Live()
	forAll("burst", q.Add)
	costs["heap"] += float64(heaptest.Live() - empty)
	forAll("burst", process)
}
