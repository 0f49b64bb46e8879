package workqueue_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/workqueue"
)

// BenchmarkRun measures the cost of one run, from Add to Done, for 1,000 items and two workers. It
// compares this package with a usual loop and client-go's queue.
func BenchmarkRun(b *testing.B) {
	items := make([]string, 1000)
	for i := range items {
		items[i] = fmt.Sprintf("default/name-%d", i)
	}

	var done sync.WaitGroup
	burst := func(b *testing.B, add func(string)) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			if i%len(items) == 0 {
				done.Wait()
				done.Add(len(items))
				for _, item := range items {
					add(item)
				}
			}
		}
		done.Wait()
	}

	for name, timeout := range map[string]time.Duration{"hark": 0, "hark-timeout": time.Hour} {
		b.Run(name, func(b *testing.B) {
			q := workqueue.New(workqueue.Options[string]{})
			pool := workqueue.NewPool(q, func(context.Context, string) (workqueue.Result, error) {
				done.Done()
				return workqueue.Result{}, nil
			}, workqueue.PoolOptions[string]{Timeout: timeout})
			var running sync.WaitGroup
			running.Go(func() { _ = pool.Run(b.Context()) })

			burst(b, q.Add)
			q.ShutDown()
			running.Wait()
		})
	}

	b.Run("clientgo", func(b *testing.B) {
		q := clientgo.NewTypedRateLimitingQueue(clientgo.DefaultTypedControllerRateLimiter[string]())
		var workers sync.WaitGroup
		for range 2 {
			workers.Go(func() {
				for {
					item, shutdown := q.Get()
					if shutdown {
						return
					}
					done.Done()
					q.Forget(item)
					q.Done(item)
				}
			})
		}

		burst(b, q.Add)
		q.ShutDown()
		workers.Wait()
	})
}
