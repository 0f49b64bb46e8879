package workqueue_test

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/workqueue"
)

// The queue has the methods of client-go's queue.
var _ clientgo.TypedRateLimitingInterface[string] = (*workqueue.Queue[string])(nil)

func TestQueue_deliversAnItemOnceHoweverOftenItIsAdded(t *testing.T) {
	q := workqueue.New(workqueue.Options[string]{})
	q.Add("a")
	q.Add("b")
	q.Add("a")
	if got := q.Len(); got != 2 {
		t.Fatalf("Len = %d; want 2", got)
	}

	for _, want := range []string{"a", "b"} {
		got, shutdown := q.Get()
		if got != want || shutdown {
			t.Fatalf("Get = %q, %t; want %q", got, shutdown, want)
		}
		q.Done(got)
	}

	q.ShutDown()
	if got, shutdown := q.Get(); !shutdown {
		t.Fatalf("Get after ShutDown = %q, %t; want shutdown", got, shutdown)
	}
}

func TestQueue_forgetsTheFailuresOfMostItems(t *testing.T) {
	const items = 10_000
	q := workqueue.New(workqueue.Options[int]{
		Backoff: workqueue.Backoff{Base: time.Hour, Max: time.Hour},
	})

	// Item -1 stays delayed. Each of the others fails once and then becomes idle
	// without a Forget, because the Add cuts its pause short.
	q.AddRateLimited(-1)
	for item := range items {
		q.AddRateLimited(item)
		q.Add(item)
		q.Get()
		q.Done(item)
	}

	kept := 0
	for item := range items {
		kept += q.NumRequeues(item)
	}
	if kept == 0 || kept > 4096 || q.NumRequeues(items-1) != 1 {
		t.Errorf("failures of %d idle items; want at most 4096, and the last one's", kept)
	}
	if got := q.NumRequeues(-1); got != 1 {
		t.Errorf("a delayed item has %d failures; want 1", got)
	}
	q.ShutDown()
}

func TestAddAfter_neverEndsTheLongestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{
			Backoff: workqueue.Backoff{Base: math.MaxInt64, Max: math.MaxInt64},
		})
		// Once time has passed, adding the longest delay to it could overflow.
		time.Sleep(time.Hour)

		q.AddAfter("a", math.MaxInt64)
		q.AddRateLimited("b")
		time.Sleep(1000 * time.Hour)
		if s := q.Stats(); s.Delayed != 2 || s.Queued != 0 {
			t.Errorf("%+v; want two delayed items", s)
		}
		q.ShutDown()
	})
}

func TestRemove_ofTheLastItemEndsADrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		q.Add("a")
		time.AfterFunc(time.Second, func() { q.Remove("a") })
		if left, err := q.Drain(t.Context()); len(left) > 0 || err != nil {
			t.Errorf("Drain = %v, %v", left, err)
		}
	})
}
