package finalizer_test

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// startNodeAgent starts a controller of the pods of one node. It notes its calls and warnings.
func startNodeAgent(t *testing.T, w rig.Rig, node string, seen *rig.Lines) {
	note := func(what string) hark.Reconcile[corev1.Pod] {
		return func(_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.Pod) (hark.Result, error) {
			seen.Add(node + " " + what + " " + k.Name)
			return hark.Result{}, nil
		}
	}

	c := hark.New(rig.LoggingManager(w, rig.LogWarningsTo(seen)), hark.Options[corev1.Pod]{
		FieldSelector: "spec.nodeName=" + node,
		Reconcile:     note("reconciles"),
		Finalizer: hark.Finalizer[corev1.Pod]{
			Name:    rig.Finalizer,
			Cleanup: note("cleans"),
		},
	})
	rig.Start(t, c)
	rig.Settle(time.Second)
}

func createPodOn(t *testing.T, w rig.Rig, node, name string) *corev1.Pod {
	pod := rig.LargePod(name)
	pod.Spec.NodeName = node
	rig.Must(t, w.Create(t.Context(), pod))
	rig.Settle(time.Second)
	return pod
}

func TestSelector_receivesNothingOfOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var received atomic.Int64
		w = w.Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err == nil {
				flaky.OnRead(response, func(size int) { received.Add(int64(size)) })
			}
			return response, err
		})

		var seen rig.Lines
		startNodeAgent(t, w, "here", &seen)
		createPodOn(t, w, "here", "a")
		seen.Want(t, "here reconciles a")

		received.Store(0)
		rig.Must(t, w.Delete(t.Context(), createPodOn(t, w, "there", "b")))
		rig.Settle(time.Second)
		if watches := rig.CountRequests(w, rig.IsWatch); watches != 1 || received.Load() != 0 {
			t.Errorf("%d watches have received %d bytes; want one watch, and no byte", watches, received.Load())
		}
	})
}

func TestSelector_letsTheAgentsOfAllNodesUseOneName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var seen rig.Lines
		startNodeAgent(t, w, "here", &seen)
		startNodeAgent(t, w, "there", &seen)

		a, b, c := createPodOn(t, w, "here", "a"),
			createPodOn(t, w, "there", "b"),
			createPodOn(t, w, "down", "c")
		rig.Must(t, w.Change(t.Context(), c, func() { c.Finalizers = []string{rig.Finalizer} }))
		seen.Want(t, "here reconciles a, there reconciles b")

		for pod, want := range map[*corev1.Pod]int{a: 0, b: 0, c: 1} {
			rig.Must(t, w.Delete(t.Context(), pod))
			rig.Settle(time.Second)
			left := rig.LargePod(pod.Name)
			_ = w.Get(t.Context(), left) // a pod that is gone has no finalizer
			rig.WantEqual(t, len(left.Finalizers), want)
		}
		seen.Want(t, "here cleans a, there cleans b")
	})
}

func TestSelector_warnsOfAnObjectThatLeavesAndDoesNotCleanItUp(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var log rig.Starts
		f.logger = log.Logger()
		f.start()
		f.want("reconcile true", rig.Finalizer)

		f.label("no")
		f.want("", rig.Finalizer)
		f.delete()
		f.want("", rig.Finalizer)
		if warned := log.Logged("WARN"); len(warned) != 1 ||
			!strings.Contains(warned[0], "key=default/a finalizer="+rig.Finalizer) {
			t.Errorf("the warnings are %q; want one with the key and the finalizer", warned)
		}

		f.label("yes")
		f.want("a deleted", "gone")
	})
}

func TestSelector_onlyWarnsOfAnObjectThatHasVanished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var seen rig.Lines
		startNodeAgent(t, w, "here", &seen)
		rig.Must(t, w.Drop(createPodOn(t, w, "here", "a")))
		rig.Settle(time.Minute)
		seen.Want(t, "here reconciles a, object gets no cleanup in this process key=default/a hint=if its resources were meant to be removed, check that they are gone")
	})
}

func TestSelector_doesNotWarnIfTheLabelAndTheFinalizerGoTogether(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var log rig.Starts
		f.logger = log.Logger()
		f.start()
		f.want("reconcile true", rig.Finalizer)

		m := rig.ConfigMap("a")
		rig.Must(t, f.Change(t.Context(), m, func() { m.Labels, m.Finalizers = nil, nil }))
		f.want("", "")
		rig.WantEqual(t, len(log.Logged("WARN")), 0)
	})
}

func TestSelector_leavesTheCleanupToTheInstanceThatSelectsTheObject(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		stop := f.start()
		f.want("reconcile true", rig.Finalizer)
		rig.Must(t, stop())

		f.options.LabelSelector = "on=no"
		f.start()
		f.delete()
		f.want("", rig.Finalizer)

		f.options.LabelSelector = "on=yes"
		f.start()
		f.want("a deleted", "gone")
	})
}

func TestFinalizer_reportsTenConflictsInARow(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var log rig.Starts
		f.logger = log.Logger()
		f.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Second})
		f.Inject(harktest.Fault{Verb: "patch", Delay: 500 * time.Millisecond})
		f.start()
		for n := range 200 {
			m := rig.ConfigMap("a")
			rig.Must(t, f.Change(t.Context(), m, func() { m.Data = map[string]string{"n": strconv.Itoa(n)} }))
			time.Sleep(300 * time.Millisecond)
		}
		rig.WantEqual(t, len(log.Logged("10 conflicts in a row")), 1)
		rig.Settle(time.Minute)
		f.calls.DropRepeats()
		f.want("reconcile true", rig.Finalizer)
	})
}
