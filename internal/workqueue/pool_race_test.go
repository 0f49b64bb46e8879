package workqueue_test

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/workqueue"
)

// Runs fail, panic, exit, requeue and park their item at random. In the end a run has succeeded
// with the last change of each item. Two runs of an item never overlap.
func TestPool_runsEveryChangeDespiteFailures(t *testing.T) {
	const items, changes = 40, 4000
	q := workqueue.New(workqueue.Options[int]{
		Backoff: workqueue.Backoff{Base: time.Microsecond, Max: 50 * time.Microsecond},
	})
	var changed, done [items]atomic.Int64
	var running [items]atomic.Bool
	var overlaps atomic.Int64

	seed := randtest.Seed(t)
	// Each item has its own generator, because the lock around a shared one
	// would hide races.
	var outcomes [items]*rand.Rand
	for item := range outcomes {
		outcomes[item] = rand.New(rand.NewPCG(seed, uint64(item)))
	}

	fn := func(_ context.Context, item int) (workqueue.Result, error) {
		if running[item].Swap(true) {
			overlaps.Add(1)
		}
		defer running[item].Store(false)

		seen := changed[item].Load()
		switch outcomes[item].IntN(8) {
		case 0:
			return workqueue.Result{}, errors.New("no")
		case 1:
			panic("no")
		case 2:
			runtime.Goexit()
		case 3:
			return workqueue.Result{}, workqueue.Permanent(errors.New("never"))
		case 4:
			done[item].Store(seen)
			return workqueue.Result{RequeueAfter: time.Microsecond}, nil
		}
		done[item].Store(seen)
		return workqueue.Result{}, nil
	}

	pool := workqueue.NewPool(q, fn, workqueue.PoolOptions[int]{
		Logger:  slog.New(slog.DiscardHandler),
		Workers: 6,
		Timeout: time.Hour,
	})
	ctx, stop := context.WithCancel(t.Context())
	var producers, pools sync.WaitGroup
	pools.Go(func() {
		if err := pool.Run(ctx); err != nil {
			t.Errorf("Run: %v", err)
		}
	})

	for i := range uint64(3) {
		producers.Go(func() {
			rng := rand.New(rand.NewPCG(seed, items+i))
			for range changes / 3 {
				item := rng.IntN(items)
				changed[item].Add(1)
				q.Add(item)
			}
		})
	}
	producers.Wait()

	// Wait until the last change of every item has been handled. Parked items
	// are not retried, so they must be added again.
	for settled := false; !settled; runtime.Gosched() {
		for _, p := range pool.Parked() {
			if pool.IsParked(p.Item) {
				pool.Queue().Add(p.Item)
			}
		}
		settled = true
		for item := range items {
			settled = settled && changed[item].Load() == done[item].Load()
		}
	}

	stop()
	pools.Wait()
	q.ShutDown()

	if n := overlaps.Load(); n != 0 {
		t.Errorf("%d runs overlapped with another run of the same item", n)
	}
	if s := pool.Stats(); q.Stats().Misused != 0 ||
		s.Runs != s.Succeeded+s.Requeued+s.Retried+s.Parked+s.Interrupted ||
		len(s.Running) != 0 {
		t.Errorf("%+v, misused %d", s, q.Stats().Misused)
	}
}
