package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gocampus/hark/internal/workqueue"
)

func TestWorkersProcessAllItems(t *testing.T) {
	q := workqueue.New(workqueue.Options[string]{})
	var mu sync.Mutex
	processed := map[string]int{}
	pool := workqueue.NewPool(q, func(_ context.Context, item string) (workqueue.Result, error) {
		mu.Lock()
		defer mu.Unlock()
		processed[item]++
		return workqueue.Result{}, nil
	}, workqueue.PoolOptions[string]{Workers: 3})

	for i := range 20 {
		q.Add(fmt.Sprintf("default/nginx-%d", i))
	}
	q.ShutDown()
	if err := pool.Run(t.Context()); err != nil {
		t.Fatalf("Run: %v", err)
	}

	if n := q.Stats().Processing; len(processed) != 20 || n != 0 {
		t.Fatalf("%d items processed, %d not done; want 20 and 0", len(processed), n)
	}
	for item, times := range processed {
		if times != 1 {
			t.Errorf("%s was processed %d times; want 1", item, times)
		}
	}
}

func TestWorkersRetryOnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		attempts := 0
		pool := workqueue.NewPool(q, func(context.Context, string) (workqueue.Result, error) {
			attempts++
			if attempts < 3 {
				return workqueue.Result{}, errors.New("not yet")
			}
			q.ShutDown()
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{})

		q.Add("bad")
		if err := pool.Run(t.Context()); err != nil {
			t.Fatalf("Run: %v", err)
		}

		// The two retries count as additions too.
		if s := q.Stats(); attempts != 3 || s.Added != 1+2 || s.Processing != 0 {
			t.Fatalf("attempts = %d, %+v; want 3 of each, and all done", attempts, s)
		}
		if got := q.NumRequeues("bad"); got != 0 {
			t.Fatalf("NumRequeues after success = %d; want 0", got)
		}
	})
}

func TestPool_logsFailuresByDefault(t *testing.T) {
	var output strings.Builder
	log.SetOutput(&output) // slog.Default writes there
	defer log.SetOutput(os.Stderr)

	q := workqueue.New(workqueue.Options[string]{})
	q.Add("fails")
	q.Add("panics")
	q.ShutDown()

	pool := workqueue.NewPool(q, func(_ context.Context, item string) (workqueue.Result, error) {
		if item == "panics" {
			panic("no map")
		}
		return workqueue.Result{}, errors.New("forbidden")
	}, workqueue.PoolOptions[string]{Workers: 1})
	if err := pool.Run(t.Context()); err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		"work failed item=fails", "forbidden",
		"work panicked item=panics", "no map", "pool_test.go",
	} {
		if !strings.Contains(output.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &output)
		}
	}
}
