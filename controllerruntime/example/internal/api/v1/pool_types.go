// Package v1 defines the custom resource Pool. Its CRD is in config/crd.
package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the API version of Pool.
var GroupVersion = schema.GroupVersion{Group: "example.com", Version: "v1"}

// AddToScheme registers Pool and PoolList.
func AddToScheme(s *runtime.Scheme) error {
	s.AddKnownTypes(GroupVersion, &Pool{}, &PoolList{})
	metav1.AddToGroupVersion(s, GroupVersion)
	return nil
}

// TokenKey is the key of the token in the Secret of a Pool.
const TokenKey = "token"

// Pool is a number of pods that share a token. They are replaced when the image
// or the Secret changes.
type Pool struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`

	Spec   PoolSpec   `json:"spec"`
	Status PoolStatus `json:"status,omitzero"`
}

// PoolSpec is the desired state of a Pool.
type PoolSpec struct {
	Replicas int32  `json:"replicas"`
	Image    string `json:"image"`
	// SecretName names a Secret in the Pool's namespace. The pods get its
	// TokenKey in the variable TOKEN.
	SecretName string `json:"secretName"`
}

// PoolStatus is the observed state of a Pool.
type PoolStatus struct {
	// Replicas is the number of pods with the image and the token of Revision.
	Replicas int32 `json:"replicas"`
	// Revision changes with the image and the Secret.
	Revision string `json:"revision,omitempty"`
}

// PoolList is a list of Pools.
type PoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`

	Items []Pool `json:"items"`
}
