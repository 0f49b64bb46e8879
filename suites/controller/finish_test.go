package controller_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
)

func TestFinalizer_retriesACleanupAtAStopAfterAnEarlierReconcileIsParked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		cleanups := 0
		manager := hark.NewManager(w.client, hark.ManagerOptions{Logger: quiet})
		stop := start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				time.Sleep(10 * time.Second)
				return hark.Result{}, hark.Permanent(errors.New("no"))
			},
			Finalizer: hark.Finalizer[corev1.ConfigMap]{
				Name: ours,
				Cleanup: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
					cleanups++
					if cleanups == 1 {
						return hark.Result{}, errors.New("not yet")
					}
					return hark.Result{}, nil
				},
			},
		}))
		settle(time.Second)
		must(t, w.Drop(configMap("a")))
		settle(time.Second)
		must(t, stop())
		if cleanups != 2 {
			t.Errorf("%d clean-ups; want 2", cleanups)
		}
	})
}
