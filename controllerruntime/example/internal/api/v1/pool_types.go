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

// TokenKey is the key under which a Pool's Secret holds the token in its data.
const TokenKey = "token"

// Pool is a group of identical pods that share a token from a Secret. The pods
// are replaced when the image or the Secret changes.
type Pool struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`

	Spec   PoolSpec   `json:"spec"`
	Status PoolStatus `json:"status,omitzero"`
}

// PoolSpec is the desired state of a Pool.
type PoolSpec struct {
	// Replicas is the desired number of pods.
	Replicas int32 `json:"replicas"`
	// Image is the container image that the pods run.
	Image string `json:"image"`
	// SecretName names a Secret in the Pool's namespace. The pods get the value
	// that it holds under TokenKey in the environment variable TOKEN.
	SecretName string `json:"secretName"`
}

// PoolStatus is the observed state of a Pool.
type PoolStatus struct {
	// Replicas is the number of pods that the Pool had after its last successful
	// reconcile. All of them were created for Revision.
	Replicas int32 `json:"replicas"`
	// Revision is a hash of the image and of the Secret's UID and
	// resourceVersion, so it changes when either the image or the Secret does.
	Revision string `json:"revision,omitempty"`
}

// PoolList is a list of Pools.
type PoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`

	Items []Pool `json:"items"`
}
