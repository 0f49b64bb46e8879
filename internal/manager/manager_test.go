package manager_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestManager_electsForAllControllersButThoseOfEveryReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var seen rig.Lines
		startProcess := func(process string) (stop func() error) {
			manager := rig.ElectedManager(t, w, informer.Namespaces{})
			add := func(name string, everyReplica bool) *hark.Controller[corev1.ConfigMap] {
				return hark.New(manager, hark.Options[corev1.ConfigMap]{
					Name:         name,
					EveryReplica: everyReplica,
					Reconcile: func(
						context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap,
					) (hark.Result, error) {
						seen.Add(process + " " + name)
						return hark.Result{}, nil
					},
				})
			}

			add("first", false)
			add("second", false)
			add("local", true)
			stopEarly := rig.Start(t, manager)
			rig.Settle(time.Second)

			stopLate := rig.Start(t, add("late", false))
			rig.Settle(time.Minute)
			return func() error { return errors.Join(stopEarly(), stopLate()) }
		}

		stopLeader := startProcess("leader")
		seen.Want(t, "leader first, leader late, leader local, leader second")

		startProcess("standby")
		seen.Want(t, "standby local")

		rig.Must(t, stopLeader())
		rig.Settle(time.Minute)
		seen.Want(t, "standby first, standby late, standby second")
	})
}

func TestEveryReplica_takesNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var calls atomic.Int32
		rig.Start(t, hark.New(rig.ElectedManager(t, w, informer.Namespaces{}), hark.Options[corev1.ConfigMap]{
			EveryReplica: true,
			Reconcile:    rig.Counting(&calls),
		}))
		rig.Settle(time.Minute)

		if n := rig.CountRequests(w, func(r harktest.Request) bool {
			return r.Resource == "leases"
		}); n > 0 || calls.Load() != 1 {
			t.Errorf("%d requests for Leases and %d reconciles; want 0 and 1", n, calls.Load())
		}
	})
}

func TestManager_refusesToRunWithoutANewController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		manager := rig.New(t).Manager()
		rig.WantError(t, manager.Run(t.Context()), "call hark.New before Run")

		hark.New(manager, rig.Idle)
		stop := rig.Start(t, manager)
		rig.Settle(time.Second)
		rig.WantError(t, manager.Run(t.Context()), "call hark.New before Run")
		rig.WantEqual(t, rig.Readyz(manager), http.StatusOK)
		rig.Must(t, stop())
	})
}

func TestManager_sharesAWatchAmongCallsOfRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		manager := w.Manager()
		stopFirst := rig.Start(t, hark.New(manager, rig.Idle))
		rig.Settle(time.Second)

		var calls atomic.Int32
		rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: rig.Counting(&calls)}))
		rig.Settle(time.Second)

		rig.Must(t, stopFirst())
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Second)
		if watches := rig.CountMapRequests(w, rig.IsWatch); watches != 1 || calls.Load() != 1 {
			t.Errorf("%d watches and %d reconciles; want 1 of each", watches, calls.Load())
		}
	})
}

func TestProbes_areReadyOnlyWhileAllControllersRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		manager := rig.New(t).Manager()
		probes := manager.Probes()
		get := func(path string) string {
			answer := httptest.NewRecorder()
			probes.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
			return fmt.Sprint(answer.Code, " ", strings.TrimSpace(answer.Body.String()))
		}
		want := func(readiness string) {
			t.Helper()
			rig.Settle(time.Second)
			rig.WantEqual(t, get("/readyz"), readiness)
			rig.WantEqual(t, get("/healthz"), "200 ok")
		}

		want("503 there is no controller yet")

		hark.New(manager, rig.Idle)
		want("503 configmap: waiting for the call of Run")

		stop := rig.Start(t, manager)
		want("200 ok")

		late := hark.New(manager, hark.Options[corev1.ConfigMap]{Name: "late", Reconcile: rig.DoNothing})
		want("503 late: waiting for the call of Run")

		stopLate := rig.Start(t, late)
		want("200 ok")

		rig.Must(t, stopLate())
		want("200 ok")

		rig.Must(t, stop())
		want("503 the controllers have stopped")
	})
}

func TestName_isTheKindInLowerCase(t *testing.T) {
	client := rig.Connect(t, &rest.Config{})
	manager := hark.NewManager(client, hark.ManagerOptions{})
	typed := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})
	partial := hark.New(manager, hark.Options[metav1.PartialObjectMetadata]{
		GVK: corev1.SchemeGroupVersion.WithKind("ServiceAccount"),
		Reconcile: func(
			context.Context, *hark.Cache, hark.Key, *metav1.PartialObjectMetadata,
		) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})

	if typed.Name() != "configmap" || partial.Name() != "serviceaccount" {
		t.Errorf("the names are %q and %q", typed.Name(), partial.Name())
	}
}
