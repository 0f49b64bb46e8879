package workqueue_test

// These tests check that each option reaches the implementation. Its own tests,
// with scenarios and models, are in internal/workqueue.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	clientqueue "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/workqueue"
)

var _ clientqueue.TypedRateLimitingInterface[string] = (*workqueue.Queue[string])(nil)

func TestQueue_followsItsOptions(t *testing.T) {
	type options = workqueue.Options[string]
	type queue = *workqueue.Queue[string]
	minute := workqueue.Backoff{Base: time.Minute}

	for name, c := range map[string]struct {
		options options
		fill    func(queue)
		want    string // each item with its time, for a worker that takes a second
	}{
		"Backoff":  {options{Backoff: minute}, func(q queue) { q.AddRateLimited("a") }, "a@1m0s"},
		"Debounce": {options{Debounce: time.Hour}, func(q queue) { q.Add("a") }, "a@1h0m0s"},
		"RetryLimit": {
			options{Backoff: minute, RetryLimit: rate.NewLimiter(0.25, 1)},
			func(q queue) { q.AddRateLimited("a"); q.AddRateLimited("b") },
			"a@1m0s b@1m4s",
		},
		"Lane": {
			options{Lane: func(item string) string { return item[:1] }},
			func(q queue) { q.Add("a1"); q.Add("a2"); q.Add("b1") },
			"a1@0s b1@1s a2@2s",
		},
		"Fair": {
			options{Fair: true},
			func(q queue) {
				q.AddAfter("late", time.Second)
				q.AddWith("late", workqueue.AddOptions{After: time.Minute, Replace: true})
				q.AddWith("routine", workqueue.AddOptions{Class: workqueue.Routine})
				q.AddWith("change", workqueue.AddOptions{Class: workqueue.Change})
				q.AddWith("urgent", workqueue.AddOptions{Class: workqueue.Urgent})
			},
			"urgent@0s change@1s routine@2s late@1m0s",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, start := workqueue.New(c.options), time.Now()
			defer q.ShutDown()
			c.fill(q)

			for want := range strings.FieldsSeq(c.want) {
				item, _ := q.Get()
				if got := fmt.Sprint(item, "@", time.Since(start)); got != want {
					t.Errorf("%s: got %s; want %s", name, got, want)
				}
				time.Sleep(time.Second)
				q.Done(item)
			}
		})
	}
}

func TestQueue_addsJitterToItsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[int]{
			Backoff: workqueue.Backoff{Base: time.Minute},
			Jitter:  true,
		})
		defer q.ShutDown()
		for item := range 100 {
			q.AddRateLimited(item)
		}

		time.Sleep(63 * time.Second)
		if due := q.Len(); due == 0 || due == 100 {
			t.Errorf("%d of 100 items are due after half of the jitter", due)
		}
	})
}

func TestPool_followsItsOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := func(ctx context.Context, _ string) (workqueue.Result, error) {
			<-ctx.Done()
			return workqueue.Result{}, context.Cause(ctx)
		}
		var log strings.Builder
		var runs []string
		q := workqueue.New(workqueue.Options[string]{})
		pool := workqueue.NewPool(q, hang, workqueue.PoolOptions[string]{
			Workers:      1,
			Timeout:      10 * time.Second,
			MaxTries:     2,
			DrainTimeout: time.Second,
			Logger:       slog.New(slog.NewTextHandler(&log, nil)),
			OnEnd: func(a workqueue.Attempt[string]) {
				runs = append(runs, fmt.Sprintf("%s: try %d, %v, parked %t",
					a.Item, a.Tries, a.Duration, a.Parked))
			},
		})

		// b is running when the pool stops, and c finds no free worker.
		q.Add("a")
		q.AddAfter("b", 58*time.Second)
		q.AddAfter("c", 59*time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := pool.Run(ctx); !errors.Is(err, workqueue.ErrDrainTimeout) {
			t.Errorf("Run: %v; want ErrDrainTimeout", err)
		}

		want := []string{
			"a: try 1, 10s, parked false",
			"a: try 2, 10s, parked true",
			"b: try 1, 3s, parked false",
		}
		if !slices.Equal(runs, want) {
			t.Errorf("runs %q; want %q", runs, want)
		}
		if parked := pool.Parked(); len(parked) != 1 || !errors.Is(parked[0].Err, workqueue.ErrTimeout) {
			t.Errorf("parked: %v; want a, with ErrTimeout", parked)
		}
		if !strings.Contains(log.String(), "work failed") {
			t.Errorf("the log lacks the failures: %q", &log)
		}
	})
}

func TestPool_explainsItsShutdownAndEndsWithinAPodsGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, terminate := context.WithCancel(t.Context())
		defer terminate()
		work := func(ctx context.Context, _ string) (workqueue.Result, error) {
			terminate()
			<-ctx.Done()
			return workqueue.Result{}, ctx.Err()
		}

		queue := workqueue.New(workqueue.Options[string]{})
		defer queue.ShutDown()
		queue.Add("slow")
		var log strings.Builder
		options := workqueue.PoolOptions[string]{Logger: slog.New(slog.NewTextHandler(&log, nil))}

		began := time.Now()
		err := workqueue.NewPool(queue, work, options).Run(ctx)
		if took := time.Since(began); !errors.Is(err, workqueue.ErrDrainTimeout) || took > 25*time.Second {
			t.Errorf("Run = %v after %v; want ErrDrainTimeout well within 30 s", err, took)
		}
		if !strings.Contains(log.String(), "oldest=slow timeout=20s") {
			t.Errorf("the log does not say what the shutdown waits for:\n%s", &log)
		}
	})
}
