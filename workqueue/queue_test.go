package workqueue_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/workqueue"
)

// The queue has the methods of client-go's queue.
var _ clientgo.TypedRateLimitingInterface[string] = (*workqueue.Queue[string])(nil)

func TestAnItemIsDeliveredOnceHoweverOftenItIsAdded(t *testing.T) {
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
	q := workqueue.New(workqueue.Options[int]{})
	q.AddWith(-1, workqueue.AddOptions{After: time.Hour}.WithFailures(3))
	for item := range items {
		q.AddWith(item, workqueue.AddOptions{}.WithFailures(1))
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
	if got := q.NumRequeues(-1); got != 3 {
		t.Errorf("a delayed item has %d failures; want 3", got)
	}
	q.ShutDown()
}

func TestAddAfter_neverEndsTheLongestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{Backoff: workqueue.Backoff{Base: math.MaxInt64, Max: math.MaxInt64}})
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

func TestRetryDelay_isTheRestOfAPauseOrTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		check := func(want time.Duration) {
			t.Helper()
			if got := q.RetryDelay("a"); got != want {
				t.Errorf("RetryDelay = %v; want %v", got, want)
			}
		}
		check(10 * time.Millisecond)
		q.AddRateLimited("a")
		time.Sleep(4 * time.Millisecond)
		check(6 * time.Millisecond)
		time.Sleep(6 * time.Millisecond)
		check(20 * time.Millisecond)
		q.ShutDown()
	})
}

func TestRecordError_cutsALongText(t *testing.T) {
	q := workqueue.New(workqueue.Options[string]{})
	q.Add("a")
	q.RecordError("a", errors.New(strings.Repeat("x", 511)+"稍后再试"))
	if got := q.Snapshot().Queued[0].LastError; got != strings.Repeat("x", 511) {
		t.Errorf("LastError is %q; want its 511 bytes before the cut character", got)
	}
	q.ShutDown()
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
