package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/workqueue"
)

// by returns managedFields whose last writer is a manager.
func by(manager, at string) map[string]any {
	return map[string]any{"managedFields": []any{
		map[string]any{"manager": "kubectl", "operation": "Update", "time": "1999-01-01T00:00:00Z", "fieldsV1": map[string]any{"f:spec": map[string]any{}}},
		map[string]any{"manager": manager, "operation": "Apply", "time": at, "fieldsV1": map[string]any{"f:status": map[string]any{}}},
	}}
}

// writing returns a program that changes its object in each run.
func writing(w **world, fields func() map[string]any) func(context.Context, *hook.Request) (hook.Result, error) {
	return func(context.Context, *hook.Request) (hook.Result, error) {
		time.Sleep(10 * time.Millisecond)
		if f := fields(); f != nil {
			(*w).set(pods, "a", f)
		}
		return hook.Result{}, nil
	}
}

func TestHotLoop_isReportedOnceAndSlowedDown(t *testing.T) {
	for author, fields := range map[Author]func() map[string]any{
		Own:     func() map[string]any { return by("hark-run", time.Now().UTC().Format(time.RFC3339)) },
		Unknown: func() map[string]any { return map[string]any{} },
	} {
		synctest.Test(t, func(t *testing.T) {
			var w *world
			w = begin(t, settings{Pace: workqueue.DefaultPace()}, writing(&w, fields))
			w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
			time.Sleep(time.Minute)
			runs := w.expectRuns(69) // ten, and then one in 1.01 s
			if len(w.loops) != 1 {
				t.Errorf("reported %d times; want once", len(w.loops))
			}
			if runs[5].Causes[0].Own != (author == Own) || runs[0].Causes[0].Own {
				t.Errorf("own: %s, %s", describe(runs[0]), describe(runs[5]))
			}
		})
	}
}

func TestHotLoop_byRequeueAfterIsReportedOnceAndSlowedDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Pace: workqueue.DefaultPace()}, func(context.Context, *hook.Request) (hook.Result, error) {
			return hook.Result{RequeueAfter: time.Millisecond}, nil
		})
		w.set(pods, "a")
		time.Sleep(time.Minute)
		w.expectRuns(69)
		if len(w.loops) != 1 {
			t.Errorf("loops %+v; want one", w.loops)
		}
	})
}

func TestHotLoop_ofAnotherWriterLosesNoChangeAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Pace: workqueue.DefaultPace(), Named: true}, nil)
		for range 100 {
			w.set(pods, "a", by("other", time.Now().UTC().Format(time.RFC3339)))
			time.Sleep(70 * time.Millisecond)
		}
		time.Sleep(3 * time.Second)
		if last := w.expectRuns(17)[16]; last.Object["spec"] != int64(100) {
			t.Errorf("the last run is %s; want the newest state", describe(last))
		}
		if len(w.loops) != 1 {
			t.Errorf("loops %+v; want one", w.loops)
		}
		for i := range 2 {
			w.set(pods, "a")
			w.expectRuns(18 + i) // at once
		}
	})
}

func TestEngine_keepsAKeyParkedAfterWritesDuringItsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w *world
		w = begin(t, settings{Named: true}, func(context.Context, *hook.Request) (hook.Result, error) {
			if len(w.requests()) < 9 { // stops after some runs
				w.set(pods, "a", by("hark-run", time.Now().UTC().Format(time.RFC3339)))
			}
			return hook.Result{}, &hook.ParkError{Reason: "no"}
		})
		w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
		w.expectRuns(1)
		if s := w.engine.Summary(); len(s.ParkedKeys) != 1 {
			t.Errorf("summary %+v; want that it is parked", s)
		}
		w.does(func(context.Context, *hook.Request) (hook.Result, error) {
			if len(w.requests()) == 2 { // another client changes it too
				w.set(pods, "a", by("hark-run", "2026-01-01T00:00:20Z"))
				w.set(pods, "a", by("kubectl", "2026-01-01T00:00:30Z"))
			}
			return hook.Result{}, &hook.ParkError{Reason: "no"}
		})
		w.set(pods, "a", by("kubectl", "2026-01-01T00:00:10Z"))
		w.expectRuns(3)
	})
}

func TestEngine_keepsTheBackoffAfterWritesOfARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w *world
		writes := func(err error) func(context.Context, *hook.Request) (hook.Result, error) {
			return func(context.Context, *hook.Request) (hook.Result, error) {
				if len(w.requests()) < 9 { // stops after some runs
					w.set(pods, "a", by("hark-run", time.Now().UTC().Format(time.RFC3339)))
				}
				return hook.Result{}, err
			}
		}
		w = begin(t, settings{
			Backoff: workqueue.Backoff{Base: time.Minute, Max: time.Minute}, Pace: workqueue.DefaultPace(),
		}, writes(errWrong))
		w.synced()
		w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
		w.expectRuns(1)
		w.set(pods, "a", by("hark-run", "2026-01-01T00:00:20Z")) // the event arrives late
		w.expectRuns(1)
		w.set(pods, "a", by("kubectl", "2026-01-01T00:00:30Z"))
		w.expectRuns(2)
		time.Sleep(3*time.Minute + time.Second)
		w.expectRuns(5)
		if len(w.loops) != 0 {
			t.Errorf("said to be a hot loop: %+v", w.loops[0])
		}
		w.does(writes(nil))
		time.Sleep(5 * time.Minute)
		w.expectRuns(9) // a successful run is followed by one for its own write
		if s := w.end(); !s.Clean() {
			t.Errorf("summary %+v", s)
		}
	})
}

func TestEngine_keepsAKeyParkedAfterALateWriteOfItsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Named: true}, func(context.Context, *hook.Request) (hook.Result, error) {
			return hook.Result{}, &hook.ParkError{Reason: "no"}
		})
		w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
		synctest.Wait()
		w.set(pods, "a", by("hark-run", "2026-01-01T00:00:09Z"))
		w.expectRuns(1)
		w.set(pods, "a", by("kubectl", "2026-01-01T00:00:20Z"))
		w.expectRuns(2)
	})
}
