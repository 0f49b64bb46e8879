package engine

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/internal/hotloop"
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

func TestAHotLoopIsReportedAndSlowedDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w *world
		w = begin(t, settings{Loop: hotloop.Limit{Runs: 10, Window: 10 * time.Second}, Workers: 1}, writing(&w, func() map[string]any {
			return by("hark-run", time.Now().UTC().Format(time.RFC3339))
		}))
		w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
		time.Sleep(10 * time.Minute)
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.loops) != 7 { // 1s, 2s … 1m
			t.Fatalf("said %d times; want 7", len(w.loops))
		}
		first, last := w.loops[0], w.loops[6]
		if first.Delay != time.Second || last.Delay != time.Minute || !first.Certain || len(first.Changes) != 1 || first.Changes[0].Path != "spec" {
			t.Errorf("first %+v, last penalty %s", first, last.Delay)
		}
		if len(w.runs) < 20 || len(w.runs) > 30 {
			t.Errorf("%d runs in ten minutes; want about 11, then 7, then one a minute", len(w.runs))
		}
		if !w.runs[5].Causes[0].Own || w.runs[0].Causes[0].Own {
			t.Errorf("own: %s, %s", describe(w.runs[0]), describe(w.runs[5]))
		}
	})
}

func TestAHotLoopWithoutManagersIsFoundByTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w *world
		w = begin(t, settings{Loop: hotloop.Limit{Runs: 10, Window: 10 * time.Second}}, writing(&w, func() map[string]any { return map[string]any{} }))
		w.set(pods, "a")
		time.Sleep(time.Minute)
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.loops) != 4 || w.loops[3].Delay != 8*time.Second || w.loops[0].Certain {
			t.Errorf("%d times, %+v", len(w.loops), w.loops)
		}
	})
}

func TestAChangeByOthersDoesNotWaitAndEndsTheLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w *world
		var stop atomic.Bool
		w = begin(t, settings{Loop: hotloop.Limit{Runs: 3, Window: time.Second}, Workers: 1, Named: true}, writing(&w, func() map[string]any {
			if stop.Load() {
				return nil
			}
			return by("hark-run", time.Now().UTC().Format(time.RFC3339))
		}))
		w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
		time.Sleep(5 * time.Minute) // the next run starts within a minute
		stop.Store(true)
		synctest.Wait()
		before := len(w.requests())
		w.set(pods, "a", by("other", "2027-01-01T00:00:00Z"))
		time.Sleep(time.Second)
		w.expectRuns(before + 1)
		w.set(pods, "a", by("hark-run", "2028-01-01T00:00:00Z"))
		w.expectRuns(before + 2) // at once
	})
}

func TestManyChangesByOthersAreNoLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Loop: hotloop.Limit{Runs: 3, Window: time.Minute}, Named: true}, nil)
		for range 100 {
			w.set(pods, "a", by("other", time.Now().UTC().Format(time.RFC3339)))
			time.Sleep(100 * time.Millisecond)
		}
		w.expectRuns(100)
		if len(w.loops) != 0 {
			t.Errorf("said %+v", w.loops[0])
		}
	})
}

func TestAParkedKeyIsNotRunForWritesOfItsRun(t *testing.T) {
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

func TestWritesOfARunDoNotShortenItsBackoff(t *testing.T) {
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
			Backoff: workqueue.Backoff{Base: time.Minute, Max: time.Minute}, Loop: hotloop.Limit{Runs: 1, Window: time.Hour},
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

func TestAParkedKeyIsNotRunForItsOwnWrite(t *testing.T) {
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
