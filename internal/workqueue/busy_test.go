package workqueue

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// startBusy runs a pool with two workers for some items, and returns it with its reports that all workers are busy.
func startBusy(t *testing.T, after time.Duration, work func(item string), items ...string) (*Pool[string], <-chan []Running[string]) {
	reports := make(chan []Running[string], 100)
	pool := NewPool(New(Options[string]{}), func(_ context.Context, item string) (Result, error) {
		work(item)
		return Result{}, nil
	}, PoolOptions[string]{Logger: slog.New(slog.DiscardHandler), OnAllBusy: func(runs []Running[string]) { reports <- runs }, DrainTimeout: time.Hour})
	pool.detector.AllBusyAfter = after
	for _, item := range items {
		pool.Queue().Add(item)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = pool.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return pool, reports
}

func sleepAsNamed(item string) {
	duration, _ := time.ParseDuration(item)
	time.Sleep(duration)
}

func TestPool_describesWorkersThatAreAllBusyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		pool, reports := startBusy(t, 30*time.Second, sleepAsNamed, "4m", "10s", "3m")
		time.Sleep(39 * time.Second)
		if since := pool.Stats().AllBusySince; !since.IsZero() || len(reports) > 0 {
			t.Errorf("all are busy since %v, though one has finished 29 s ago", since)
		}
		time.Sleep(2 * time.Minute)
		if since := pool.Stats().AllBusySince; since.Sub(began) != 10*time.Second || len(reports) != 1 {
			t.Fatalf("all are busy since %v, with %d reports; want one", since, len(reports))
		}
		for _, run := range <-reports {
			if run.Stuck || !strings.Contains(run.Stack, "sleepAsNamed") {
				t.Errorf("%+v; want its stack, and not that it is stuck", run)
			}
		}
	})
}

func TestPool_takesWorkThatIsAlwaysSlowForNotStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool, _ := startBusy(t, 30*time.Second, sleepAsNamed, "8m")
		time.Sleep(9 * time.Minute)
		pool.Queue().Add("20m")
		for _, isStuck := range []bool{false, true} {
			time.Sleep(9 * time.Minute)
			if run := pool.Stats().Running[0]; run.Stuck != isStuck {
				t.Errorf("after %v: stuck is %t", time.Since(run.Started), run.Stuck)
			}
		}
	})
}

func TestPool_takesWorkersForStuckOnlyIfAllWaitForAMutex(t *testing.T) {
	for name, holder := range map[string]string{"a deadlock": "nobody", "one works with the mutex": "a"} {
		t.Run(name, func(t *testing.T) {
			var mu sync.RWMutex
			mu.Lock()
			done := make(chan struct{})
			_, reports := startBusy(t, 50*time.Millisecond, func(item string) {
				if item == holder {
					<-done
					return
				}
				mu.RLock()
				defer mu.RUnlock()
			}, "a", "b")
			defer mu.Unlock()
			defer close(done)
			runs := <-reports
			for holder == "nobody" && !runs[0].Stuck { // a worker was not yet scheduled
				runs = <-reports
			}
			if want := holder == "nobody"; runs[0].Stuck != want || runs[1].Stuck != want {
				t.Errorf("%+v; want stuck: %t", runs, want)
			}
		})
	}
}
