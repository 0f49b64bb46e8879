package workqueue_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/workqueue"
)

func TestTimeout_endsTheContextOfTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cause error
		b := newBench(t, func(ctx context.Context, _ string) (workqueue.Result, error) {
			<-ctx.Done()
			cause = context.Cause(ctx)
			return workqueue.Result{}, ctx.Err()
		}, workqueue.PoolOptions[string]{Timeout: time.Minute, MaxTries: 1})

		b.queue.Add("a")
		time.Sleep(time.Hour)
		b.expect(t, "0s a try 1 parked")

		err := b.all()[0].Err
		if !errors.Is(cause, workqueue.ErrTimeout) || !errors.Is(err, workqueue.ErrTimeout) ||
			!errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("cause %v, error %v; want ErrTimeout in both", cause, err)
		}
		if !strings.Contains(err.Error(), "1m0s") {
			t.Errorf("%q does not contain the timeout", err)
		}
		b.mustEnd(t)
	})
}

func TestPool_reportsNoTimeoutOfARunThatEndsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(context.Context, string) (workqueue.Result, error) {
			time.Sleep(time.Second)
			return workqueue.Result{}, errors.New("no")
		}, workqueue.PoolOptions[string]{Timeout: time.Minute, MaxTries: 1})

		b.queue.Add("a")
		time.Sleep(time.Hour)
		if err := b.all()[0].Err; errors.Is(err, workqueue.ErrTimeout) {
			t.Errorf("the error is %v", err)
		}
		b.mustEnd(t)
	})
}

func TestPool_runsNoItemTwiceAtOnceIfItIgnoresItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		atOnce := 0
		b := newBench(t, func(context.Context, string) (workqueue.Result, error) {
			atOnce++
			if atOnce > 1 {
				t.Error("two runs at once")
			}
			time.Sleep(time.Hour)
			atOnce--
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{Timeout: time.Minute, Workers: 3})

		b.queue.Add("stuck")
		time.Sleep(65 * time.Second)
		b.queue.Add("stuck") // must wait until the current run ends
		synctest.Wait()
		if s := b.pool.Stats(); len(s.Running) != 1 || s.Running[0].Item != "stuck" ||
			!s.Running[0].Started.Equal(b.start) {
			t.Errorf("%+v; want stuck in Running", s)
		}

		time.Sleep(3 * time.Hour)
		b.expect(t, "0s stuck try 1 succeeded", "1h0m0s stuck try 1 succeeded")
		b.mustEnd(t)
	})
}

func TestPool_setsNoDeadlineWithoutATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type key struct{}
		ctx := context.WithValue(t.Context(), key{}, "value")
		queue := workqueue.New(workqueue.Options[string]{})
		queue.Add("a")

		runs := 0
		pool := workqueue.NewPool(queue, func(ctx context.Context, _ string) (workqueue.Result, error) {
			runs++
			if _, ok := ctx.Deadline(); ok || ctx.Value(key{}) != "value" || ctx.Err() != nil {
				t.Errorf("deadline %t, value %v, %v", ok, ctx.Value(key{}), ctx.Err())
			}
			queue.ShutDown() // makes Run return
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{})
		if err := pool.Run(ctx); err != nil || runs != 1 {
			t.Errorf("Run = %v after %d runs; want nil after one", err, runs)
		}
	})
}

func TestCounts_includeALateRunThatSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(context.Context, string) (workqueue.Result, error) {
			time.Sleep(time.Minute)
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{Timeout: time.Second})

		b.queue.Add("a")
		time.Sleep(time.Hour)
		b.mustEnd(t)
		if s := b.pool.Stats(); s.Timeouts != 1 || s.Succeeded != 1 {
			t.Errorf("%d timeouts, %d successes; want 1 and 1", s.Timeouts, s.Succeeded)
		}
	})
}
