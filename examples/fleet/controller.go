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
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
)

// run runs the controller of Fleets until ctx ends.
func run(ctx context.Context, client *kube.Client, registry prometheus.Registerer) error {
	// The cache reflects the writes of clients that are made from client.Config.
	r := reconciler{api: kubernetes.NewForConfigOrDie(client.Config()).CoreV1()}
	collector, err := metrics.New(registry, metrics.Options{})
	if err != nil {
		return err
	}

	observers := []observe.Observer{collector}
	manager := hark.NewManager(client, hark.ManagerOptions{Observers: observers})

	// Owns requeues a Fleet when one of its pods changes. Reads requeues it when an
	// object changes that its reconcile has read. Optional lets the controller start
	// without the CRD of Limits.
	limits := hark.Reads[Limit]().OfKind(limitKind).Optional()
	hark.New(manager, hark.Options[Fleet]{
		GVK:       fleetKind,
		Watches:   []hark.Watch{hark.Owns[corev1.Pod](), hark.Reads[corev1.Node](), limits},
		Reconcile: r.reconcile,
	})
	return manager.Run(ctx)
}

// reconciler reads from Hark's cache, and writes with client-go.
type reconciler struct{ api corev1client.PodsGetter }

// reconcile brings a Fleet to its desired number of pods.
func (r reconciler) reconcile(
	ctx context.Context, c *hark.Cache, k hark.Key, fleet *Fleet,
) (hark.Result, error) {
	// fleet is nil once the Fleet is gone. Kubernetes deletes the pods of a deleted
	// Fleet, and replacing them would keep a foreground deletion from ending.
	if fleet == nil || fleet.DeletionTimestamp != nil {
		return hark.Result{}, nil
	}

	want, err := desiredReplicas(ctx, c, k, fleet)
	if err != nil {
		return hark.Result{}, err
	}

	// The list reflects our own writes, even before their watch events arrive.
	pods, err := hark.List[corev1.Pod](ctx, c, hark.ControlledBy(fleet))
	pods = slices.DeleteFunc(pods, isTerminating)
	logPlacement(ctx, c, pods)
	if err != nil {
		return hark.Result{}, err // a partial list is fit for logging, but not for counting
	}

	return hark.Result{}, r.scale(ctx, fleet, pods, want)
}

// desiredReplicas returns the replicas of a Fleet, capped by the Limit with the
// same key. There is no cap if that Limit, or the CRD of Limits, does not exist.
func desiredReplicas(ctx context.Context, c *hark.Cache, k hark.Key, fleet *Fleet) (int, error) {
	limit, err := hark.Get[Limit](ctx, c, k)
	if apierrors.IsNotFound(err) || errors.Is(err, hark.ErrKindMissing) {
		return fleet.Spec.Replicas, nil
	}
	if err != nil {
		return 0, err
	}

	// Hark runs the Fleet again when its Limit changes, so there is no need to retry.
	if limit.Spec.Replicas < 0 {
		return 0, hark.Permanent(errors.New("the replicas of the Limit are negative"))
	}
	return min(fleet.Spec.Replicas, limit.Spec.Replicas), nil
}

// logPlacement logs whether the node of each pod is cordoned. Hark tracks these
// reads, so a change of one of the nodes triggers another reconcile.
func logPlacement(ctx context.Context, c *hark.Cache, pods []*corev1.Pod) {
	logger := klog.FromContext(ctx)
	for _, pod := range pods {
		// A pod whose node cannot be read, such as one that is not scheduled yet, only
		// lacks its log line. That is no reason to fail the reconcile.
		node, _ := hark.Get[corev1.Node](ctx, c, hark.Key{Name: pod.Spec.NodeName})
		if node != nil {
			logger.Info("placed", "pod", pod.Name, "cordoned", node.Spec.Unschedulable)
		}
	}
}

// scale creates the missing pods, or deletes the surplus ones.
func (r reconciler) scale(ctx context.Context, fleet *Fleet, pods []*corev1.Pod, want int) error {
	api := r.api.Pods(fleet.Namespace)

	// At most one of these loops runs: a range over a negative number is empty.
	for range want - len(pods) {
		if _, err := api.Create(ctx, newPod(fleet), metav1.CreateOptions{}); err != nil {
			return err
		}
	}

	for i := want; i < len(pods); i++ {
		if err := api.Delete(ctx, pods[i].Name, metav1.DeleteOptions{}); err != nil {
			return err
		}
	}
	return nil
}
