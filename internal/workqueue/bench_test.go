package workqueue_test

import (
	"fmt"
	"testing"
	"time"

	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/workqueue"
)

// engine creates one of the compared queues, with the defaults of its package.
type engine struct {
	name string
	make func() clientgo.TypedRateLimitingInterface[string]
}

var engines = []engine{
	{"hark", func() clientgo.TypedRateLimitingInterface[string] {
		return workqueue.New(workqueue.Options[string]{})
	}},
	{"hark-times", func() clientgo.TypedRateLimitingInterface[string] {
		return workqueue.New(workqueue.Timed(workqueue.Options[string]{}))
	}},
	{"clientgo", newClientgo},
}

func newClientgo() clientgo.TypedRateLimitingInterface[string] {
	return clientgo.NewTypedRateLimitingQueue(clientgo.DefaultTypedControllerRateLimiter[string]())
}

func itemNames(n int) []string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf("namespace-%d/name-%d", i%17, i)
	}
	return items
}

func benchmark(b *testing.B, run func(b *testing.B, q clientgo.TypedRateLimitingInterface[string])) {
	for _, e := range engines {
		b.Run(e.name, func(b *testing.B) {
			b.ReportAllocs()
			q := e.make()
			defer q.ShutDown()
			run(b, q)
		})
	}
}

// BenchmarkCycle adds and handles one item at a time, out of 500.
func BenchmarkCycle(b *testing.B) {
	items := itemNames(500)
	benchmark(b, func(b *testing.B, q clientgo.TypedRateLimitingInterface[string]) {
		i := 0
		for b.Loop() {
			i++
			if i == len(items) {
				i = 0
			}
			q.Add(items[i])
			item, _ := q.Get()
			q.Done(item)
		}
	})
}

// BenchmarkBurst adds 10,000 items three times each, and then handles them.
func BenchmarkBurst(b *testing.B) {
	items := itemNames(10_000)
	benchmark(b, func(b *testing.B, q clientgo.TypedRateLimitingInterface[string]) {
		for b.Loop() {
			for range 3 {
				for _, item := range items {
					q.Add(item)
				}
			}
			for range items {
				item, _ := q.Get()
				q.Done(item)
			}
		}
	})
}

// BenchmarkParallel handles 1,000 items in four goroutines per CPU, and adds
// each again.
func BenchmarkParallel(b *testing.B) {
	items := itemNames(1000)
	benchmark(b, func(b *testing.B, q clientgo.TypedRateLimitingInterface[string]) {
		for _, item := range items {
			q.Add(item)
		}

		b.SetParallelism(4)
		b.ResetTimer()
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				item, _ := q.Get()
				q.Done(item)
				q.Add(item)
			}
		})
	})
}

// BenchmarkAddAfter delays 1,000 items by an hour.
func BenchmarkAddAfter(b *testing.B) {
	items := itemNames(1000)
	benchmark(b, func(b *testing.B, q clientgo.TypedRateLimitingInterface[string]) {
		for i := 0; b.Loop(); i++ {
			q.AddAfter(items[i%len(items)], time.Hour)
		}
	})
}

// BenchmarkAddRateLimited adds 1,000 items that always fail.
func BenchmarkAddRateLimited(b *testing.B) {
	items := itemNames(1000)
	benchmark(b, func(b *testing.B, q clientgo.TypedRateLimitingInterface[string]) {
		for i := 0; b.Loop(); i++ {
			q.AddRateLimited(items[i%len(items)])
		}
	})
}

// BenchmarkLanes handles and adds 10,000 items of two classes, in one lane and in 10,000.
func BenchmarkLanes(b *testing.B) {
	names := itemNames(10_000)
	for _, lanes := range []int{1, len(names)} {
		b.Run(fmt.Sprint(lanes), func(b *testing.B) {
			q := workqueue.New(workqueue.Options[int]{
				Lane: func(item int) string { return names[item%lanes] },
			})
			// Even items get the class Change (0), and odd ones Routine (-1).
			for item := range names {
				q.AddWith(item, workqueue.AddOptions{Class: workqueue.Class(-item % 2)})
			}

			for b.Loop() {
				item, _ := q.Get()
				q.Done(item)
				q.AddWith(item, workqueue.AddOptions{Class: workqueue.Class(-item % 2)})
			}
		})
	}
}

// BenchmarkSnapshot copies 100,000 delayed items.
func BenchmarkSnapshot(b *testing.B) {
	q := workqueue.New(workqueue.Options[string]{})
	defer q.ShutDown()
	for _, item := range itemNames(100_000) {
		q.AddAfter(item, time.Hour)
	}

	b.ReportAllocs()
	for b.Loop() {
		q.Snapshot()
	}
}
