package main

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const clusterLabel = "example.com/cluster"

// podRequest names a pod of the fleet.
type podRequest struct {
	Cluster string
	Pod     client.ObjectKey
}

// labeler labels each pod with the name of its cluster.
type labeler struct{ fleet *fleet }

func (l labeler) Reconcile(ctx context.Context, r podRequest) (ctrl.Result, error) {
	m := l.fleet.get(r.Cluster)
	if m == nil {
		return ctrl.Result{}, nil // the cluster has left the fleet
	}

	pod := new(corev1.Pod)
	if err := m.GetClient().Get(ctx, r.Pod, pod); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if pod.Labels[clusterLabel] == r.Cluster {
		return ctrl.Result{}, nil
	}

	patch := client.MergeFrom(pod.DeepCopy())
	metav1.SetMetaDataLabel(&pod.ObjectMeta, clusterLabel, r.Cluster)
	return ctrl.Result{}, client.IgnoreNotFound(m.GetClient().Patch(ctx, pod, patch))
}
