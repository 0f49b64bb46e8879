package finalizer_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestFinalizer_retriesACleanupAtAStopAfterAnEarlierReconcileIsParked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		cleanups := 0
		manager := hark.NewManager(w.Client, hark.ManagerOptions{Logger: rig.Quiet})
		stop := rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				time.Sleep(10 * time.Second)
				return hark.Result{}, hark.Permanent(errors.New("no"))
			},
			Finalizer: hark.Finalizer[corev1.ConfigMap]{
				Name: rig.Finalizer,
				Cleanup: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
					cleanups++
					if cleanups == 1 {
						return hark.Result{}, errors.New("not yet")
					}
					return hark.Result{}, nil
				},
			},
		}))
		rig.Settle(time.Second)

		// The object vanishes while its reconcile is still running.
		rig.Must(t, w.Drop(rig.ConfigMap("a")))
		rig.Settle(time.Second)

		rig.Must(t, stop())
		if cleanups != 2 {
			t.Errorf("%d cleanups; want 2", cleanups)
		}
	})
}
