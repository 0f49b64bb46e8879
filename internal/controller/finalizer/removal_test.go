package finalizer_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// Whoever removes the finalizer wants no cleanup. These tests remove it in the ways
// in which administrators and tools do.

// testRemoval runs a test without and with a selector, and demands that the
// controller warns exactly once.
func testRemoval(t *testing.T, test func(*testing.T, *finalized)) {
	for _, selector := range []string{"", "on=yes"} {
		t.Run("selector "+selector, func(t *testing.T) {
			testFinalizer(t, func(t *testing.T, f *finalized) {
				var log rig.Starts
				f.logger = log.Logger()
				f.options.LabelSelector = selector
				test(t, f)
				wantWarnings(t, &log, 1)
			})
		})
	}
}

func wantWarnings(t *testing.T, log *rig.Starts, want int) {
	t.Helper()
	if lines := log.Logged("gets no cleanup in this process"); len(lines) != want {
		t.Errorf("warnings %q; want %d", lines, want)
	}
}

// beginWaitingCleanup deletes the object, whose cleanup then waits for something.
func (f *finalized) beginWaitingCleanup() (stop func() error) {
	f.cleanup = func() (hark.Result, error) { return hark.Result{RequeueAfter: 3 * time.Minute}, nil }
	stop = f.start()
	f.want("reconcile true", rig.Finalizer)
	f.delete()
	f.want("a deleted", rig.Finalizer)
	return stop
}

func TestRemoval_cancelsAWaitingCleanup(t *testing.T) {
	testRemoval(t, func(t *testing.T, f *finalized) {
		stop := f.beginWaitingCleanup()
		f.setFinalizers()
		f.want("", "gone")
		rig.Must(t, stop())
		f.want("", "gone")
	})
}

func TestRemoval_cancelsACleanupWhileAnotherFinalizerHoldsTheObject(t *testing.T) {
	testRemoval(t, func(_ *testing.T, f *finalized) {
		f.cleanup = func() (hark.Result, error) { return hark.Result{}, hark.Permanent(rig.ErrBroken) }
		f.setFinalizers(theirs, rig.Finalizer)
		f.start()
		f.want("reconcile true", theirs+" "+rig.Finalizer)
		f.delete()
		f.want("a deleted", theirs+" "+rig.Finalizer)

		f.setFinalizers(theirs)
		f.want("", theirs)
		f.setFinalizers()
		f.want("", "gone")
	})
}

func TestRemoval_letsANewObjectOfTheNameRunAtOnce(t *testing.T) {
	testRemoval(t, func(t *testing.T, f *finalized) {
		f.beginWaitingCleanup()
		f.setFinalizers()
		rig.Must(t, f.Create(t.Context(), selectedMap()))
		rig.Settle(time.Second)

		// The reconcile for the deletion may find the new object before its event comes.
		f.calls.DropRepeats()
		f.calls.Want(t, "reconcile true")
		f.want("", rig.Finalizer)
	})
}

func TestRemoval_sparesAnObjectWhileTheWorkersAreBusy(t *testing.T) {
	testRemoval(t, func(_ *testing.T, f *finalized) {
		f.startWithBusyWorker(time.Minute)
		f.setFinalizers()
		f.delete()
		f.want("", "gone")
	})
}

// The object is seen terminating, but is gone when a worker gets to it.
func TestRemoval_sparesATerminatingObjectWhileTheWorkersAreBusy(t *testing.T) {
	testRemoval(t, func(_ *testing.T, f *finalized) {
		f.startWithBusyWorker(time.Minute)
		f.delete()
		rig.Settle(time.Second)
		f.setFinalizers()
		f.want("", "gone")
	})
}

func TestRemoval_sparesAnObjectDuringAStop(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		stop := f.startWithBusyWorker(3 * time.Second)
		time.AfterFunc(time.Second, func() {
			f.setFinalizers()
			f.delete()
		})
		rig.Must(t, stop())
		f.want("", "gone")
	})
}

func TestRemoval_sparesAnObjectThatNoLongerNeedsTheFinalizer(t *testing.T) {
	testRemoval(t, func(_ *testing.T, f *finalized) {
		f.options.Filter = rejectAll
		f.options.Finalizer.Needed = func(m *corev1.ConfigMap) bool { return m.Data["needed"] != "no" }
		f.start()
		f.want("reconcile true", rig.Finalizer)

		f.setNeeded("no")
		f.setFinalizers()
		f.want("", "")
		f.delete()
		f.want("", "gone")
	})
}

// The server reads the object for a deletion before the controller adds its
// finalizer, and then removes it despite that finalizer.
func TestFinalizer_warnsOfAnObjectThatADeletionHasOverlooked(t *testing.T) {
	testRemoval(t, func(t *testing.T, f *finalized) {
		f.Inject(harktest.Fault{Verb: "delete", RemovalDelay: time.Minute})
		api := kubernetes.NewForConfigOrDie(f.Config())
		go func() {
			_ = api.CoreV1().ConfigMaps("default").Delete(t.Context(), "a", metav1.DeleteOptions{})
		}()
		rig.Settle(time.Second)

		stop := f.start()
		f.want("reconcile true", "gone")
		rig.Must(t, stop())
	})
}

func TestFinalizer_doesNotWarnAfterACleanup(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var log rig.Starts
		f.logger = log.Logger()
		f.start()
		f.want("reconcile true", rig.Finalizer)
		f.delete()
		f.want("a deleted", "gone")
		wantWarnings(t, &log, 0)
	})
}
