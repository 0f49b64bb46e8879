package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

//go:embed rbac.yaml
var rbac string

// settle is enough time for a failover, and for the work that follows it.
const settle = 30 * time.Second

func TestRun_dividesTheWorkBetweenTwoReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in virtual time
		ctx := t.Context()
		server := harktest.StartWith(t, harktest.Options{InMemory: true, Setup: loadRBAC})
		node := newNode("small")
		must(t, server.Create(ctx, node))

		a := startReplica(t, server)
		b := startReplica(t, server)
		time.Sleep(settle)

		// Every pod is labeled, and only one replica has reconciled it.
		pods := createPods(t, server, 20)
		time.Sleep(settle)
		wantLabels(t, server, "small")

		shareA := a.takeReconciled()
		shareB := b.takeReconciled()
		if len(shareA) == 0 || len(shareB) == 0 {
			t.Errorf("the replicas reconciled %d and %d pods; want some each", len(shareA), len(shareB))
		}
		if both := shareA.Intersection(shareB); len(both) > 0 {
			t.Errorf("both replicas reconciled %v", both)
		}

		// Fields that are not in the views trigger nothing.
		must(t, server.Change(ctx, node, func() { node.Labels["rack"] = "7" }))
		for _, pod := range pods {
			must(t, server.ChangeStatus(ctx, pod, func() { pod.Status.Phase = corev1.PodRunning }))
		}
		time.Sleep(settle)
		if got := a.takeReconciled().Union(b.takeReconciled()); len(got) > 0 {
			t.Errorf("irrelevant changes triggered reconciles of %v", got)
		}

		// The survivor takes over the pods of the other replica.
		a.stop()
		must(t, server.Change(ctx, node, func() { resize(node) }))
		time.Sleep(settle)
		wantLabels(t, server, "large")
		if got := len(b.takeReconciled()); got != len(pods) {
			t.Errorf("the survivor reconciled %d pods; want %d", got, len(pods))
		}
	})
}

// replica is a running controller that records which pods it reconciles.
type replica struct {
	stop func() // returns when the controller has stopped

	mu         sync.Mutex
	reconciled sets.Set[hark.Key]
}

func startReplica(t *testing.T, server *harktest.Server) *replica {
	client, err := kube.New(server.Config(), kube.Options{})
	must(t, err)
	l := newLabeler(client)

	r := &replica{reconciled: sets.New[hark.Key]()}
	record := func(ctx context.Context, c *hark.Cache, k hark.Key, pod *podView) (hark.Result, error) {
		r.mu.Lock()
		r.reconciled.Insert(k)
		r.mu.Unlock()

		if _, err := hark.List[podView](ctx, c); !errors.Is(err, hark.ErrOutsideSelection) {
			t.Errorf("a list of all pods returned %v; want a divided cache to refuse it", err)
		}
		return l.reconcile(ctx, c, k, pod)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx, client, record); err != nil {
			t.Error(err)
		}
	})
	r.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(r.stop)
	return r
}

// takeReconciled returns the pods that were reconciled since the last call.
func (r *replica) takeReconciled() sets.Set[hark.Key] {
	r.mu.Lock()
	defer r.mu.Unlock()

	keys := r.reconciled
	r.reconciled = sets.New[hark.Key]()
	return keys
}

// createPods creates n pods, each in its own namespace.
func createPods(t *testing.T, server *harktest.Server, n int) []*corev1.Pod {
	pods := make([]*corev1.Pod, n)
	for i := range pods {
		namespace := &corev1.Namespace{Name: fmt.Sprint("team-", i)}
		must(t, server.Create(t.Context(), namespace))

		pods[i] = newPod(namespace.Name)
		must(t, server.Create(t.Context(), pods[i]))
	}
	return pods
}

// wantLabels checks that all pods are labeled with the instance type want.
func wantLabels(t *testing.T, server *harktest.Server, want string) {
	t.Helper()
	pods, err := harktest.List[*corev1.Pod](server, metav1.NamespaceAll)
	must(t, err)

	for _, pod := range pods {
		if got := pod.Labels[podLabel]; got != want {
			t.Errorf("the pod in %s has the instance type %q; want %q", pod.Namespace, got, want)
		}
	}
}

func loadRBAC(server *harktest.Server) error {
	_, err := server.Load(strings.NewReader(rbac))
	return err
}

func newNode(instanceType string) *corev1.Node {
	labels := map[string]string{corev1.LabelInstanceTypeStable: instanceType}
	return &corev1.Node{Name: "worker", Labels: labels}
}

func resize(node *corev1.Node) { node.Labels[corev1.LabelInstanceTypeStable] = "large" }

func newPod(namespace string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: namespace, Name: "web",
		Spec: corev1.PodSpec{
			NodeName:   "worker",
			Containers: []corev1.Container{{Name: "main", Image: "nginx"}},
		},
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
