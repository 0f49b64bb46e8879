package cases

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/rig"
)

// hook is a reconciler that always fails for object a. For others it records the state and the
// number of objects in the cache, such as "b=1 of 3".
type hook struct {
	controller *hark.Controller[corev1.ConfigMap]
	runs       recorder
	failures   cell[int]
	fail       func() error
}

func (h *hook) run(ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
	if k.Name == "a" {
		h.failures.change(func(n *int) { *n++ })
		return hark.Result{}, h.fail()
	}

	n := "gone"
	if m != nil {
		n = m.Data["n"]
	}
	all, err := hark.List[corev1.ConfigMap](ctx, c)
	h.runs.add(fmt.Sprintf("%s=%s of %d", k.Name, n, len(all)))
	return hark.Result{}, err
}

// firstRuns returns the recorded runs, sorted. The first runs of existing objects have no fixed
// order.
func (h *hook) firstRuns() []string { return slices.Sorted(slices.Values(h.runs.take())) }

func (h *hook) start(w *world) (stop func() error) {
	h.controller = hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
		Workers:   1,
		Reconcile: h.run,
	})
	return rig.Start(w.t, h.controller)
}

func TestCase45_FailingHookDoesNotBlockOthers(t *testing.T) {
	ways := map[string]func() error{
		"an error":           func() error { return errors.New("exit status 1") },
		"a permanent error":  func() error { return hark.Permanent(errors.New("exit status 2")) },
		"a panic":            func() error { panic("segmentation fault") },
		"a wrapped deadline": func() error { return fmt.Errorf("hook: %w", context.DeadlineExceeded) },
	}
	playAll(t, bothOf, ways, func(t *testing.T, w *world, fail func() error) {
		w.create("a=1", "b=1", "c=1")
		h := &hook{fail: fail}
		h.start(w)
		rig.Settle(time.Minute)
		expect(t, "first runs", h.firstRuns(), "b=1 of 3, c=1 of 3")

		for n := 2; n < 6; n++ {
			w.set(fmt.Sprintf("b=%d", n))
			rig.Settle(time.Second)
		}
		expect(t, "runs", h.runs.take(), "b=2 of 3, b=3 of 3, b=4 of 3, b=5 of 3")

		rig.Settle(time.Hour)
		if n := h.failures.get(); n < 1 || n > 30 {
			t.Errorf("the failing key ran %d times in an hour; want 1 to 30", n)
		}
		s := opaque.Unwrap(h.controller).Status()
		if seen := s.Queue.Parked + s.Queue.Delayed; seen != 1 {
			t.Errorf("%d keys are delayed or parked; want only the failing one", seen)
		}
	})
}

// The controller restarts while the server fails. A run must see all objects. If the list never
// completes, there is no run, and Run returns an error.
func TestCase45_SnapshotsAreNeverSilentlyEmpty(t *testing.T) {
	faults := map[string]harktest.Fault{
		"forbidden":     {Code: 403},
		"cut":           {CutAfterBytes: 100},
		"never answers": {Silent: true},
		"slow":          {BytesPerSecond: 2},
		"refused":       {Refuse: true},
	}
	playAll(t, bothOf, faults, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("b=1", "c=1", "d=1")
		h := &hook{}
		stop := h.start(w)
		rig.Settle(time.Second)
		rig.Must(t, stop())
		expect(t, "runs", h.firstRuns(), "b=1 of 3, c=1 of 3, d=1 of 3")

		fault.Resource = "configmaps"
		lift := w.Inject(fault)
		stop = h.start(w)
		rig.Settle(2 * time.Minute)
		expect(t, "runs without a list", h.runs.take(), "")
		if err := stop(); err == nil || !strings.Contains(err.Error(), "configmaps") {
			t.Errorf("Run = %v; want an error that names the missing kind", err)
		}

		stop = h.start(w)
		rig.Settle(time.Minute)
		lift()
		rig.Settle(5 * time.Minute)
		expect(t, "runs after a list", h.firstRuns(), "b=1 of 3, c=1 of 3, d=1 of 3")
		rig.Must(t, stop())
	})
}

// While a list is incomplete or fails, runs see the objects of the list before.
func TestCase45_SnapshotsStayWholeDuringARelist(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		w.create("b=1", "c=1", "d=1")
		h := &hook{}
		h.start(w)
		rig.Settle(time.Second)
		h.runs.take()

		// The next watch has expired, which causes a relist. All lists are very slow,
		// and the first three are cut. The runs end before the cache is stale.
		w.Inject(harktest.Fault{Resource: "configmaps", Times: 1, Code: 410})
		w.Inject(harktest.Fault{Resource: "configmaps", Skip: 1, Times: 3, CutAfterBytes: 100})
		w.Inject(harktest.Fault{Resource: "configmaps", Skip: 1, BytesPerSecond: 40})
		w.ForgetRequests()
		w.CloseWatches()

		for range 20 {
			h.controller.Enqueue(hark.Key{Namespace: "default", Name: "b"}, 0)
			rig.Settle(time.Second)
		}
		if !w.hasBegunList() {
			t.Error("no relist has begun")
		}

		runs := h.runs.take()
		if len(runs) != 20 {
			t.Errorf("%d runs; want 20", len(runs))
		}
		for _, run := range runs {
			if run != "b=1 of 3" {
				t.Errorf("a run saw %s; want all 3 objects", run)
			}
		}
	})
}

// The last user releases a shared informer. The next user gets a new one with a complete list.
func TestCase45_MonitorIsLostAndMadeAgain(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		w.create("b=1", "c=1")
		set := w.shared()
		for n := range 3 {
			w.Inject(harktest.Fault{Resource: "configmaps", Times: 1, Delay: 10 * time.Second})
			shared, stop := w.acquire(set, w.resolve("configmaps"))
			var events recorder
			_, err := shared.Informer.Handle(
				func(e informer.Event) { events.add(e.Key.Name + "=" + number(e.New)) },
				informer.HandlerOptions{},
			)
			rig.Must(t, err)

			rig.Settle(5 * time.Second)
			if shared.Informer.Store().Len() != 0 {
				t.Error("the store is not empty before the list")
			}

			rig.Must(t, shared.Informer.WaitSync(t.Context()))
			rig.Settle(time.Second)
			expect(t, "objects", slices.Sorted(slices.Values(events.take())), fmt.Sprintf("b=%d, c=1", n+1))

			stop()
			w.set(fmt.Sprintf("b=%d", n+2))
		}
	})
}
