package workqueue_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/workqueue"
)

func TestPool_slowsOnlyALoopOfOwnChanges(t *testing.T) {
	// These are the numbers of 10 ms runs in a minute. A slowed loop has its
	// first run, the burst of DefaultPace, and then about one run a second.
	const quick, slowed = 6000, 1 + 1000 + 49

	own := changeBy(workqueue.PerhapsSelf)
	for name, c := range map[string]struct {
		add    *workqueue.AddOptions
		result workqueue.Result
		want   int
	}{
		"an own change": {add: &own, want: slowed},
		"an own change and a long delay": {
			add:    &own,
			result: workqueue.Result{RequeueAfter: time.Minute},
			want:   slowed,
		},
		"an own change and a short delay": {
			add:    &own,
			result: workqueue.Result{RequeueAfter: time.Nanosecond},
			want:   quick,
		},
		"another writer's change": {add: &workqueue.AddOptions{}, want: quick},
		"RequeueAfter": {
			result: workqueue.Result{RequeueAfter: time.Nanosecond},
			want:   quick,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var b *bench
				b = newBenchOf(t, controllerOptions[string](nil),
					func(context.Context, string) (workqueue.Result, error) {
						if c.add != nil {
							b.queue.AddWith("a", *c.add)
						}
						time.Sleep(10 * time.Millisecond)
						return c.result, nil
					},
					workqueue.PoolOptions[string]{})

				b.queue.Add("a")
				time.Sleep(time.Minute - time.Millisecond)
				b.mustEnd(t)
				if runs := len(b.all()); runs != c.want {
					t.Errorf("%d runs in a minute; want %d", runs, c.want)
				}
			})
		})
	}
}

// The queue has jitter, which must apply to neither RetryAfter nor
// RequeueAfter.
func TestPool_keepsTheTimesThatARunNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBenchOf(t, controllerOptions[string](nil),
			func(_ context.Context, item string) (workqueue.Result, error) {
				if item == "fails" {
					return workqueue.Result{}, workqueue.RetryAfter(errors.New("no"), time.Hour)
				}
				return workqueue.Result{RequeueAfter: time.Hour}, nil
			},
			workqueue.PoolOptions[string]{})

		b.queue.Add("fails")
		b.queue.Add("succeeds")
		time.Sleep(10 * time.Hour)
		b.mustEnd(t)

		if n := len(b.all()); n < 20 {
			t.Errorf("%d runs; want at least ten of each item", n)
		}
		for _, run := range b.all() {
			if late := run.Started.Sub(b.start) % time.Hour; late != 0 {
				t.Fatalf("%s runs %v after the hour", run.Item, late)
			}
		}
	})
}

// Each run makes a change that may also be another writer's.
func TestPool_keepsTheBackoffOfAnItemThatPerhapsWakesItself(t *testing.T) {
	errNo := errors.New("no")
	for name, c := range map[string]struct {
		err      error
		maxTries int
		parked   int
		// least and most bound the runs in an hour. The backoff alone has 20.
		least, most int
	}{
		"retried":      {err: errNo, least: 20, most: 40},
		"permanent":    {err: workqueue.Permanent(errNo), parked: 1, least: 8, most: 9},
		"out of tries": {err: errNo, maxTries: 3, parked: 1, least: 8, most: 14},
	} {
		// The lag is the time from the start of a run until its change arrives.
		for _, lag := range []time.Duration{0, time.Millisecond, 3 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				var b *bench
				b = newBench(t, func(context.Context, string) (workqueue.Result, error) {
					time.AfterFunc(lag, func() { b.queue.AddWith("a", changeBy(workqueue.PerhapsSelf)) })
					time.Sleep(time.Microsecond)
					return workqueue.Result{}, c.err
				}, workqueue.PoolOptions[string]{MaxTries: c.maxTries})

				b.queue.Add("a")
				time.Sleep(time.Hour)
				if runs := len(b.all()); runs < c.least || runs > c.most ||
					b.queue.Stats().Parked != c.parked {
					t.Errorf("%s, lag %v: %d runs, %+v; want %d to %d runs",
						name, lag, runs, b.queue.Stats(), c.least, c.most)
				}
				b.mustEnd(t)
			})
		}
	}
}

func TestPool_endsTheLongPauseOfAParkedItemForAnotherWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b *bench
		b = newBench(t, func(context.Context, string) (workqueue.Result, error) {
			b.queue.AddWith("a", changeBy(workqueue.PerhapsSelf))
			return workqueue.Result{}, workqueue.Permanent(errors.New("no"))
		}, workqueue.PoolOptions[string]{})

		// Only the item's first own change runs it again at once. The pauses
		// start over after another writer's change, so in both rounds the next
		// run follows after a minute.
		for round, wantAtOnce := range []int{2, 1} {
			before := len(b.all())
			b.queue.Add("a")
			synctest.Wait()
			atOnce := len(b.all()) - before

			time.Sleep(70 * time.Second)
			if later := len(b.all()) - before - atOnce; atOnce != wantAtOnce || later != 1 {
				t.Errorf("round %d: %d runs at once, and %d in the next 70 s; want %d and 1",
					round, atOnce, later, wantAtOnce)
			}
		}
		b.mustEnd(t)
	})
}

func TestPool_takesNoPlainBackoffForALoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBenchOf(t, controllerOptions[string](nil),
			func(context.Context, string) (workqueue.Result, error) {
				return workqueue.Result{}, errors.New("no")
			},
			workqueue.PoolOptions[string]{})

		b.queue.Add("a")
		time.Sleep(time.Hour)
		b.mustEnd(t)

		if n := len(b.all()); n < 15 {
			t.Errorf("%d runs; want at least 15", n)
		}

		// A retry keeps the class Change only for 10 s after the change.
		for i, run := range b.all() {
			wantClass := workqueue.Change
			if run.Started.Sub(b.start) >= 10*time.Second {
				wantClass = workqueue.Routine
			}
			if run.Loop.Rest > 0 || run.Class != wantClass {
				t.Errorf("run %d: %+v; want no loop, and the class %v", i, run, wantClass)
			}
		}
	})
}

func TestRetryAfter_replacesOnePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errNo := errors.New("no")
		errs := []error{
			workqueue.RetryAfter(errNo, time.Minute),
			errNo,
			workqueue.RetryAfter(errNo, time.Hour),
		}
		b := newBench(t, func(ctx context.Context, _ string) (workqueue.Result, error) {
			attempt, _ := workqueue.AttemptOf[string](ctx)
			return workqueue.Result{}, errs[attempt.Tries-1]
		}, workqueue.PoolOptions[string]{MaxTries: 3})

		b.queue.Add("a")
		time.Sleep(2 * time.Hour)
		b.mustEnd(t)

		// The second failure gets the second pause of the usual backoff. The
		// third parks the item, despite its RetryAfter.
		var pauses []time.Duration
		for _, run := range b.all() {
			pauses = append(pauses, run.Next)
		}
		last, _ := b.pool.Failure("a")
		if !slices.Equal(pauses, []time.Duration{time.Minute, 20 * time.Millisecond, 0}) ||
			last.Outcome != workqueue.Parked || !errors.Is(last.Err, errNo) {
			t.Errorf("pauses %v, then %+v", pauses, last)
		}
	})
}

func TestPool_isNotWokenByOwnChangesAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b *bench
		b = newBench(t, func(context.Context, string) (workqueue.Result, error) {
			// One change arrives during the run, and one during the backoff.
			own := func() { b.queue.AddWith("a", changeBy(workqueue.Self)) }
			own()
			time.AfterFunc(time.Millisecond, own)
			return workqueue.Result{}, errors.New("no")
		}, workqueue.PoolOptions[string]{MaxTries: 3})

		b.queue.Add("a")
		time.Sleep(time.Hour)
		if s := b.queue.Stats(); len(b.all()) != 3 || s.Parked != 1 || s.Failing != 0 {
			t.Errorf("%d runs, %+v; want 3 runs, and a parked item", len(b.all()), s)
		}
		b.mustEnd(t)
	})
}

// hangInACall is on the stack of a stuck run.
func hangInACall(release <-chan struct{}) { <-release }

func TestPool_reportsAStuckRun(t *testing.T) {
	// A run is stuck a second (StuckGrace) after its timeout, or after five
	// minutes if it has none.
	for timeout, stuckAfter := range map[time.Duration]time.Duration{
		time.Minute: 61 * time.Second,
		0:           5 * time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			var log logtest.Buffer
			release := make(chan struct{})
			b := newBench(t, func(context.Context, string) (workqueue.Result, error) {
				// This goroutine inherits the worker's profile label, but its stack
				// is not the one to report.
				go func() { <-release }()
				hangInACall(release)
				return workqueue.Result{}, nil
			}, workqueue.PoolOptions[string]{Timeout: timeout, Logger: log.Logger()})

			b.queue.Add("a")
			time.Sleep(stuckAfter - time.Millisecond)
			if b.pool.Stats().Running[0].Stuck {
				t.Errorf("timeout %v: the run is stuck too early", timeout)
			}

			time.Sleep(time.Hour)
			s := b.pool.Stats()
			if !s.Running[0].Stuck || !strings.Contains(s.Running[0].Stack, "hangInACall\n\t") {
				t.Errorf("timeout %v: %+v; want it stuck in hangInACall", timeout, s.Running)
			}
			if text := log.String(); strings.Count(text, `"work is stuck" item=a`) != 1 ||
				!strings.Contains(text, "pool_pace_test.go:") {
				t.Errorf("timeout %v: the log is %s", timeout, text)
			}

			close(release)
			b.mustEnd(t)
			// A timeout, if there is one, counts once, both during the run and
			// after it.
			if want := uint64(min(timeout, 1)); s.Timeouts != want || b.pool.Stats().Timeouts != want {
				t.Errorf("timeout %v: %d timeouts, and %d after the end; want %d",
					timeout, s.Timeouts, b.pool.Stats().Timeouts, want)
			}
		})
	}
}

func TestPoolRun_returnsDespiteAStuckRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		release := make(chan struct{})
		defer close(release)
		b := newBench(t, func(ctx context.Context, item string) (workqueue.Result, error) {
			if item == "stuck" {
				hangInACall(release)
			}
			<-ctx.Done()
			return workqueue.Result{}, ctx.Err()
		}, workqueue.PoolOptions[string]{DrainTimeout: 3 * time.Second, Logger: log.Logger()})

		b.queue.Add("stuck")
		b.queue.Add("polite")
		synctest.Wait()

		drain, _ := errors.AsType[*workqueue.DrainError[string]](b.end())
		if drain == nil || !slices.Equal(drain.Left, []string{"polite", "stuck"}) ||
			!slices.Equal(drain.Stuck, []string{"stuck"}) {
			t.Errorf("Run returned %+v", drain)
		}
		// Run waits for the DrainTimeout of 3 s, and the default StuckGrace of 1
		// s.
		if took := time.Since(b.start); took != 4*time.Second ||
			!strings.Contains(log.String(), "hangInACall") {
			t.Errorf("Run returned after %v; want 4 s, and the stack in the log:\n%s", took, &log)
		}
	})
}

func TestRetryAfter_doesNotDelayTheRetryOfALaterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errNo := errors.New("no")
		errs := []error{workqueue.RetryAfter(errNo, time.Hour), errNo, nil}
		b := newBench(t, func(ctx context.Context, _ string) (workqueue.Result, error) {
			attempt, _ := workqueue.AttemptOf[string](ctx)
			return workqueue.Result{}, errs[attempt.Tries-1]
		}, workqueue.PoolOptions[string]{})

		b.queue.Add("a")
		time.Sleep(time.Minute)
		b.queue.Add("a")
		time.Sleep(time.Minute)
		b.mustEnd(t)

		if runs := b.all(); len(runs) != 3 || runs[1].Next != 20*time.Millisecond {
			t.Errorf("%d runs, and a pause of %v after the second; want 3, and 20 ms",
				len(runs), runs[1].Next)
		}
	})
}
