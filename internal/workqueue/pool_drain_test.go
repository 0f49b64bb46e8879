package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/workqueue"
)

// sleepFor sleeps for the duration in its item, or until its context ends.
func sleepFor(ctx context.Context, item string) (workqueue.Result, error) {
	d, err := time.ParseDuration(item)
	if err != nil {
		return workqueue.Result{}, err
	}
	select {
	case <-time.After(d):
		return workqueue.Result{}, nil
	case <-ctx.Done():
		return workqueue.Result{}, context.Cause(ctx)
	}
}

func TestPool_letsRunsFinishWhenItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, sleepFor, workqueue.PoolOptions[string]{})
		b.queue.Add("10s")
		b.queue.Add("20s")
		b.queue.Add("30s") // stays queued: there are two workers
		time.Sleep(time.Second)

		b.stop()
		if err := <-b.ended; err != nil || time.Since(b.start) != 20*time.Second {
			t.Errorf("Run = %v after %v; want nil after 20s", err, time.Since(b.start))
		}
		b.expect(t, "0s 10s try 1 succeeded", "0s 20s try 1 succeeded")
		if got := b.queue.Len(); got != 1 || b.queue.ShuttingDown() {
			t.Errorf("Len = %d; want the third item still queued", got)
		}
		b.queue.ShutDown()
	})
}

func TestDrainTimeout_interruptsTheRunsAndNamesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, sleepFor, workqueue.PoolOptions[string]{DrainTimeout: 5 * time.Second})
		b.queue.Add("3s")
		b.queue.Add("10h")
		time.Sleep(time.Second)

		b.stop()
		err := <-b.ended
		e, ok := errors.AsType[*workqueue.DrainError[string]](err)
		if !ok || !slices.Equal(e.Left, []string{"10h"}) || !errors.Is(err, workqueue.ErrDrainTimeout) {
			t.Fatalf("Run = %v; want a DrainError that names 10h", err)
		}
		if want := "workqueue: stopped with 1 undone: 10h"; err.Error() != want {
			t.Errorf("%q; want %q", err, want)
		}
		// The pool was stopped after 1 s, and the drain took 5 s.
		if got := time.Since(b.start); got != 6*time.Second {
			t.Errorf("it took %v; want 6s", got)
		}
		b.expect(t, "0s 3s try 1 succeeded", "0s 10h try 1 interrupted")
		if !errors.Is(b.all()[1].Err, workqueue.ErrDrainTimeout) {
			t.Errorf("the cause was %v; want ErrDrainTimeout", b.all()[1].Err)
		}

		// An interruption does not count as a failure. The item stays in the queue.
		if got := b.queue.NumRequeues("10h"); got != 0 || b.queue.Len() != 1 {
			t.Errorf("NumRequeues = %d, Len = %d; want 0, 1", got, b.queue.Len())
		}

		b.queue.ShutDown()
		if b.pool.Run(t.Context()) == nil {
			t.Error("a second Run = nil; want an error")
		}
	})
}

// blockedLog is a slog.Handler whose reader has stalled.
type blockedLog struct {
	slog.Handler
	unblock chan struct{}
}

func (blockedLog) Enabled(context.Context, slog.Level) bool { return true }

func (l blockedLog) Handle(context.Context, slog.Record) error {
	<-l.unblock
	return nil
}

func TestDrainTimeout_interruptsTheRunsWhileTheLogIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := blockedLog{Handler: slog.DiscardHandler, unblock: make(chan struct{})}
		b := newBench(t, sleepFor, workqueue.PoolOptions[string]{
			DrainTimeout: 5 * time.Second,
			Logger:       slog.New(log),
		})
		b.queue.Add("10h")
		synctest.Wait()

		b.stop()
		time.Sleep(time.Minute)
		close(log.unblock)
		<-b.ended

		b.expect(t, "0s 10h try 1 interrupted")
		if got := b.all()[0].Duration; got != 5*time.Second {
			t.Errorf("the run was interrupted after %v; want 5s", got)
		}
		b.queue.ShutDown()
	})
}

func TestDrainTimeout_doesNotNameAnInterruptedRunThatSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(ctx context.Context, _ string) (workqueue.Result, error) {
			<-ctx.Done()
			return workqueue.Result{}, nil
		}, workqueue.PoolOptions[string]{DrainTimeout: -1})

		b.queue.Add("a")
		synctest.Wait()
		b.mustEnd(t)
		b.expect(t, "0s a try 1 succeeded")
		if got := time.Since(b.start); got != 0 {
			t.Errorf("it took %v; want 0s with a negative DrainTimeout", got)
		}
	})
}

// A run exceeds its own timeout, and then the pool stops. The run counts as failed.
func TestTimeout_countsAsAFailureDuringADrain(t *testing.T) {
	for name, fail := range map[string]func() error{
		"error":  func() error { return errors.New("late") },
		"panic":  func() error { panic("late") },
		"goexit": func() error { runtime.Goexit(); return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(context.Context, string) (workqueue.Result, error) {
				time.Sleep(5500 * time.Millisecond)
				return workqueue.Result{}, fail()
			}, workqueue.PoolOptions[string]{Timeout: 2 * time.Second, MaxTries: 1, DrainTimeout: -1})

			b.queue.Add("a")
			time.Sleep(5 * time.Second)
			b.mustEnd(t)

			if got := b.pool.Parked(); len(got) != 1 || b.queue.Len() != 0 {
				t.Errorf("%s: Parked = %+v, Len = %d; want a parked and not queued", name, got, b.queue.Len())
			}
		})
	}
}

func TestRun_endsWithTheQueueAndRefusesToRunTwiceAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, script(succeed), workqueue.PoolOptions[string]{})
		synctest.Wait()

		if err := b.pool.Run(t.Context()); err == nil {
			t.Errorf("a second Run = %v; want an error", err)
		}

		b.queue.Add("a")
		b.queue.ShutDown()
		if err := <-b.ended; err != nil {
			t.Errorf("Run = %v; want nil after ShutDown", err)
		}
		b.expect(t, "0s a try 1 succeeded")
		b.stop()
	})
}

func TestDrainError_namesTenItemsAtMost(t *testing.T) {
	e := &workqueue.DrainError[string]{}
	for i := range 12 {
		e.Left = append(e.Left, fmt.Sprint(i))
	}

	if want := "workqueue: stopped with 12 undone: " +
		"0, 1, 2, 3, 4, 5, 6, 7, 8, 9 and 2 more"; e.Error() != want {
		t.Errorf("%q; want %q", e, want)
	}
}

func TestPermanent_parksTheItemDuringADrainToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(ctx context.Context, _ string) (workqueue.Result, error) {
			<-ctx.Done()
			return workqueue.Result{}, workqueue.Permanent(errors.New("the spec is invalid"))
		}, workqueue.PoolOptions[string]{})

		b.queue.Add("a")
		synctest.Wait()
		b.mustEnd(t)

		if got := b.pool.Parked(); len(got) != 1 || b.queue.Len() != 0 {
			t.Errorf("Parked = %+v, Len = %d; want a parked and not queued", got, b.queue.Len())
		}
	})
}
