package engine

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/workqueue"
)

// by returns managedFields in which manager has written spec and status at the given
// time, and kubectl the labels long ago.
func by(manager, at string) map[string]any {
	return map[string]any{"managedFields": []any{
		map[string]any{
			"manager": "kubectl", "operation": "Update", "time": "1999-01-01T00:00:00Z",
			"fieldsV1": map[string]any{"f:metadata": map[string]any{"f:labels": map[string]any{}}},
		},
		map[string]any{
			"manager": manager, "operation": "Apply", "time": at,
			"fieldsV1": map[string]any{"f:spec": map[string]any{}, "f:status": map[string]any{}},
		},
	}}
}

// writing returns a program that changes its object in each run. w is a pointer
// to a variable, because the program is needed before the world exists.
func writing(
	w **world, fields func() map[string]any,
) func(context.Context, *hook.Request) (hook.Result, error) {
	return func(context.Context, *hook.Request) (hook.Result, error) {
		time.Sleep(10 * time.Millisecond)
		if f := fields(); f != nil {
			(*w).set(pods, "a", f)
		}
		return hook.Result{}, nil
	}
}

// smallPace reaches a hot loop after few runs.
var smallPace = workqueue.Pace{Burst: 10, Rest: time.Second}

// nowBy returns the fields of a change that a manager makes now.
func nowBy(manager string) map[string]any { return by(manager, time.Now().UTC().Format(time.RFC3339)) }

// ownWrites has the two ways in which a program's change can look: with its
// field manager, or without managedFields.
var ownWrites = map[Author]func() map[string]any{
	Own:     func() map[string]any { return nowBy("hark-run") },
	Unknown: func() map[string]any { return map[string]any{} },
}

func TestHotLoop_isReportedOnceAndSlowedDown(t *testing.T) {
	for author, fields := range ownWrites {
		synctest.Test(t, func(t *testing.T) {
			var w *world
			w = begin(t, settings{Pace: smallPace}, writing(&w, fields))
			w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
			time.Sleep(time.Minute)

			// There is the first run, a burst of ten for its own changes, and then
			// one every 1.01 s: a rest of a second, and 10 ms for the run.
			runs := w.expectRuns(70)
			if len(w.loops) != 1 || len(w.fights) != 0 {
				t.Errorf("%d loops and %d fights; want one loop", len(w.loops), len(w.fights))
			}
			if runs[5].Causes[0].Own != (author == Own) || runs[0].Causes[0].Own {
				t.Errorf("own: %s, %s", describe(runs[0]), describe(runs[5]))
			}
		})
	}
}

func TestRequest_marksAnOwnChangeOfManyFieldsWithinOneSecond(t *testing.T) {
	owning := func(n int) map[string]any {
		fields := map[string]any{}
		for i := range n {
			fields["f:setting-"+strconv.Itoa(i)] = map[string]any{}
		}
		return map[string]any{"managedFields": []any{map[string]any{
			"manager": "hark-run", "operation": "Apply", "time": "1999-01-01T00:00:00Z", "fieldsV1": fields,
		}}}
	}

	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, nil)
		w.set(pods, "a", owning(5000))
		w.expectRuns(1)
		w.set(pods, "a", owning(5001))
		w.expectRuns(2)

		if !w.requests()[1].Causes[0].Own {
			t.Error("the change is not marked as the program's own")
		}
	})
}

// A program may skip its own changes, so it would miss one that is wrongly marked.
func TestRequest_doesNotMarkAChangeThatLeavesNoTrace(t *testing.T) {
	ownsStatus := map[string]any{"managedFields": []any{map[string]any{
		"manager": "hark-run", "operation": "Update", "time": "1999-01-01T00:00:00Z",
		"fieldsV1": map[string]any{"f:status": map[string]any{}},
	}}}

	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, nil)
		w.set(pods, "a", ownsStatus)
		w.expectRuns(1)
		w.set(pods, "a", ownsStatus) // changes the spec, as a binding does

		if w.expectRuns(2)[1].Causes[0].Own {
			t.Error("the change is marked as the program's own")
		}
	})
}

func TestRequeueAfter_isExactAndNoHotLoop(t *testing.T) {
	for _, after := range []time.Duration{time.Millisecond, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			w := begin(t, settings{Pace: smallPace, Jitter: true},
				func(context.Context, *hook.Request) (hook.Result, error) {
					return hook.Result{RequeueAfter: after}, nil
				})

			w.set(pods, "a")
			time.Sleep(50*after - 1)
			w.expectRuns(50)

			time.Sleep(time.Nanosecond)
			w.expectRuns(51)
			if len(w.loops) != 0 {
				t.Errorf("loops %+v; want none", w.loops)
			}
		})
	}
}

func TestHotLoop_neverSlowsAnotherWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Pace: smallPace, Named: true}, nil)
		for i := range 100 {
			w.set(pods, "a", nowBy("other"))
			w.expectRuns(i + 1)
			time.Sleep(70 * time.Millisecond)
		}

		if len(w.loops)+len(w.fights) != 0 {
			t.Errorf("loops %+v, fights %+v; want none", w.loops, w.fights)
		}
	})
}

// Until the program has written under its field manager, any other manager may be the program.
func TestHotLoop_isNotMistakenForABusyWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 70 * time.Millisecond
		w := begin(t, settings{Pace: smallPace}, nil)

		for version := int64(1); version <= 100; version++ {
			w.set(pods, "a", nowBy("other"))
			time.Sleep(interval)
			runs := w.requests()
			if lag := time.Duration(version-runs[len(runs)-1].Object["spec"].(int64)) * interval; lag > ownWriteWindow {
				t.Fatalf("the runs are %v behind change %d", lag, version)
			}
		}

		if len(w.loops)+len(w.fights) != 0 {
			t.Errorf("loops %+v, fights %+v; want none", w.loops, w.fights)
		}
	})
}

func TestFight_isReportedOnceAndNotSlowedDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w *world
		status := func(value string) map[string]any { return map[string]any{"spec": 0, "status": value} }
		w = begin(t, settings{Pace: smallPace, Named: true},
			func(_ context.Context, r *hook.Request) (hook.Result, error) {
				if r.Object["status"] != "mine" {
					w.set(pods, "a", nowBy("hark-run"), status("mine"))
				}
				return hook.Result{}, nil
			})

		// Each round has one run for the rival's change, and one for the program's.
		for i := range 80 {
			w.set(pods, "a", nowBy("rival"), status("theirs"))
			w.expectRuns(2 * (i + 1))
			time.Sleep(10 * time.Millisecond)
		}

		if len(w.fights) != 1 || w.fights[0].Writer != "rival" || len(w.loops) != 0 {
			t.Errorf("fights %+v, loops %+v; want one fight with rival", w.fights, w.loops)
		}
	})
}

func TestEngine_keepsTheBackoffOfAProgramThatWritesItsError(t *testing.T) {
	for _, failure := range []error{errWrong, &hook.ParkError{Reason: "no"}} {
		for _, fields := range ownWrites {
			synctest.Test(t, func(t *testing.T) {
				var w *world
				s := settings{
					Backoff: workqueue.Backoff{Base: time.Minute, Max: time.Minute},
					Pace:    smallPace,
				}
				w = begin(t, s, func(context.Context, *hook.Request) (hook.Result, error) {
					if len(w.requests()) < 99 { // a loop must not hang the test
						w.set(pods, "a", fields())
					}
					return hook.Result{}, failure
				})

				w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
				time.Sleep(10*time.Minute + 30*time.Second)
				runs := len(w.requests())
				if runs > 2*11 || len(w.loops) != 0 {
					t.Errorf("%v: %d runs, loops %+v; want at most two runs for each pause",
						failure, runs, w.loops)
				}
				if s := w.engine.Summary(); (len(s.ParkedKeys) == 1) == (failure == errWrong) ||
					s.Undone() != 1 {
					t.Errorf("%v: summary %+v", failure, s)
				}

				// Somebody else's change still gets a run at once.
				w.does(nil)
				w.set(pods, "a", nowBy("kubectl"))
				w.expectRuns(runs + 1)
			})
		}
	}
}

func TestEngine_losesNoChangeOfAWriterWithTheSameFieldManager(t *testing.T) {
	for _, failure := range []error{errWrong, &hook.ParkError{Reason: "no"}} {
		for _, delay := range []time.Duration{0, 10 * time.Second, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				var w *world
				s := settings{Backoff: workqueue.Backoff{Base: time.Minute, Max: time.Minute}, Named: true}
				w = begin(t, s, func(_ context.Context, r *hook.Request) (hook.Result, error) {
					switch r.Object["status"] {
					case "mended":
						return hook.Result{}, nil
					case nil:
						w.set(pods, "a", nowBy("hark-run"), map[string]any{"status": "error"})
					}
					return hook.Result{}, failure
				})

				w.synced()
				w.set(pods, "a", by("kubectl", "1999-01-01T00:00:01Z"))
				w.expectRuns(2)

				time.Sleep(delay)
				w.set(pods, "a", nowBy("hark-run"), map[string]any{"status": "mended"})
				time.Sleep(time.Minute + time.Second)
				if s := w.end(); !s.Clean() {
					t.Errorf("%v, change after %v: summary %+v", failure, delay, s)
				}
			})
		}
	}
}
