package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
)

func TestOperator_isReadyAndCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		for name, expires := range map[string]string{
			"soon": time.Now().Add(time.Minute).Format(time.RFC3339), "later": time.Now().Add(time.Hour).Format(time.RFC3339), "bad": "tomorrow",
		} {
			secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, Annotations: map[string]string{"expires": expires}}}
			if err := server.Create(t.Context(), secret); err != nil {
				t.Fatal(err)
			}
		}
		registry := prometheus.NewRegistry()
		controllers, err := newControllers(server.Config(), registry)
		if err != nil {
			t.Fatal(err)
		}
		served := handler(registry, controllers)
		get := func(path string) (int, string) {
			answer := httptest.NewRecorder()
			served.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
			return answer.Code, answer.Body.String()
		}
		if code, text := get("/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(text, "summary") {
			t.Errorf("/readyz before the start: %d %s", code, text)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- hark.Run(ctx, controllers...) }()
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if code, text := get("/readyz"); code != http.StatusOK {
			t.Errorf("/readyz: %d %s", code, text)
		}
		_, text := get("/metrics")
		for _, want := range []string{`hark_parked_keys{controller="expiry"} 1`, `hark_controller_synced{controller="summary"} 1`, `rest_client_requests_total{code="200",host=`} {
			if !strings.Contains(text, "\n"+want) {
				t.Errorf("want %s in:\n%s", want, text)
			}
		}
		for name, there := range map[string]bool{"soon": false, "later": true, "bad": true} {
			err := server.Get(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}})
			if (err == nil) != there {
				t.Errorf("%s: %v; want it to exist: %t", name, err, there)
			}
		}
		stop()
		if err := <-done; err != nil {
			t.Errorf("Run = %v", err)
		}
	})
}
