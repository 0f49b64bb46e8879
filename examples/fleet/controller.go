package main

import (
	"context"
	"errors"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
)

func run(ctx context.Context, client *kube.Client, registry prometheus.Registerer) error {
	api := kubernetes.NewForConfigOrDie(client.Config()).CoreV1()
	collector, err := metrics.New(registry, metrics.Options{})
	if err != nil {
		return err
	}
	manager := hark.NewManager(client, hark.ManagerOptions{Observers: []observe.Observer{collector}})
	limits := hark.Reads[Limit]().OfKind(limitKind).Optional()
	hark.New(manager, hark.Options[Fleet]{
		GVK:     fleetKind,
		Watches: []hark.Watch{hark.Owns[corev1.Pod](), hark.Reads[corev1.Node](), limits},
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, f *Fleet) (hark.Result, error) {
			if f == nil || f.DeletionTimestamp != nil { // Kubernetes deletes its pods
				return hark.Result{}, nil
			}
			want := f.Spec.Replicas
			if limit, err := hark.Get[Limit](ctx, c, k); err == nil {
				want = min(want, limit.Spec.Replicas)
			} else if !apierrors.IsNotFound(err) && !errors.Is(err, hark.ErrKindMissing) {
				return hark.Result{}, err
			}
			pods, err := hark.List[corev1.Pod](ctx, c, hark.ControlledBy(f)) // with our own writes
			pods = slices.DeleteFunc(pods, isTerminating)
			for _, pod := range pods { // a change of a node that we read runs this key again
				if node, _ := hark.Get[corev1.Node](ctx, c, hark.Key{Name: pod.Spec.NodeName}); node != nil {
					klog.FromContext(ctx).Info("placed", "pod", pod.Name, "cordoned", node.Spec.Unschedulable)
				}
			}
			for have := len(pods); have < want && err == nil; have++ {
				_, err = api.Pods(k.Namespace).Create(ctx, newPod(f), metav1.CreateOptions{})
			}
			for i := want; i < len(pods) && err == nil; i++ {
				err = api.Pods(k.Namespace).Delete(ctx, pods[i].Name, metav1.DeleteOptions{})
			}
			return hark.Result{}, err
		},
	})
	return manager.Run(ctx)
}
