package finalizer_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// testNeeded is testFinalizer for a controller that wants its finalizer only on
// objects with the data needed=yes.
func testNeeded(t *testing.T, test func(*testing.T, *finalized)) {
	for _, selector := range []string{"", "on=yes"} {
		testFinalizer(t, func(t *testing.T, f *finalized) {
			f.options.LabelSelector = selector
			f.options.Finalizer.Needed = func(m *corev1.ConfigMap) bool {
				if m.Data["needed"] == "panic" {
					panic("cannot tell")
				}
				return m.Data["needed"] == "yes"
			}
			test(t, f)
		})
	}
}

func (f *finalized) setNeeded(value string) {
	m := rig.ConfigMap("a")
	rig.Must(f.t, f.Change(f.t.Context(), m, func() { m.Data = map[string]string{"needed": value} }))
}

func TestNeeded_sparesOtherObjectsTheFinalizerAndTheCleanup(t *testing.T) {
	testNeeded(t, func(t *testing.T, f *finalized) {
		stop := f.start()
		f.want("reconcile false", "")

		f.setNeeded("no")
		f.want("reconcile false", "")

		f.delete()
		f.want("", "gone")

		rig.Must(t, stop())
		rig.WantEqual(t, rig.CountMapRequests(f.Rig, func(r harktest.Request) bool {
			return r.Verb == "patch"
		}), 0)
	})
}

func TestNeeded_runsNothingForAnotherObjectThatIsTerminating(t *testing.T) {
	testNeeded(t, func(t *testing.T, f *finalized) {
		f.setFinalizers(theirs)
		f.start()
		f.want("reconcile false", theirs)

		f.delete()
		f.want("", theirs)
	})
}

func TestNeeded_passesTheFilterOnlyToAddTheFinalizer(t *testing.T) {
	testNeeded(t, func(t *testing.T, f *finalized) {
		f.options.Filter = rejectAll
		f.start()
		f.want("reconcile false", "")

		f.setNeeded("no")
		f.want("", "")

		f.setNeeded("yes")
		f.want("reconcile true", rig.Finalizer)

		f.setNeeded("no")
		f.want("", rig.Finalizer)

		f.delete()
		f.want("a deleted", "gone")
	})
}

func TestNeeded_keepsTheBackoffOfOtherObjects(t *testing.T) {
	testNeeded(t, func(t *testing.T, f *finalized) {
		api := f.Clientset().CoreV1()
		var tries atomic.Int32
		f.options.Queue.Backoff.Base = 10 * time.Minute
		f.options.Reconcile = func(
			ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
		) (hark.Result, error) {
			f.calls.Add("failed")
			time.Sleep(time.Second) // so that time passes if the key runs again and again
			m.Data = map[string]string{"tries": fmt.Sprint(tries.Add(1))}
			return hark.Result{}, errors.Join(rig.ErrBroken,
				rig.ErrorOf(api.ConfigMaps("default").Update(ctx, m, metav1.UpdateOptions{})))
		}

		f.start()
		f.want("failed", "")

		rig.Settle(10 * time.Minute)
		f.want("failed", "")
	})
}

func TestNeeded_parksTheKeyAfterAPanicUntilTheObjectChanges(t *testing.T) {
	testNeeded(t, func(t *testing.T, f *finalized) {
		f.options.Filter = rejectAll
		c := hark.New(f.Manager(), f.options)
		rig.Start(t, c)
		f.want("reconcile false", "")

		f.setNeeded("panic")
		f.want("", "")
		if parked := c.Parked(); len(parked) != 1 || !strings.Contains(parked[0].Err.Error(), "cannot tell") {
			t.Errorf("parked are %+v; want the key with the panic", parked)
		}

		f.setNeeded("no")
		f.want("reconcile false", "")
	})
}
