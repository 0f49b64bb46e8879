package harkinformers

import (
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"
)

// kind is a row of the generated table kinds.
type kind struct {
	resource schema.GroupVersionResource
	example  runtime.Object

	// clientOf returns the kind's client for a namespace, which it ignores if the kind is
	// cluster-scoped.
	clientOf func(c kubernetes.Interface, namespace string) any
}

// findKind returns the row that matches, or nil.
func findKind(matches func(kind) bool) *kind {
	if at := slices.IndexFunc(kinds, matches); at >= 0 {
		return &kinds[at]
	}
	return nil
}
