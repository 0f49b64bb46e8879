package engine

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/watch"
)

// failsFor returns a program that fails for these types of requests.
func failsFor(types ...watch.EventType) func(context.Context, *hook.Request) (hook.Result, error) {
	return func(_ context.Context, r *hook.Request) (hook.Result, error) {
		if slices.Contains(types, r.Type) {
			return hook.Result{}, errWrong
		}
		return hook.Result{}, nil
	}
}

func expectCounts(t *testing.T, s Summary, done, undone int) {
	t.Helper()
	if s.Done != done || s.Undone() != undone {
		t.Errorf("summary %+v; want %d done and %d not", s, done, undone)
	}
}

func TestSummary_countsAFailingObjectOnlyIfItMayStillExist(t *testing.T) {
	failsSlowly := func(context.Context, *hook.Request) (hook.Result, error) {
		time.Sleep(10 * time.Second)
		return hook.Result{}, errWrong
	}
	remove := func(f selecting) { f.do(f.server.Delete(f.t.Context(), selectedMap("a"))) }

	for name, c := range map[string]struct {
		leave            func(selecting)
		undone, problems int
	}{
		"deleted":    {leave: remove},
		"unselected": {leave: func(f selecting) { f.change("a", unselect) }, undone: 1},
		"replaced": {leave: func(f selecting) {
			remove(f)
			successor := selectedMap("a")
			unselect(successor)
			f.do(f.server.Create(f.t.Context(), successor))
		}},
		"slow answer": {leave: func(f selecting) {
			f.server.Inject(harktest.Fault{Verb: "list", Delay: time.Second})
			remove(f)
		}},
		"no answer": {undone: 1, problems: 1, leave: func(f selecting) {
			f.server.Inject(harktest.Fault{Verb: "list", Code: 500})
			remove(f)
		}},
	} {
		// The object leaves either during its run, or during the backoff after it.
		for _, after := range []time.Duration{time.Second, time.Minute} {
			t.Run(fmt.Sprint(name, " after ", after), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := settings{Once: true, MaxTries: 2}
					s.Backoff.Base = time.Hour
					s.Backoff.Max = time.Hour
					f := beginSelecting(t, s, failsSlowly, selectedMap("a"))

					time.Sleep(after)
					c.leave(f)
					expectCounts(t, f.finished(), 0, c.undone)
					if len(f.problems) != c.problems {
						t.Errorf("problems: %q; want %d", f.problems, c.problems)
					}
				})
			})
		}
	}
}

func TestSummary_keepsTheResultOfAnObjectThatLeavesWithTheFinalizer(t *testing.T) {
	for name, c := range map[string]struct {
		fails         []watch.EventType
		isTerminating bool
		done          int
	}{
		"all succeeds":      {done: 1},
		"the run fails":     {fails: []watch.EventType{watch.EventAdded}},
		"the cleanup fails": {fails: []watch.EventType{watch.EventDeleted}, isTerminating: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := beginFinalized(t, settings{MaxTries: 1}, failsFor(c.fails...), "a")
				if c.isTerminating {
					f.do(f.server.Delete(t.Context(), selectedMap("a")))
					time.Sleep(time.Second)
				}
				f.change("a", unselect)
				time.Sleep(time.Minute)

				runs := f.types()
				f.do(f.server.Delete(t.Context(), selectedMap("a")))
				time.Sleep(time.Minute)
				if f.types() != runs || f.server.Get(t.Context(), selectedMap("a")) != nil {
					t.Errorf("runs: %s; want only %s, and that the object stays", f.types(), runs)
				}
				if parked := f.engine.core.Parked(); len(parked) > 0 {
					t.Errorf("the controller keeps %v", parked)
				}
				expectCounts(t, f.end(), c.done, 1-c.done)
				if len(f.unselected) != 1 {
					t.Errorf("warned of %v; want one object", f.unselected)
				}
			})
		})
	}
}

func TestSummary_dropsTheFailureOfAnObjectThatReturnsForItsCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginFinalized(t, settings{MaxTries: 1}, failsFor(watch.EventAdded), "a")
		f.change("a", unselect)
		f.do(f.server.Delete(t.Context(), selectedMap("a")))
		time.Sleep(time.Minute)
		expectCounts(t, f.engine.Summary(), 0, 1)

		f.change("a", func(m *corev1.ConfigMap) { m.Labels = selectedMap("a").Labels })
		time.Sleep(time.Minute)
		expectCounts(t, f.end(), 1, 0)
	})
}

func TestSummary_keepsTheResultOfAnObjectThatLosesItsFinalizerWhileUnselected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginFinalized(t, settings{}, nil, "a")
		f.change("a", unselect)

		// The first object is deleted without a cleanup. It must still count as
		// done after the second object of its name has had one.
		f.change("a", func(m *corev1.ConfigMap) { m.Finalizers = nil })
		f.do(f.server.Delete(t.Context(), selectedMap("a")))
		f.do(f.server.Create(t.Context(), selectedMap("a")))
		time.Sleep(time.Second)
		f.do(f.server.Delete(t.Context(), selectedMap("a")))
		time.Sleep(time.Second)
		expectCounts(t, f.end(), 2, 0)
	})
}

func TestSummary_countsMoreAbandonedWorkThanItNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{MaxTries: 1}, failsFor(watch.EventDeleted))
		w.synced()

		const objects = maxAbandoned + 5
		for n := range objects {
			w.set(pods, fmt.Sprint(n))
			w.remove(pods, fmt.Sprint(n))
		}
		time.Sleep(time.Minute)

		if s := w.end(); s.Undone() != objects || len(s.ParkedKeys) != maxAbandoned {
			t.Errorf("%d objects are not done, and %d are named; want %d and %d",
				s.Undone(), len(s.ParkedKeys), objects, maxAbandoned)
		}
	})
}
