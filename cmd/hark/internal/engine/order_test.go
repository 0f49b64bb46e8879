package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// takes returns a program that needs some time, and ignores its context.
func takes(d time.Duration) func(context.Context, *hook.Request) (hook.Result, error) {
	return func(context.Context, *hook.Request) (hook.Result, error) {
		time.Sleep(d)
		return hook.Result{}, nil
	}
}

// names returns the names of the objects of all runs so far.
func (w *world) names() []string {
	var names []string
	for _, r := range w.requests() {
		names = append(names, r.Key.Name)
	}
	return names
}

func TestOrder_firstListRunsNewestFirstAndAfterChanges(t *testing.T) {
	// Without relations the term opens before the list, and with them after it.
	for _, relations := range [][]Relation{nil, {All}} {
		synctest.Test(t, func(t *testing.T) {
			var objects []*corev1.ConfigMap
			for name := range strings.FieldsSeq("c f a e b d") {
				objects = append(objects, selectedMap(name))
			}
			f := beginSelecting(t, settings{Workers: 1, Relations: relations}, takes(time.Second), objects...)

			// The new object arrives during the second run.
			time.Sleep(1500 * time.Millisecond)
			f.do(f.server.Create(t.Context(), selectedMap("new")))
			time.Sleep(time.Minute)
			if got, want := strings.Join(f.names(), " "), "d b new e a f c"; got != want {
				t.Errorf("relations %v: runs %s; want %s", relations, got, want)
			}
		})
	}
}

func TestOrder_resyncIsSpreadRoutineWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Resync: 10 * time.Minute}, nil)
		for i := range 100 {
			w.set(pods, fmt.Sprint(i))
		}
		w.expectRuns(100)

		// The runs of a resync do not start at once, but within half of its period.
		for i := range 100 {
			w.resync(pods, fmt.Sprint(i))
		}
		w.expectRuns(100)
		time.Sleep(5 * time.Minute)
		w.expectRuns(200)
		if class := w.outcomes()[199].Class; class != workqueue.Routine {
			t.Errorf("class %v; want routine", class)
		}
	})
}

func TestRequeue_goesBeforeChangesAndIgnoresDebounce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Workers: 1, Debounce: time.Minute}, takes(time.Second))
		for _, name := range []string{"a", "b", "c"} {
			w.set(pods, name)
		}

		// After the debounce, a is running, and b and c are queued.
		time.Sleep(time.Minute + time.Millisecond)
		w.set(pods, "d")
		if err := w.engine.Requeue(controller.Key{Resource: "pods", Key: keyOf("d")}); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Hour)
		if got := strings.Join(w.names(), " "); got != "a d b c" {
			t.Errorf("runs %s; want d after the running one", got)
		}
	})
}

func TestOrder_valuesOfALabelShareTheWorkers(t *testing.T) {
	tenant := func(name string) map[string]any {
		return map[string]any{"labels": map[string]any{"tenant": name}}
	}
	for label, want := range map[string]int{"": 10, "tenant": 1} {
		synctest.Test(t, func(t *testing.T) {
			w := begin(t, settings{Workers: 1, LaneLabel: label}, takes(time.Second))
			for i := range 10 {
				w.set(pods, fmt.Sprint(i), tenant("busy"))
			}
			w.set(pods, "quiet", tenant("quiet"))

			time.Sleep(time.Minute)
			if got := slices.Index(w.names(), "quiet"); got != want {
				t.Errorf("label %q: the quiet tenant waits for %d runs; want %d", label, got, want)
			}
		})
	}
}

func TestRetryLimit_delaysOnlyRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{RetryLimit: rate.NewLimiter(1, 1)}, alwaysFails)
		for i := range 100 {
			w.deliver(pods, fmt.Sprint(i), watch.CauseInitial)
		}

		// All 100 first tries run at once, followed by one retry a second.
		time.Sleep(10 * time.Second)
		w.expectRuns(110)

		w.set(pods, "new")
		w.expectRuns(111)
	})
}

func TestStuck_isOnlyARunThatOutlastsStuckGrace(t *testing.T) {
	for duration, wantStuck := range map[time.Duration]int{65 * time.Second: 0, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			w := begin(t, settings{Grace: time.Minute, StuckGrace: 10 * time.Second},
				func(ctx context.Context, _ *hook.Request) (hook.Result, error) {
					time.Sleep(duration)
					return hook.Result{}, ctx.Err()
				})
			w.synced()
			w.set(pods, "a")
			synctest.Wait()

			start := time.Now()
			s := w.end()
			if took := time.Since(start); took != min(duration, 70*time.Second) ||
				s.Interrupted != 1 || len(w.stuck) != wantStuck {
				t.Errorf("a run of %v: end after %v, stuck %v, summary %+v", duration, took, w.stuck, s)
			}

			// A stuck run outlives the engine, and must end before the bubble does.
			time.Sleep(duration)
		})
	}
}

func TestStuck_namesALongRunWithoutTimeoutOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{}, takes(time.Hour))
		w.synced()
		w.set(pods, "a")
		time.Sleep(2 * time.Hour)
		if s := w.end(); !s.Clean() || len(w.stuck) != 1 {
			t.Errorf("stuck %v, summary %+v; want it named once, and done", w.stuck, s)
		}
	})
}
