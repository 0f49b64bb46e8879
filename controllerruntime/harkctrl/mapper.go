package harkctrl

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// restMapping asks cache.Options.Mapper for a kind. That field is a meta.RESTMapper in
// controller-runtime 0.25, and a meta.RESTMapperWithContext on its main branch.
func restMapping(mapper any, gvk schema.GroupVersionKind) (*meta.RESTMapping, error) {
	if plain, isPlain := mapper.(meta.RESTMapper); isPlain {
		return plain.RESTMapping(gvk.GroupKind(), gvk.Version)
	}

	// cache.Options.NewInformer, which needs the mapping, gets no context.
	return mapper.(meta.RESTMapperWithContext).RESTMappingWithContext(context.Background(), gvk.GroupKind(), gvk.Version)
}
