// +groupName=example.com
// +versionName=v1
package main

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// controller-gen writes the CRD, the roles and the DeepCopy methods from the
// comments that begin with a plus sign.
//go:generate go run sigs.k8s.io/controller-tools/cmd/controller-gen@v0.23.0 object crd rbac:roleName=site-operator paths=. output:artifacts:config=config

var groupVersion = schema.GroupVersion{Group: "example.com", Version: "v1"}

// Site is a web server with a DNS record.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name=State,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
type Site struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              SiteSpec   `json:"spec"`
	Status            SiteStatus `json:"status,omitempty"`
}

// SiteSpec is the desired state of a Site.
type SiteSpec struct {
	// Image is the container image of the web server.
	// +kubebuilder:validation:MinLength=1
	Image string `json:"image"`
	// Replicas is the number of pods.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:default=2
	Replicas int32 `json:"replicas,omitempty"`
	// Secret names the Secret that holds the environment variables of the pods.
	// When it changes, the pods are replaced.
	// +kubebuilder:validation:MinLength=1
	Secret string `json:"secret"`
}

// SiteStatus is the observed state of a Site. Its only condition is Ready.
//
// +kubebuilder:object:generate=true
type SiteStatus struct {
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
