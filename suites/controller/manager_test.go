package controller_test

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
	"github.com/gocampus/hark/kube"
)

func TestManager_electsForAllControllersButThoseOfEveryReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var seen lines
		startProcess := func(process string) (stop func() error) {
			manager := w.electedManager(t, informer.Namespaces{})
			add := func(name string, everyReplica bool) *hark.Controller[corev1.ConfigMap] {
				return hark.New(manager, hark.Options[corev1.ConfigMap]{Name: name, EveryReplica: everyReplica,
					Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
						seen.add(process + " " + name)
						return hark.Result{}, nil
					}})
			}
			add("first", false)
			add("second", false)
			add("local", true)
			stopEarly := startFunc(t, manager.Run)
			settle(time.Second)
			stopLate := start(t, add("late", false))
			settle(time.Minute)
			return func() error { return errors.Join(stopEarly(), stopLate()) }
		}
		stopLeader := startProcess("leader")
		seen.want(t, "leader first, leader late, leader local, leader second")
		startProcess("standby")
		seen.want(t, "standby local")
		must(t, stopLeader())
		settle(time.Minute)
		seen.want(t, "standby first, standby late, standby second")
	})
}

func TestEveryReplica_takesNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var calls atomic.Int32
		start(t, hark.New(w.electedManager(t, informer.Namespaces{}), hark.Options[corev1.ConfigMap]{EveryReplica: true, Reconcile: counting(&calls)}))
		settle(time.Minute)
		if n := w.countRequests(func(r harktest.Request) bool { return r.Resource == "leases" }); n > 0 || calls.Load() != 1 {
			t.Errorf("%d requests for Leases and %d reconciles; want 0 and 1", n, calls.Load())
		}
	})
}

func TestManager_refusesToRunWithoutANewController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		manager := newWorld(t).manager()
		wantError(t, manager.Run(t.Context()), "call hark.New before Run")
		hark.New(manager, idle)
		stop := startFunc(t, manager.Run)
		settle(time.Second)
		wantError(t, manager.Run(t.Context()), "call hark.New before Run")
		wantEqual(t, readyz(manager), http.StatusOK)
		must(t, stop())
	})
}

func TestManager_sharesAWatchAmongCallsOfRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		manager := w.manager()
		stopFirst := start(t, hark.New(manager, idle))
		settle(time.Second)
		var calls atomic.Int32
		start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: counting(&calls)}))
		settle(time.Second)
		must(t, stopFirst())
		must(t, w.Create(t.Context(), configMap("a")))
		settle(time.Second)
		if watches := w.requests(isWatch); watches != 1 || calls.Load() != 1 {
			t.Errorf("%d watches and %d reconciles; want 1 of each", watches, calls.Load())
		}
	})
}

func TestProbes_areReadyOnlyWhileAllControllersRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		manager := newWorld(t).manager()
		probes := manager.Probes()
		get := func(path string) string {
			answer := httptest.NewRecorder()
			probes.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
			return fmt.Sprint(answer.Code, " ", strings.TrimSpace(answer.Body.String()))
		}
		want := func(readiness string) {
			t.Helper()
			settle(time.Second)
			wantEqual(t, get("/readyz"), readiness)
			wantEqual(t, get("/healthz"), "200 ok")
		}
		want("503 there is no controller yet")
		hark.New(manager, idle)
		want("503 configmap: waiting for the call of Run")
		stop := startFunc(t, manager.Run)
		want("200 ok")
		late := hark.New(manager, hark.Options[corev1.ConfigMap]{Name: "late", Reconcile: nothing})
		want("503 late: waiting for the call of Run")
		stopLate := start(t, late)
		want("200 ok")
		must(t, stopLate())
		want("200 ok")
		must(t, stop())
		want("503 the controllers have stopped")
	})
}

// wantError checks that an error contains a text.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v; want %q", err, want)
	}
}

func TestName_isTheKindInLowerCase(t *testing.T) {
	client, err := kube.New(&rest.Config{}, kube.Options{})
	if err != nil {
		t.Fatal(err)
	}
	manager := hark.NewManager(client, hark.ManagerOptions{})
	typed := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})
	partial := hark.New(manager, hark.Options[metav1.PartialObjectMetadata]{
		GVK: corev1.SchemeGroupVersion.WithKind("ServiceAccount"),
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *metav1.PartialObjectMetadata) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})
	if typed.Name() != "configmap" || partial.Name() != "serviceaccount" {
		t.Errorf("the names are %q and %q", typed.Name(), partial.Name())
	}
}
