package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/watch"
)

// Whoever removes the finalizer wants no cleanup. So the object gets a warning, but
// does not count as a failure.

const otherFinalizer = "example.com/other"

func keepOtherFinalizer(m *corev1.ConfigMap) { m.Finalizers = []string{otherFinalizer} }
func addOtherFinalizer(m *corev1.ConfigMap)  { m.Finalizers = append(m.Finalizers, otherFinalizer) }

// wantOnlyAWarning ends the engine, and checks its runs and its summary.
func (f selecting) wantOnlyAWarning(types string, done int) {
	f.t.Helper()
	time.Sleep(10 * time.Minute)
	summary := f.end()
	expectCounts(f.t, summary, done, 0)
	rig.WantEqual(f.t, f.types(), types)
	if len(f.missing) != 1 || !summary.Clean() {
		f.t.Errorf("warnings for %v, summary %+v; want one warning, and a clean summary", f.missing, summary)
	}
}

func TestRemoval_runsNoCleanupForAnObjectThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginFinalized(t, settings{}, nil, "a")
		f.do(f.server.Drop(selectedMap("a")))
		f.wantOnlyAWarning("ADDED", 1)
	})
}

func TestRemoval_endsAFailedCleanupWhileAnotherFinalizerHoldsTheObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginFinalized(t, settings{MaxTries: 1}, failsFor(watch.EventDeleted), "a")
		f.change("a", addOtherFinalizer)
		time.Sleep(time.Minute)
		f.do(f.server.Delete(t.Context(), selectedMap("a")))
		time.Sleep(time.Minute)
		expectCounts(t, f.engine.Summary(), 0, 1)

		f.change("a", keepOtherFinalizer)
		f.wantOnlyAWarning("ADDED MODIFIED DELETED", 0)
	})
}

// The cleanup removes the finalizer and fails. Its retry is due before the watch shows that.
func TestRemoval_cancelsARetryAlthoughTheWatchIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f selecting
		fail := failsFor(watch.EventDeleted)
		f = beginFinalized(t, settings{}, func(ctx context.Context, r *hook.Request) (hook.Result, error) {
			if r.Type == watch.EventDeleted {
				f.server.Inject(harktest.Fault{Verb: "watch", EventDelay: 20 * time.Second})
				f.change("a", keepOtherFinalizer)
			}
			return fail(ctx, r)
		}, "a")
		f.change("a", addOtherFinalizer)
		time.Sleep(time.Minute)

		f.do(f.server.Delete(t.Context(), selectedMap("a")))
		f.wantOnlyAWarning("ADDED MODIFIED DELETED", 0)
	})
}
