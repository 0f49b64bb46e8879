package client

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
)

// EntryCPU is the CPU time for a namespace that enters and leaves, with the reconciles of its objects.
const EntryCPU = "entry cpu"

// The sides of EntryCPU are also the namespaces with their other objects.
const (
	FewOthers  = "few-others"
	ManyOthers = "many-others"
)

const (
	enteringNamespace = "entering"
	enteringObjects   = 10
	// emptyNamespaces are enough for a shared watch.
	emptyNamespaces = 20
	entries         = 500
)

// LoadScope stores the objects for Job.Scope. Each side has as many ConfigMaps as Secrets.
func LoadScope(server *harktest.Server, others int) error {
	for namespace, count := range map[string]int{FewOthers: others / 100 / 2, ManyOthers: others / 2, enteringNamespace: enteringObjects} {
		for n := range count {
			meta := metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint("object-", n)}
			if err := server.Put(&corev1.ConfigMap{ObjectMeta: meta}); err != nil {
				return err
			}
			if err := server.Put(&corev1.Secret{ObjectMeta: meta}); err != nil {
				return err
			}
		}
	}
	return nil
}

// measureEntries lets a namespace enter and leave the set of a controller again and again. Each key of the controller
// has a tracked read, a mapping, and a delay in the queue.
func (j *Job) measureEntries(config *rest.Config) (Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return nil, err
	}
	others := []string{j.Side}
	for n := range emptyNamespaces {
		others = append(others, fmt.Sprint("empty-", n))
	}
	set := informer.NewNamespaceSet()
	if err := set.Set(others...); err != nil {
		return nil, err
	}
	reconciled := make(chan struct{}, enteringObjects)
	manager := hark.NewManager(client, hark.ManagerOptions{Namespaces: set.Namespaces(), Logger: slog.New(slog.DiscardHandler)})
	c := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Watches: []hark.Watch{hark.Reads[corev1.Secret](), hark.Watches(func(_ context.Context, _ *hark.Cache, s *corev1.Secret) ([]hark.Key, error) {
			return []hark.Key{{Namespace: s.Namespace, Name: s.Name}}, nil
		})},
		Reconcile: func(ctx context.Context, cache *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			_, err := hark.Get[corev1.Secret](ctx, cache, k)
			if k.Namespace == enteringNamespace {
				reconciled <- struct{}{}
			}
			return hark.Result{RequeueAfter: time.Hour}, err
		},
	})
	go func() { _ = c.Run(ctx) }() // if it fails, the waits below do
	isIdle := func() bool {
		s := c.Status()
		return s.Synced && s.Queue.Delayed == s.Informers[0].Objects
	}
	if err := poll(ctx, time.Second, isIdle); err != nil {
		return nil, err
	}

	hasLeft := func() bool {
		_, err := hark.Get[corev1.Secret](ctx, c.Cache(), hark.Key{Namespace: enteringNamespace, Name: "object-0"})
		_, ownErr := hark.Get[corev1.ConfigMap](ctx, c.Cache(), hark.Key{Namespace: enteringNamespace, Name: "object-0"})
		return err != nil && ownErr != nil
	}
	runtime.GC()
	before := processCPUTime()
	for range entries {
		if err := set.Set(append(slices.Clip(others), enteringNamespace)...); err != nil {
			return nil, err
		}
		for range enteringObjects {
			select {
			case <-reconciled:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		if err := cmp.Or(set.Set(others...), poll(ctx, time.Millisecond, hasLeft)); err != nil {
			return nil, err
		}
	}
	return Result{EntryCPU: (processCPUTime() - before).Seconds() / entries}, nil
}

// poll waits for a condition. It checks it first after one interval.
func poll(ctx context.Context, interval time.Duration, holds func() bool) error {
	return wait.PollUntilContextCancel(ctx, interval, false, func(context.Context) (bool, error) { return holds(), nil })
}
