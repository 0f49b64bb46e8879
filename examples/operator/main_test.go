package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
)

func TestRun_servesASiteUntilItIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in virtual time
		// The story simulates the cluster's own controllers: Deployments get their Pods.
		server := harktest.StartWith(t, harktest.Options{
			Setup:    loadConfig,
			InMemory: true,
			Story:    &harktest.StoryOptions{},
		})
		ctx, zone := t.Context(), t.TempDir()
		start := func() (public, admin *http.ServeMux) {
			public, admin = http.NewServeMux(), http.NewServeMux()
			go func() {
				if err := run(ctx, server.Config(), []string{"shop", "blog"}, zone, public, admin); err != nil {
					t.Error(err)
				}
			}()
			time.Sleep(time.Minute)
			return public, admin
		}
		public, admin := start()
		_, standby := start()

		web := metav1.ObjectMeta{Namespace: "shop", Name: "web"}
		site := &Site{ObjectMeta: web, Spec: SiteSpec{Image: "nginx", Secret: "web"}}
		want := func(reason string, pods, budgets, records int) {
			t.Helper()
			time.Sleep(time.Minute)
			got := "gone"
			if server.Get(ctx, site) == nil {
				got = site.Status.Conditions[0].Reason
			}
			running, err := harktest.List[*corev1.Pod](server, "shop")
			must(t, err)
			kept, err := harktest.List[*policyv1.PodDisruptionBudget](server, "shop")
			must(t, err)
			files, err := os.ReadDir(zone)
			must(t, err)
			if got != reason || len(running) != pods || len(kept) != budgets || len(files) != records {
				t.Fatalf("%s, %d pods, %d budgets, %d records; want %s, %d, %d, %d",
					got, len(running), len(kept), len(files), reason, pods, budgets, records)
			}
		}
		must(t, server.Create(ctx, site))
		want("SecretMissing", 0, 0, 0)
		must(t, server.Create(ctx, &corev1.Secret{ObjectMeta: web}))
		want("Available", 2, 1, 1)

		for _, replica := range []http.Handler{admin, standby, standby} {
			must(t, os.Remove(filepath.Join(zone, "web.shop")))
			request(t, replica, "POST", "/refresh/shop/web", "")
			want("Available", 2, 1, 1)
		}

		must(t, server.Change(ctx, site, func() { site.Spec.Replicas = 1 }))
		want("Available", 1, 0, 1)
		must(t, server.Delete(ctx, site))
		want("gone", 0, 0, 0)

		request(t, public, "GET", "/readyz", "")
		request(t, public, "GET", "/metrics", `controller_runtime_reconcile_errors_total{controller="site"} 0`)
		request(t, admin, "GET", "/api/keys/site/shop/web", `"deleted"`)
	})
}

func request(t *testing.T, handler http.Handler, method, path, want string) {
	t.Helper()
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(method, "http://localhost"+path, nil))
	if response.Code != http.StatusOK || !strings.Contains(response.Body.String(), want) {
		t.Errorf("%s: want %q, got %d %s", path, want, response.Code, response.Body)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
