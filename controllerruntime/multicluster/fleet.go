package main

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"
)

// fleet runs a member for each Secret.
type fleet struct {
	hub    client.Reader
	parse  kubeconfigParser
	option cluster.Option
	pods   controller.TypedController[podRequest]

	mu      sync.Mutex
	members map[string]*member // by the name of the Secret
}

// kubeconfigParser turns a kubeconfig into the configuration of a client.
type kubeconfigParser func(kubeconfig []byte) (*rest.Config, error)

// member is a running cluster.
type member struct {
	cluster.Cluster
	kubeconfig []byte
	stop       func() // returns when the cluster has stopped
}

// Reconcile starts, replaces or stops the member of a Secret.
func (f *fleet) Reconcile(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
	var secret corev1.Secret
	switch err := f.hub.Get(ctx, r.NamespacedName, &secret); {
	case apierrors.IsNotFound(err):
		f.remove(r.Name)
		return ctrl.Result{}, nil
	case err != nil:
		return ctrl.Result{}, err
	}

	kubeconfig := secret.Data["kubeconfig"]
	if m := f.get(r.Name); m != nil && bytes.Equal(m.kubeconfig, kubeconfig) {
		return ctrl.Result{}, nil
	}

	f.remove(r.Name)
	return ctrl.Result{}, f.add(ctx, r.Name, kubeconfig)
}

// add starts a member. It does not wait for the member's server, because one that is down
// would hold up all other changes of the fleet.
func (f *fleet) add(ctx context.Context, name string, kubeconfig []byte) error {
	config, err := f.parse(kubeconfig)
	if err != nil {
		return reconcile.TerminalError(err)
	}
	c, err := cluster.New(config, f.option)
	if err != nil {
		return err
	}

	// A manager cannot stop one of its Runnables, so the member gets a context of its own.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() {
		if err := c.Start(ctx); err != nil {
			ctrl.LoggerFrom(ctx).Error(err, "The member has failed")
		}
	})

	f.mu.Lock()
	f.members[name] = &member{Cluster: c, kubeconfig: kubeconfig, stop: func() {
		cancel()
		running.Wait()
	}}
	f.mu.Unlock()

	// Without the member, the retry of this reconcile starts afresh.
	if err := f.pods.Watch(podSource(ctx, name, c)); err != nil {
		f.remove(name)
		return err
	}
	return nil
}

// podSource returns the source of a member's pods. It ends with ctx instead of the controller's
// context, or it would keep a removed member in memory.
func podSource(ctx context.Context, name string, c cluster.Cluster) source.TypedSource[podRequest] {
	toRequest := func(_ context.Context, pod *corev1.Pod) []podRequest {
		return []podRequest{{Cluster: name, Pod: client.ObjectKeyFromObject(pod)}}
	}
	pods := source.TypedKind(c.GetCache(), &corev1.Pod{}, handler.TypedEnqueueRequestsFromMapFunc(toRequest))

	start := func(_ context.Context, queue workqueue.TypedRateLimitingInterface[podRequest]) error {
		return pods.Start(ctx, queue)
	}
	return source.TypedFunc[podRequest](start)
}

// get returns a member, or nil.
func (f *fleet) get(name string) *member {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.members[name]
}

// remove stops a member, if there is one of that name.
func (f *fleet) remove(name string) {
	f.mu.Lock()
	m := f.members[name]
	delete(f.members, name)
	f.mu.Unlock()

	if m != nil {
		m.stop()
	}
}

func (f *fleet) removeAll() {
	f.mu.Lock()
	names := slices.Collect(maps.Keys(f.members))
	f.mu.Unlock()

	for _, name := range names {
		f.remove(name)
	}
}
