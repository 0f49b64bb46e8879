package adapter

import (
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
)

// typedResourceOf returns the resource of a generated client or its fake. For any
// other client it knows only the built-in kinds, and otherwise returns zero.
func typedResourceOf(client any, example runtime.Object) schema.GroupVersionResource {
	switch c := client.(type) {
	case interface {
		Resource() schema.GroupVersionResource
	}:
		return c.Resource()
	case interface{ GetClient() rest.Interface }:
		var resource string
		if ReadField(&resource, client, "resource") {
			return c.GetClient().APIVersion().WithResource(resource)
		}
	}

	kinds, _, err := scheme.Scheme.ObjectKinds(example)
	if err != nil {
		return schema.GroupVersionResource{}
	}
	resource, _ := meta.UnsafeGuessKindToResource(kinds[0])
	return resource
}
