package main

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// The custom resources are in no scheme, so run tells Hark their kinds.
var (
	fleetKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Fleet"}
	limitKind = fleetKind.GroupVersion().WithKind("Limit")
)

// Fleet is a custom resource that asks for a number of pods. Hark decodes it
// into this plain struct, without generated code. crd.yaml defines it.
type Fleet struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Replicas int `json:"replicas"`
	} `json:"spec"`
}

// Limit is a custom resource whose Spec.Replicas caps the pods of the Fleet with
// the same namespace and name. Its CRD need not be installed, and is not in
// crd.yaml.
type Limit Fleet

// newPod returns a pod that is controlled by f.
func newPod(f *Fleet) *corev1.Pod {
	owner := metav1.NewControllerRef(f, fleetKind)
	return &corev1.Pod{
		GenerateName:    f.Name + "-",
		OwnerReferences: []metav1.OwnerReference{*owner},
		Spec:            corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Image: "nginx"}}},
	}
}

func isTerminating(pod *corev1.Pod) bool { return pod.DeletionTimestamp != nil }
