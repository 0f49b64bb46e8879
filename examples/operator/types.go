package main

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// groupVersion must match the group and the version in crd.yaml.
var groupVersion = schema.GroupVersion{Group: "example.com", Version: "v1"}

// Site is a web server with a DNS record. crd.yaml defines it.
type Site struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`
	Spec              SiteSpec   `json:"spec"`
	Status            SiteStatus `json:"status,omitzero"`
}

// SiteSpec is the desired state of a Site.
type SiteSpec struct {
	// Image is the container image of the web server.
	Image string `json:"image"`
	// Replicas is the number of pods.
	Replicas int32 `json:"replicas,omitempty"`
	// Secret names the Secret that holds the environment variables of the pods.
	// When it changes, the pods are replaced.
	Secret string `json:"secret"`
}

// SiteStatus is the observed state of a Site. Its only condition is Ready.
type SiteStatus struct {
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// DeepCopyObject implements runtime.Object. It is written by hand, so it must be
// extended if Spec or Status gets another pointer, slice or map.
func (s *Site) DeepCopyObject() runtime.Object {
	return &Site{
		TypeMeta:   s.TypeMeta,
		ObjectMeta: *s.ObjectMeta.DeepCopy(),
		Spec:       s.Spec,
		Status:     SiteStatus{Conditions: slices.Clone(s.Status.Conditions)},
	}
}
