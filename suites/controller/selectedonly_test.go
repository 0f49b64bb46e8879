package controller_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/kube"
)

// startNodeAgent starts a controller of the pods of one node. It notes its calls and warnings.
func startNodeAgent(t *testing.T, w world, node string, seen *lines) {
	note := func(what string) hark.Reconcile[corev1.Pod] {
		return func(_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.Pod) (hark.Result, error) {
			seen.add(node + " " + what + " " + k.Name)
			return hark.Result{}, nil
		}
	}
	c := hark.New(w.loggingManager(slog.New(warnings{slog.DiscardHandler, seen})), hark.Options[corev1.Pod]{
		FieldSelector: "spec.nodeName=" + node,
		Reconcile:     note("reconciles"),
		Finalizer:     hark.Finalizer[corev1.Pod]{Name: ours, Cleanup: note("cleans"), SelectedOnly: true},
	})
	start(t, c)
	settle(time.Second)
}

func (w world) createPodOn(t *testing.T, node, name string) *corev1.Pod {
	pod := podNamed(name)
	pod.Spec.NodeName = node
	must(t, w.Create(t.Context(), pod))
	settle(time.Second)
	return pod
}

func TestSelectedOnly_receivesNothingOfOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var received atomic.Int64
		config := w.Config()
		config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err == nil {
				flaky.OnRead(response, func(size int) { received.Add(int64(size)) })
			}
			return response, err
		}))
		var err error
		w.client, err = kube.New(config, kube.Options{})
		must(t, err)
		t.Cleanup(w.client.CloseIdle)
		var seen lines
		startNodeAgent(t, w, "here", &seen)
		w.createPodOn(t, "here", "a")
		seen.want(t, "here reconciles a")

		received.Store(0)
		must(t, w.Delete(t.Context(), w.createPodOn(t, "there", "b")))
		settle(time.Second)
		if watches := w.countRequests(isWatch); watches != 1 || received.Load() != 0 {
			t.Errorf("%d watches have received %d bytes; want one watch, and no byte", watches, received.Load())
		}
	})
}

func TestSelectedOnly_letsTheAgentsOfAllNodesUseOneName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var seen lines
		startNodeAgent(t, w, "here", &seen)
		startNodeAgent(t, w, "there", &seen)
		a, b, c := w.createPodOn(t, "here", "a"), w.createPodOn(t, "there", "b"), w.createPodOn(t, "down", "c")
		must(t, w.Change(t.Context(), c, func() { c.Finalizers = []string{ours} }))
		seen.want(t, "here reconciles a, there reconciles b")
		for pod, want := range map[*corev1.Pod]int{a: 0, b: 0, c: 1} {
			must(t, w.Delete(t.Context(), pod))
			settle(time.Second)
			left := podNamed(pod.Name)
			_ = w.Get(t.Context(), left) // a pod that is gone has no finalizer
			wantEqual(t, len(left.Finalizers), want)
		}
		seen.want(t, "here cleans a, there cleans b")
	})
}

func TestSelectedOnly_warnsOfAnObjectThatLeavesAndDoesNotCleanItUp(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var log starts
		f.logger = log.logger()
		f.options.Finalizer.SelectedOnly = true
		f.start()
		f.want("reconcile true", ours)
		f.label("no")
		f.want("", ours)
		f.delete()
		f.want("", ours)
		if warned := log.logged("WARN"); len(warned) != 1 || !strings.Contains(warned[0], "key=default/a finalizer="+ours) {
			t.Errorf("the warnings are %q; want one with the key and the finalizer", warned)
		}
		f.label("yes")
		f.want("a deleted", "gone")
	})
}

func TestSelectedOnly_cleansUpAnObjectThatHasVanished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var seen lines
		startNodeAgent(t, w, "here", &seen)
		must(t, w.Drop(w.createPodOn(t, "here", "a")))
		settle(time.Minute)
		seen.want(t, "here cleans a, here reconciles a")
	})
}
