package workqueue_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/workqueue"
)

func TestCase31_ADrainWaitsForQueuedItemsAndForEveryDrainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		q.Add("a")
		q.Add("b")

		var drained sync.WaitGroup
		returned := 0
		var mu sync.Mutex
		for range 2 {
			drained.Go(func() {
				q.ShutDownWithDrain()
				mu.Lock()
				defer mu.Unlock()
				returned++
			})
		}

		// Neither drain may return before the last item is done.
		for range 2 {
			synctest.Wait()
			mu.Lock()
			if returned != 0 {
				t.Errorf("%d drains returned with %d items queued", returned, q.Len())
			}
			mu.Unlock()
			item, _ := q.Get()
			q.Done(item)
		}
		drained.Wait()
	})
}

func TestCase31_ADrainWithAContextReturnsTheRemainingItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		q.Add("a")
		q.Add("b")

		cause := errors.New("out of time")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, cause)
		defer cancel()
		left, err := q.Drain(ctx)
		if !slices.Equal(left, []string{"a", "b"}) || err != cause {
			t.Fatalf("Drain = %v, %v; want [a b], %v", left, err, cause)
		}
	})
}

func TestCase31_AnEmptyQueueIsDrainedDespiteAnEndedContext(t *testing.T) {
	q := workqueue.New(workqueue.Options[string]{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	for range 100 {
		if left, err := q.Drain(ctx); left != nil || err != nil {
			t.Fatalf("Drain = %v, %v; want nothing", left, err)
		}
	}
}

func TestCase32_DoneOfAnItemThatIsNotProcessedHasNoEffect(t *testing.T) {
	q := workqueue.New(workqueue.Options[string]{})
	q.Add("x")
	q.Get()
	q.Add("x")
	q.Done("x")
	q.Done("x")
	if got := q.Len(); got != 1 {
		t.Fatalf("Len = %d; want 1: two workers would run x", got)
	}

	q.Add("y")
	q.Done("y")
	if got := q.Len(); got != 2 || q.Stats().Misused != 2 {
		t.Fatalf("Len = %d, Misused = %d; want 2, 2", got, q.Stats().Misused)
	}
}

func TestCase34_ADelayCanBePostponed(t *testing.T) {
	for replace, want := range map[bool]time.Duration{false: 10 * time.Second, true: 60 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			q := workqueue.New(workqueue.Options[string]{})
			q.AddAfter("x", 10*time.Second)
			q.AddWith("x", workqueue.AddOptions{After: 60 * time.Second, Replace: replace})

			item, _ := q.Get()
			if got := time.Since(start); got != want {
				t.Errorf("Replace %t: delivered after %v; want %v", replace, got, want)
			}
			q.Done(item)

			time.Sleep(time.Hour)
			if got := q.Len(); got != 0 {
				t.Errorf("Replace %t: delivered twice", replace)
			}
		})
	}
}

func TestCase35_EachItemHasItsOwnBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[int]{})
		defer q.ShutDown()

		start := time.Now()
		for item := range 4_000 {
			q.AddRateLimited(item)
		}
		for range 4_000 {
			q.Get()
			if got := time.Since(start); got != 10*time.Millisecond {
				t.Fatalf("the first retry came after %v; want 10ms for every item", got)
			}
		}
		for item := range 4_000 {
			q.Done(item)
		}

		// Item 0 keeps failing, which must not lengthen the second pause of item
		// 50.
		for range 15 {
			q.AddRateLimited(0)
			item, _ := q.Get()
			q.Done(item)
		}

		q.AddRateLimited(0)
		q.AddRateLimited(50)
		again := time.Now()
		if item, _ := q.Get(); item != 50 || time.Since(again) != 20*time.Millisecond {
			t.Fatalf("got %d after %v; want 50 after 20ms", item, time.Since(again))
		}
	})
}

func TestCase38_EveryGetReturnsAtShutdown(t *testing.T) {
	for range 50 {
		q := workqueue.New(workqueue.Options[int]{})
		var getters, others sync.WaitGroup
		var mu sync.Mutex
		got := 0
		finish := func(item int) {
			mu.Lock()
			got++
			mu.Unlock()
			q.Done(item)
		}

		for range 8 {
			getters.Go(func() {
				for {
					item, shutdown := q.Get()
					if shutdown {
						return
					}
					finish(item)
				}
			})
		}

		// One more getter waits with a context that may end at any moment.
		ctx, cancel := context.WithCancel(t.Context())
		getters.Go(func() {
			if item, err := q.GetContext(ctx); err == nil {
				finish(item)
			}
		})
		others.Go(cancel)

		// Both kinds of shutdown race with the producers.
		for i := range 4 {
			others.Go(func() {
				for j := range 50 {
					q.Add(i*50 + j)
				}
			})
			others.Go(func() {
				if i%2 == 0 {
					q.ShutDown()
				} else {
					q.ShutDownWithDrain()
				}
			})
		}

		others.Wait()
		getters.Wait()
		q.ShutDown()
		if s := q.Stats(); uint64(got) != s.Delivered || s.Processing != 0 ||
			s.Queued != 0 || s.Added != s.Delivered {
			t.Fatalf("%d got; %+v; want every added item delivered", got, s)
		}
	}
}

func TestClientGo_hasTheDocumentedDifferences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := clientgo.NewTypedRateLimitingQueue(clientgo.DefaultTypedControllerRateLimiter[string]())

		// In client-go, a second Done queues the item a second time.
		q.Add("x")
		q.Get()
		q.Add("x")
		q.Done("x")
		q.Done("x")
		if got := q.Len(); got != 2 {
			t.Errorf("C32: Len = %d; want 2, else the documentation is out of date", got)
		}

		// An Add does not cancel the item's delayed delivery.
		q.AddAfter("y", time.Hour)
		q.Add("y")
		for range 3 {
			item, _ := q.Get()
			q.Done(item)
		}
		synctest.Sleep(time.Hour)
		if got := q.Len(); got != 1 {
			t.Errorf("C33: Len = %d; want 1, else the documentation is out of date", got)
		}

		q.ShutDownWithDrain() // returns although y is queued
		q.ShutDown()
	})
}
