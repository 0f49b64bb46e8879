package client

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/kube"
)

// podView is a view of a pod: a struct with only some of its fields, which Hark
// caches instead of the whole object. These are the fields that a controller of
// endpoints needs. The programs with the variant "+view" use it.
//
// Every pod update of the benchmark changes one of these fields (see
// input.Change), so none of them leaves the view unchanged.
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

// slimPod is the counterpart of podView for client-go, in the variant "+slim".
// It is a transform that keeps the fields of podView, and the metadata that
// Hark keeps for every view, so that both caches hold the same information.
func slimPod(object any) (any, error) {
	pod, ok := object.(*corev1.Pod)
	if !ok {
		return object, nil
	}

	slim := &corev1.Pod{
		Namespace:       pod.Namespace,
		Name:            pod.Name,
		UID:             pod.UID,
		ResourceVersion: pod.ResourceVersion,
		Labels:          pod.Labels,
		OwnerReferences: pod.OwnerReferences,
		Spec:            corev1.PodSpec{NodeName: pod.Spec.NodeName},
		Status:          corev1.PodStatus{Phase: pod.Status.Phase, PodIP: pod.Status.PodIP},
	}

	statuses := make([]corev1.ContainerStatus, len(pod.Status.ContainerStatuses))
	for i, c := range pod.Status.ContainerStatuses {
		statuses[i] = corev1.ContainerStatus{Ready: c.Ready, RestartCount: c.RestartCount}
	}
	slim.Status.ContainerStatuses = statuses
	return slim, nil
}
