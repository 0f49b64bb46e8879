//go:build unix

package clientgo_test

import (
	"fmt"
	"runtime"
	"sync"
	"testing"

	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/cputime"
	"github.com/gocampus/hark/internal/testing/heaptest"
	harkqueue "github.com/gocampus/hark/workqueue"
)

// BenchmarkQueues reports the costs of NewQueue and of package workqueue as multiples
// of those of client-go's queue:
//
//	single   CPU time, if the worker itself adds each item and then gets it
//	woken    CPU time, if each item wakes a worker that waits in Get
//	burst    CPU time, if all items are added before the first Get
//	heap     the heap of that burst, without the items' strings
func BenchmarkQueues(b *testing.B) {
	limiter := workqueue.DefaultTypedControllerRateLimiter[string]
	compare := func(name string, newQueue func() queue) func(*testing.B) {
		return func(b *testing.B) {
			compareQueues(b, newQueue, func() queue { return newStockQueue(name, limiter()) })
		}
	}

	b.Run("workqueue", compare("", func() queue { return harkqueue.New(harkqueue.Options[string]{}) }))
	b.Run("NewQueue", compare("", func() queue { return clientgo.NewQueue("", limiter()) }))

	// A queue with a name keeps times for its metrics. Updating the metrics themselves
	// costs next to nothing here.
	b.Run("NewQueue-named", compare(unrecorded, func() queue {
		return clientgo.NewQueue(unrecorded, limiter())
	}))
}

func compareQueues(b *testing.B, newQueue, newPeer func() queue) {
	items := make([]string, 100_000)
	for n := range items {
		items[n] = fmt.Sprintf("namespace-%d/pod-%d", n%50, n)
	}

	costs, ofPeer := map[string]float64{}, map[string]float64{}
	for b.Loop() {
		addQueueCosts(costs, newQueue(), items)
		addQueueCosts(ofPeer, newPeer(), items)
	}

	for what, cost := range costs {
		b.ReportMetric(cost/ofPeer[what], what)
	}
	b.ReportMetric(ofPeer["single"]/float64(b.N*len(items)), "client-go-ns/item")
}

func addQueueCosts(costs map[string]float64, q queue, items []string) {
	process := func(string) {
		item, _ := q.Get()
		q.Forget(item)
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

	// The worker has the usual loop. Waiting for it is part of the cost on both sides.
	processed := make(chan struct{}, 1)
	var worker sync.WaitGroup
	worker.Go(func() {
		for item, shutdown := q.Get(); !shutdown; item, shutdown = q.Get() {
			q.Forget(item)
			q.Done(item)
			processed <- struct{}{}
		}
	})
	forAll("woken", func(item string) {
		q.Add(item)
		<-processed
	})
	q.ShutDown()
	worker.Wait()
}
