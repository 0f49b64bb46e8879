package service

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Two subresources of pods change parts of the spec.
const (
	ephemeralPart = "ephemeralcontainers"
	resizePart    = "resize"
)

// restoreOutsideSubresource restores everything outside the subresource's part of a pod.
func restoreOutsideSubresource(part string, next, old *corev1.Pod) {
	spec := old.Spec.DeepCopy()
	switch part {
	case ephemeralPart:
		spec.EphemeralContainers = next.Spec.EphemeralContainers
	case resizePart:
		copyResources(spec.Containers, next.Spec.Containers)
		copyResources(spec.InitContainers, next.Spec.InitContainers)
		if next.Spec.Resources != nil {
			spec.Resources = next.Spec.Resources
		}
	}
	next.Spec, next.Status = *spec, *old.Status.DeepCopy()
	metav1.ResetObjectMetaForStatus(next, old)
}

// copyResources copies the resources between containers that have the same name.
func copyResources(to, from []corev1.Container) {
	for _, c := range from {
		if i := slices.IndexFunc(to, func(other corev1.Container) bool { return other.Name == c.Name }); i >= 0 {
			to[i].Resources, to[i].ResizePolicy = c.Resources, c.ResizePolicy
		}
	}
}
