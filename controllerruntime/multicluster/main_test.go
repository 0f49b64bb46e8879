package main

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/gocampus/hark/harktest"
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	m.Run()
}

// world is a hub, on which the controller runs, and some other clusters.
type world struct {
	*testing.T
	hub     *harktest.Server
	servers map[string]*harktest.Server // each name stands for the kubeconfig of its server
}

func start(t *testing.T, names ...string) *world {
	inMemory := harktest.Options{InMemory: true}
	w := &world{T: t, hub: harktest.StartWith(t, inMemory), servers: map[string]*harktest.Server{}}
	w.must(w.hub.Put(&corev1.Namespace{Name: fleetNamespace}))
	for _, name := range names {
		w.servers[name] = harktest.StartWith(t, inMemory)
	}

	var options ctrl.Options
	options.Metrics.BindAddress = "0"
	options.Controller.SkipNameValidation = new(true)

	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- run(ctx, w.hub.Config(), options, w.parse) }()
	t.Cleanup(func() {
		stop()
		w.must(<-ended)
	})
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) parse(kubeconfig []byte) (*rest.Config, error) {
	server := w.servers[string(kubeconfig)]
	if server == nil {
		return nil, fmt.Errorf("%q is no kubeconfig", kubeconfig)
	}
	return server.Config(), nil
}

func secret(member, server string) *corev1.Secret {
	return &corev1.Secret{Namespace: fleetNamespace, Name: member, Data: map[string][]byte{"kubeconfig": []byte(server)}}
}

// expectLabel lets the controller settle, creates a pod, and checks the label that it gets.
func (w *world) expectLabel(server, want string) {
	w.Helper()
	time.Sleep(time.Second)
	pod := &corev1.Pod{Namespace: "default", GenerateName: "pod-"}
	pod.Spec.Containers = []corev1.Container{{Name: "app", Image: "app"}}
	w.must(w.servers[server].Create(w.Context(), pod))

	time.Sleep(time.Second)
	w.must(w.servers[server].Get(w.Context(), pod))
	if got := pod.Labels[clusterLabel]; got != want {
		w.Errorf("a pod of %s has the label %q; want %q", server, got, want)
	}
}

func TestRun_followsTheSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, "a", "b", "c")
		w.must(w.hub.Put(secret("east", "a")))
		w.expectLabel("a", "east")
		w.expectLabel("b", "")

		w.must(w.hub.Put(secret("west", "b")))
		w.expectLabel("b", "west")

		// Another kubeconfig replaces the member.
		w.must(w.hub.Put(secret("west", "c")))
		w.expectLabel("b", "")
		w.expectLabel("c", "west")

		w.must(w.hub.Drop(secret("east", "a")))
		w.expectLabel("a", "")
		w.expectLabel("c", "west")

		// A watch that had been left open would be renewed within this time.
		w.servers["a"].ForgetRequests()
		time.Sleep(15 * time.Minute)
		if requests := w.servers["a"].Requests(); len(requests) > 0 {
			t.Errorf("a cluster that has left gets %v", requests)
		}
	})
}

func TestRun_goesOnBesideBrokenMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, "down", "healthy")
		up := w.servers["down"].GoDown()
		w.must(w.hub.Put(secret("east", "down"), secret("north", "nonsense"), secret("west", "healthy")))
		w.expectLabel("healthy", "west")

		w.must(up())
		time.Sleep(time.Minute)
		w.expectLabel("down", "east")
	})
}
