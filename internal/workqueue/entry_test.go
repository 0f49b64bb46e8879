package workqueue_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/workqueue"
)

func TestQueue_keepsTheDelaysOfItemsApartWithoutTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{Backoff: workqueue.Backoff{Base: 2 * time.Second}})
		defer q.ShutDown()
		began := time.Now()

		q.AddAfter("first", time.Second)
		q.AddAfter("last", 3*time.Second)
		q.AddRateLimited("failed")
		q.Add("plain")

		waits := map[string]time.Duration{}
		for range 4 {
			item, _ := q.Get()
			waits[item] = time.Since(began)
			if hasFailed := q.NumRequeues(item) > 0; hasFailed != (item == "failed") {
				t.Errorf("%s has %d requeues", item, q.NumRequeues(item))
			}
			q.Done(item)
		}

		want := map[string]time.Duration{
			"plain": 0, "first": time.Second, "failed": 2 * time.Second, "last": 3 * time.Second,
		}
		if diff := cmp.Diff(want, waits); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestNewPool_keepsTimesForEachItemOfAUsedQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		defer q.ShutDown()
		began := time.Now()

		q.Add("done")
		q.Add("old-1")
		q.Add("old-2")
		item, _ := q.Get()
		q.Done(item)

		workqueue.NewPool(q, func(context.Context, string) (workqueue.Result, error) {
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{})
		q.Add("new")
		for range 3 {
			time.Sleep(time.Second)
			q.Get()
		}

		started := map[string]time.Duration{}
		for _, e := range q.Snapshot().Processing {
			started[e.Item] = e.Started.Sub(began)
		}
		want := map[string]time.Duration{"old-1": time.Second, "old-2": 2 * time.Second, "new": 3 * time.Second}
		if diff := cmp.Diff(want, started); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}
