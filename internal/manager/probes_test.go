package manager_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestProbes_showWhyAControllerIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		lift := w.Inject(harktest.Fault{
			Resource: "pods", Code: http.StatusForbidden, Message: "pods is forbidden",
		})
		manager := w.Manager()
		controller := hark.New(manager, hark.Options[corev1.Pod]{
			Name: "example",
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Pod) (hark.Result, error) {
				return hark.Result{}, nil
			},
		})

		get := func(path string, code int, text string) {
			t.Helper()
			answer := httptest.NewRecorder()
			manager.Probes().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
			if answer.Code != code || !strings.Contains(answer.Body.String(), text) {
				t.Errorf("%s: %d %s; want %d %s", path, answer.Code, answer.Body, code, text)
			}
		}

		get("/readyz", http.StatusServiceUnavailable, "example: waiting for the call of Run")

		stop := rig.Start(t, manager)
		time.Sleep(time.Second)
		get("/readyz", http.StatusServiceUnavailable,
			"example: waiting for the first list of pods in all namespaces (v1): ")
		get("/readyz", http.StatusServiceUnavailable, "pods is forbidden")
		get("/healthz", http.StatusOK, "ok")

		lift()
		<-controller.Synced()
		get("/readyz", http.StatusOK, "ok")
		rig.Must(t, stop())
	})
}

func TestProbes_showWhichKindIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		manager := w.Manager()
		hark.New(manager, hark.Options[unstructured.Unstructured]{
			Name: "example",
			GVK:  schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"},
			Reconcile: func(
				context.Context, *hark.Cache, hark.Key, *unstructured.Unstructured,
			) (hark.Result, error) {
				return hark.Result{}, nil
			},
		})
		rig.Start(t, manager)
		time.Sleep(time.Minute)

		answer := httptest.NewRecorder()
		manager.Probes().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/readyz", nil))
		if want := `example: waiting for the first list of Widget.example.com: `; !strings.HasPrefix(
			answer.Body.String(), want,
		) || !strings.Contains(answer.Body.String(), "the server doesn't have") {
			t.Errorf("/readyz: %s; want %s and the reason", answer.Body, want)
		}
	})
}

func TestProbes_showThatExistingObjectsAreHandled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		slow := func(*hark.Cache, *corev1.Namespace) []hark.Key {
			time.Sleep(time.Minute)
			return nil
		}

		manager := w.Manager()
		controller := hark.New(manager, hark.Options[corev1.Pod]{
			Name:    "example",
			Watches: []hark.Watch{rig.Watches(slow)},
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Pod) (hark.Result, error) {
				return hark.Result{}, nil
			},
		})
		stop := rig.Start(t, manager)
		time.Sleep(30 * time.Second)

		answer := httptest.NewRecorder()
		manager.Probes().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/readyz", nil))
		if got, want := answer.Body.String(), "example: handling the existing objects\n"; got != want {
			t.Errorf("/readyz: %q; want %q", got, want)
		}

		<-controller.Synced()
		rig.Must(t, stop())
	})
}
