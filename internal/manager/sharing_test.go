package manager_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/rig"
)

// startFactory runs a factory with an informer of ConfigMaps. stop waits for the end of Run.
func startFactory(
	t *testing.T, w rig.Rig,
) (f *informer.Factory, maps *informer.Informer[corev1.ConfigMap], stop func() error) {
	f = informer.NewFactory(w.Client, informer.Options{Logger: rig.Quiet})
	maps, err := informer.For[corev1.ConfigMap](t.Context(), f)
	rig.Must(t, err)
	stop = rig.Start(t, f)
	rig.Settle(time.Second)
	return f, maps, stop
}

func TestFactory_outlivesItsFirstController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		f := informer.NewFactory(w.Client, informer.Options{Logger: rig.Quiet})
		var calls atomic.Int32
		firstManager := rig.ManagerSharing(w, f)
		first := hark.New(firstManager, hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
		secondManager := rig.ManagerSharing(w, f)
		second := hark.New(secondManager, hark.Options[corev1.ConfigMap]{Reconcile: rig.Counting(&calls)})

		stopFirst := rig.Start(t, first)
		rig.Settle(time.Second)
		rig.Start(t, second)
		rig.Settle(time.Second)

		rig.Must(t, stopFirst())
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Second)

		if _, err := hark.Get[corev1.ConfigMap](t.Context(), second.Cache(), rig.KeyA); err != nil ||
			calls.Load() != 1 ||
			rig.Readyz(secondManager) != http.StatusOK {
			t.Errorf("the second controller: Get = %v, %d reconciles, /readyz %d",
				err, calls.Load(), rig.Readyz(secondManager))
		}
		if _, err := hark.Get[corev1.ConfigMap](t.Context(), first.Cache(), rig.KeyA); !errors.Is(err, hark.ErrStopped) ||
			rig.Readyz(firstManager) == http.StatusOK {
			t.Errorf("the stopped controller: Get = %v, /readyz %d", err, rig.Readyz(firstManager))
		}
	})
}

func TestFactory_endsBeforeItsController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		f, maps, stopFactory := startFactory(t, w)
		var calls, events atomic.Int32
		_, err := maps.AddHandler(informer.Handler[corev1.ConfigMap]{OnKey: func(hark.Key) { events.Add(1) }})
		rig.Must(t, err)

		rig.Start(t, hark.New(rig.ManagerSharing(w, f), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.Counting(&calls),
		}))
		rig.Settle(time.Second)

		rig.Must(t, stopFactory())
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Second)
		if _, err := maps.Get(t.Context(), rig.KeyA); !errors.Is(err, informer.ErrStopped) ||
			calls.Load() != 1 ||
			events.Load() != 0 {
			t.Errorf("Get = %v, %d reconciles, %d events; want ErrStopped, 1 and 0",
				err, calls.Load(), events.Load())
		}
	})
}

func TestRun_leavesNothingInAFactory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "v", "1")))
		f, maps, _ := startFactory(t, w)

		var calls atomic.Int32
		options := hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Filter:    func(_, _ *corev1.ConfigMap) bool { return calls.Add(1) > 0 },
			Indexes: []hark.Index{hark.IndexField("v", func(*corev1.ConfigMap) []string {
				calls.Add(1)
				return nil
			})},
		}
		for range 5 {
			stop := rig.Start(t, hark.New(rig.ManagerSharing(w, f), options))
			rig.Settle(time.Second)
			rig.Must(t, stop())
		}

		calls.Store(0)
		rig.Must(t, w.Update(t.Context(), rig.ConfigMap("a", "v", "2")))
		rig.Settle(time.Second)
		if handlers := opaque.Unwrap(maps).Informer.Status().Handlers; len(handlers) > 0 || calls.Load() > 0 {
			t.Errorf("%d handlers are left, and an update calls %d filters and indexes",
				len(handlers), calls.Load())
		}
	})
}

func TestRun_endsAllControllersIfOneCannotWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		options := hark.Options[corev1.ConfigMap]{
			Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/x", Cleanup: rig.DoNothing},
			Reconcile: rig.DoNothing,
		}
		rig.Start(t, hark.New(w.Manager(), options))
		rig.Settle(time.Second)

		// The second of these controllers cannot work, because its finalizer is in
		// use.
		manager := w.Manager()
		hark.New(manager, hark.Options[corev1.ConfigMap]{Name: "healthy", Reconcile: rig.DoNothing})
		hark.New(manager, options)

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := manager.Run(ctx); ctx.Err() != nil ||
			err == nil ||
			!strings.Contains(err.Error(), "finalizers") {
			t.Errorf("Run = %v, and its context has %v", err, ctx.Err())
		}
	})
}

func TestRun_rejectsAFactoryOfAnotherClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := informer.NewFactory(rig.New(t).Client, informer.Options{})
		manager := hark.NewManager(rig.New(t).Client, hark.ManagerOptions{Cache: hark.CacheOptions{Factory: f}})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
		if err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "another client") {
			t.Errorf("Run = %v", err)
		}
	})
}
