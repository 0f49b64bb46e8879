// Package summarytest holds the tests that two versions of one controller
// share: examples/internal/summary on Hark, and suites/real/conformance/summary on
// controller-runtime. The controller maintains a ConfigMap named "summary",
// which maps the Services of its namespace to their numbers of ready Pods.
package summarytest

import (
	"context"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
)

// Test checks that a controller keeps the summary correct while the cluster
// changes. It runs the controller in virtual time, on a harktest server.
//
// run must run the controller until ctx ends, and then return nil.
func Test(t *testing.T, run func(ctx context.Context, cfg *rest.Config) error) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{
			InMemory: true,
			Story:    &harktest.StoryOptions{}, // gives Deployments their ready Pods
		})

		ctx, stop := context.WithCancel(context.Background())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop() // runs before Wait
		running.Go(func() {
			if err := run(ctx, server.Config()); err != nil {
				t.Errorf("the controller ended with %v", err)
			}
		})

		runScenario(t, server)
	})
}

// Check tests a controller under crashes, failed writes and stale caches, with
// harktest.Check. run has the same contract as for Test.
func Check(t *testing.T, run func(ctx context.Context, cfg *rest.Config) error) {
	web := newDeployment("web", 2)
	service := newService("web", map[string]string{"app": "web"})
	scaleToOne := func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(1)) }

	harktest.Check(t, harktest.Scenario{
		Controller: run,
		Steps: []harktest.Step{
			harktest.CreateStep(service),
			harktest.CreateStep(web),
			harktest.ChangeStep("scale to 1", web, scaleToOne),
			harktest.DeleteStep(web),
			harktest.DeleteStep(service),
		},
	})
}

// runScenario changes the cluster in steps, and checks the summary after each.
func runScenario(t *testing.T, server *harktest.Server) {
	summary := &corev1.ConfigMap{
		Namespace: "default", Name: "summary",
	}
	wantSummary := func(when string, want map[string]string) {
		t.Helper()
		synctest.Sleep(time.Minute) // of virtual time, for pods and controller to settle
		if err := server.Get(t.Context(), summary); err != nil || !maps.Equal(summary.Data, want) {
			t.Fatalf("%s: summary %v, %v; want %v", when, summary.Data, err, want)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	web := newDeployment("web", 2)
	must(server.Create(t.Context(), web))
	must(server.Create(t.Context(), newDeployment("other", 1)))
	must(server.Create(t.Context(), newService("web", map[string]string{"app": "web"})))
	must(server.Create(t.Context(), newService("empty", map[string]string{"app": "nothing"})))
	must(server.Create(t.Context(), newService("external", nil))) // no selector, so no entry
	wantSummary("created", map[string]string{"web": "2", "empty": "0"})

	// The controller must undo what others do to the summary.
	must(server.Delete(t.Context(), summary))
	wantSummary("deleted by somebody", map[string]string{"web": "2", "empty": "0"})

	must(server.Change(t.Context(), summary, func() {
		summary.Data = map[string]string{"web": "100", "more": "1"}
	}))
	wantSummary("changed by somebody", map[string]string{"web": "2", "empty": "0"})

	// It must follow the changes of Pods and Services.
	must(server.Change(t.Context(), web, func() { web.Spec.Replicas = new(int32(5)) }))
	wantSummary("scaled up", map[string]string{"web": "5", "empty": "0"})

	must(server.Change(t.Context(), web, func() { web.Spec.Replicas = new(int32(0)) }))
	must(server.Delete(t.Context(), newService("empty", nil)))
	wantSummary("scaled down, and a Service deleted", map[string]string{"web": "0"})
}

func newService(name string, selector map[string]string) *corev1.Service {
	return &corev1.Service{
		Namespace: "default", Name: name,
		Spec: corev1.ServiceSpec{Selector: selector, Ports: []corev1.ServicePort{{Port: 80}}},
	}
}

// newDeployment returns a Deployment whose Pods have the label app=name.
func newDeployment(name string, replicas int32) *appsv1.Deployment {
	labels := map[string]string{"app": name}
	return &appsv1.Deployment{
		Namespace: "default", Name: name,
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					Containers: []corev1.Container{{Name: "web", Image: "nginx:1.27"}},
				},
			},
		},
	}
}
