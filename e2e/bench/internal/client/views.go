package client

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/kube"
)

// podView declares the fields of a pod that a controller of endpoints needs.
// The sides with "+view" cache it instead of the whole pod. Every update of the
// benchmark changes one of its fields.
type podView struct {
	kube.View[corev1.Pod]
	Metadata struct {
		Labels struct {
			App string `json:"app"`
		} `json:"labels"`
	} `json:"metadata"`
	Spec struct {
		NodeName string `json:"nodeName"`
	} `json:"spec"`
	Status struct {
		Phase      string `json:"phase"`
		PodIP      string `json:"podIP"`
		Containers []struct {
			Ready    bool  `json:"ready"`
			Restarts int32 `json:"restartCount"`
		} `json:"containerStatuses"`
	} `json:"status"`
}

// slimPod is a transform for client-go that keeps what Hark keeps for a podView.
func slimPod(object any) (any, error) {
	pod, ok := object.(*corev1.Pod)
	if !ok {
		return object, nil
	}

	slim := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:       pod.Namespace,
			Name:            pod.Name,
			UID:             pod.UID,
			ResourceVersion: pod.ResourceVersion,
			Labels:          pod.Labels,
			OwnerReferences: pod.OwnerReferences,
		},
		Spec:   corev1.PodSpec{NodeName: pod.Spec.NodeName},
		Status: corev1.PodStatus{Phase: pod.Status.Phase, PodIP: pod.Status.PodIP},
	}

	statuses := make([]corev1.ContainerStatus, len(pod.Status.ContainerStatuses))
	for i, c := range pod.Status.ContainerStatuses {
		statuses[i] = corev1.ContainerStatus{Ready: c.Ready, RestartCount: c.RestartCount}
	}
	slim.Status.ContainerStatuses = statuses
	return slim, nil
}
