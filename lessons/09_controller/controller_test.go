package main

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
)

func TestReplicas_readsTheLabel(t *testing.T) {
	for label, want := range map[string]int32{"3": 3, "0": 0, "2147483647": 2147483647} {
		_, got, err := replicas(deployment("web", label))
		if err != nil || got != want {
			t.Errorf("label %q asks for %d, %v; want %d", label, got, err, want)
		}
	}
	for _, label := range []string{"", "three", "-1", "2147483648"} {
		if _, got, err := replicas(deployment("web", label)); err == nil {
			t.Errorf("label %q asks for %d; want an error", label, got)
		}
	}
	absent := deployment("web", "3")
	absent.Spec.Replicas = nil
	if have, _, _ := replicas(absent); have != 1 {
		t.Errorf("an absent number means %d replicas; want 1", have)
	}
}

func TestController_scalesUpToTheLabelAndNeverDown(t *testing.T) {
	withBothEngines(t, func(t *testing.T, f *fixture) {
		web := deployment("web", "3")
		must(t, f.Create(t.Context(), web))
		time.Sleep(time.Second)
		f.wantReplicas(web, 3)

		// Another client changes the replicas. The controller must correct them.
		must(t, f.Change(t.Context(), web, func() { web.Spec.Replicas = new(int32(2)) }))
		time.Sleep(time.Second)
		f.wantReplicas(web, 3)

		must(t, f.Change(t.Context(), web, func() { web.Spec.Replicas = new(int32(5)) }))
		time.Sleep(time.Second)
		f.wantReplicas(web, 5) // the label means "at least"
		f.wantLines("default/web 副本 1 → 3", "default/web 副本 2 → 3")
	})
}

func TestController_scalesAnExistingDeployment(t *testing.T) {
	for name, control := range engines {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				web := deployment("web", "3")
				must(t, f.Create(t.Context(), web))
				f.start(control)
				time.Sleep(time.Second)
				f.wantReplicas(web, 3)
			})
		})
	}
}

func TestController_ignoresADeploymentWithoutTheLabel(t *testing.T) {
	withBothEngines(t, func(t *testing.T, f *fixture) {
		other := deployment("other", "3")
		other.Labels = nil
		must(t, f.Create(t.Context(), other))
		time.Sleep(time.Minute)
		f.wantReplicas(other, 1)
		f.wantLines()
	})
}

func TestController_retriesAFailedCallAfterAPause(t *testing.T) {
	withBothEngines(t, func(t *testing.T, f *fixture) {
		f.Inject(harktest.Fault{Verb: "update", Subresource: "scale", Code: 403, Times: 2})
		web := deployment("web", "3")
		begin := time.Now()
		must(t, f.Create(t.Context(), web))
		time.Sleep(time.Second)
		if took := f.lastLine().Sub(begin); took != 30*time.Millisecond {
			t.Errorf("the third try came after %v; want 10 ms + 20 ms", took)
		}
		f.wantReplicas(web, 3)
		f.wantLines("default/web 失败，退避后重试", "default/web 失败，退避后重试", "default/web 副本 1 → 3")
	})
}

// The Deployment changes during the first call. The call has the old version, so the server rejects
// it.
func TestController_writesNothingWrongFromAStaleCache(t *testing.T) {
	withBothEngines(t, func(t *testing.T, f *fixture) {
		f.Inject(harktest.Fault{Verb: "update", Subresource: "scale", Delay: time.Second, Times: 1})
		web := deployment("web", "3")
		must(t, f.Create(t.Context(), web))
		synctest.Wait() // the server delays the call
		must(t, f.Change(t.Context(), web, func() { web.Spec.Replicas = new(int32(4)) }))
		time.Sleep(time.Minute)
		f.wantReplicas(web, 4)
		f.wantLines("default/web 失败，退避后重试")
	})
}

func TestController_parksAnInvalidLabelUntilItChanges(t *testing.T) {
	withBothEngines(t, func(t *testing.T, f *fixture) {
		web := deployment("web", "three")
		must(t, f.Create(t.Context(), web))
		time.Sleep(resyncPeriod / 2)
		f.wantLines("default/web 搁置，等待变化或 resync")
		must(t, f.Change(t.Context(), web, func() { web.Labels[minReplicasLabel] = "3" }))
		time.Sleep(time.Second)
		f.wantReplicas(web, 3)
	})
}

func TestResync_runsAParkedKeyAgain(t *testing.T) {
	withBothEngines(t, func(t *testing.T, f *fixture) {
		must(t, f.Create(t.Context(), deployment("web", "three")))
		time.Sleep(resyncPeriod * 3 / 2)
		f.wantLines("default/web 搁置，等待变化或 resync", "default/web 搁置，等待变化或 resync")
	})
}

func TestController_doesNothingForADeletedDeployment(t *testing.T) {
	withBothEngines(t, func(t *testing.T, f *fixture) {
		web := deployment("web", "1")
		must(t, f.Create(t.Context(), web))
		synctest.Wait()
		must(t, f.Delete(t.Context(), web))
		time.Sleep(time.Minute)
		f.wantLines()
	})
}

func TestControlWithHark_needsNoRestartAfterAMissingPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		grant := f.Inject(harktest.Fault{Resource: "deployments.apps", Code: 403})
		f.start(controlWithHark)
		synctest.Wait()
		grant()
		web := deployment("web", "3")
		must(t, f.Create(t.Context(), web))
		time.Sleep(time.Minute)
		f.wantReplicas(web, 3)
	})
}

func TestControlWithHark_returnsTheReasonOfAMissingList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.Inject(harktest.Fault{Resource: "deployments.apps", Code: 403, Message: "you shall not list"})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := controlWithHark(ctx, f.Config(), "default", f.print)
		if err == nil || !strings.Contains(err.Error(), "you shall not list") {
			t.Errorf("the controller ended with %v; want the server's reason", err)
		}
	})
}

// fixture has a server, and the output of a controller.
type fixture struct {
	*harktest.Server
	t *testing.T

	mu    sync.Mutex
	lines []string
	last  time.Time // time of the last line
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return &fixture{Server: harktest.StartWith(t, harktest.Options{InMemory: true}), t: t}
}

// withBothEngines runs a test once for each engine.
func withBothEngines(t *testing.T, test func(t *testing.T, f *fixture)) {
	for name, control := range engines {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				f.start(control)
				synctest.Wait()
				test(t, f)
			})
		})
	}
}

// start runs an engine until the test ends.
func (f *fixture) start(control engine) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := control(ctx, f.Config(), "default", f.print); err != nil {
			f.t.Error(err)
		}
	})
	f.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

func (f *fixture) print(line string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lines = append(f.lines, line)
	f.last = time.Now()
}

func (f *fixture) lastLine() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last
}

func (f *fixture) wantReplicas(d *appsv1.Deployment, want int32) {
	f.t.Helper()
	synctest.Wait()
	must(f.t, f.Get(f.t.Context(), d))
	if got := *d.Spec.Replicas; got != want {
		f.t.Errorf("%s has %d replicas; want %d", d.Name, got, want)
	}
}

// wantLines compares the output, without the texts of errors.
func (f *fixture) wantLines(want ...string) {
	f.t.Helper()
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	var got []string
	for _, line := range f.lines {
		line, _, _ = strings.Cut(line, ": ")
		got = append(got, line)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		f.t.Errorf("printed (-want +got):\n%s", diff)
	}
}

// deployment returns a Deployment with one replica and the label of the lesson.
func deployment(name, label string) *appsv1.Deployment {
	app := map[string]string{"app": name}
	return &appsv1.Deployment{
		Namespace: "default", Name: name, Labels: map[string]string{minReplicasLabel: label},
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(1)),
			Selector: &metav1.LabelSelector{MatchLabels: app},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: app},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "nginx", Image: "nginx:1.27"}}},
			},
		},
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
