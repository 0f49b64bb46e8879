package dash

import (
	"strconv"
	"testing"

	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// idleObjects is a controller with the objects "0" to "2", and an empty queue.
type idleObjects struct{ churning }

func (*idleObjects) Objects(yield func(watch.Key) bool) {
	for n := range 3 {
		if !yield(watch.Key{Name: strconv.Itoa(n)}) {
			return
		}
	}
}

func TestIdleEntry_isDoneOnlyAfterASuccess(t *testing.T) {
	d := New(Options{})
	hooks := d.Attach(&idleObjects{})
	hooks.Ended(t.Context(), reconcileOf(0, workqueue.Succeeded, nil))
	hooks.Ended(t.Context(), reconcileOf(1, workqueue.Retried, workqueue.ErrTimeout))

	snap := d.controllers[0].fullSnapshot()
	for name, want := range map[string]string{"0": done, "1": abandoned, "2": unreconciled} {
		if got := snap.idleEntry(watch.Key{Name: name}).State; got != want {
			t.Errorf("key %s is %s; want %s", name, got, want)
		}
	}
}

func TestPruneSuccesses_keepsOnlyThoseOfCachedObjects(t *testing.T) {
	d := New(Options{})
	hooks := d.Attach(&idleObjects{})
	for n := 1; n < 100; n++ {
		ended := reconcileOf(n, workqueue.Succeeded, nil)
		ended.Object = watchtest.Object(strconv.Itoa(n) + "@1")
		hooks.Ended(t.Context(), ended)
	}

	r := d.controllers[0]
	r.pruneSuccesses()
	if kept := r.successes.all(); len(kept) != 2 || !kept.has(watch.Key{Name: "2"}) {
		t.Errorf("%d successes are kept; want those of the objects 1 and 2", len(kept))
	}
}
