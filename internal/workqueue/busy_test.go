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

// startBusy runs a pool with two workers for the items. The channel receives
// the calls of OnAllBusy, which come when no worker has finished for the given
// time.
func startBusy(
	t *testing.T, after time.Duration, work func(item string), items ...string,
) (*Pool[string], <-chan []Running[string]) {
	reports := make(chan []Running[string], 100)
	pool := NewPool(New(Options[string]{}), func(_ context.Context, item string) (Result, error) {
		work(item)
		return Result{}, nil
	}, PoolOptions[string]{
		Logger:       slog.New(slog.DiscardHandler),
		OnAllBusy:    func(runs []Running[string]) { reports <- runs },
		DrainTimeout: time.Hour,
	})
	pool.detector.AllBusyAfter = after

	for _, item := range items {
		pool.Queue().Add(item)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = pool.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return pool, reports
}

// sleepAsNamed sleeps for the duration that is the item's name, such as "4m".
func sleepAsNamed(item string) {
	duration, _ := time.ParseDuration(item)
	time.Sleep(duration)
}

func TestPool_describesWorkersThatAreAllBusyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		pool, reports := startBusy(t, 30*time.Second, sleepAsNamed, "4m", "10s", "3m")

		// One worker takes the third item after 10 s, so the 30 s count from
		// then.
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

		// After a run of 8 minutes, one of 9 is not yet stuck, but one of 18 is.
		pool.Queue().Add("20m")
		for _, isStuck := range []bool{false, true} {
			time.Sleep(9 * time.Minute)
			if run := pool.Stats().Running[0]; run.Stuck != isStuck {
				t.Errorf("after %v: stuck is %t", time.Since(run.Started), run.Stuck)
			}
		}
	})
}

// This test uses real time, because the clock of a synctest bubble stands still
// while a goroutine waits for a mutex.
func TestPool_takesWorkersForStuckOnlyIfAllWaitForAMutex(t *testing.T) {
	// Each of these waits in another function of the runtime. The test takes held,
	// and the workers ask for wanted.
	locks := map[string]func() (held, wanted sync.Locker){
		"Mutex.Lock": func() (held, wanted sync.Locker) {
			mu := new(sync.Mutex)
			return mu, mu
		},
		"RWMutex.RLock": func() (held, wanted sync.Locker) {
			mu := new(sync.RWMutex)
			return mu, mu.RLocker()
		},
		"RWMutex.Lock": func() (held, wanted sync.Locker) {
			mu := new(sync.RWMutex)
			return mu.RLocker(), mu
		},
	}

	for name, newLock := range locks {
		t.Run(name+" in a deadlock", func(t *testing.T) {
			held, wanted := newLock()
			held.Lock()
			defer held.Unlock()
			_, reports := startBusy(t, 50*time.Millisecond, func(string) {
				wanted.Lock()
				defer wanted.Unlock()
			}, "a", "b")

			// The first reports may come before both workers have reached the mutex.
			timeout := time.After(time.Minute)
			for isStuck := false; !isStuck; {
				select {
				case runs := <-reports:
					isStuck = runs[0].Stuck && runs[1].Stuck
				case <-timeout:
					t.Fatal("the workers are not reported as stuck")
				}
			}
		})
	}

	t.Run("one worker may hold the mutex", func(t *testing.T) {
		var mu sync.Mutex
		mu.Lock()
		defer mu.Unlock()
		done := make(chan struct{})
		defer close(done)
		_, reports := startBusy(t, 50*time.Millisecond, func(item string) {
			if item == "a" {
				<-done
				return
			}
			mu.Lock()
			defer mu.Unlock()
		}, "a", "b")

		if runs := <-reports; runs[0].Stuck || runs[1].Stuck {
			t.Errorf("%+v; want no stuck worker", runs)
		}
	})
}
