package harkinformers

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/metadata/metadatalister"
)

// WrapMetadata is like [WrapDynamic] for a factory of package metadatainformer.
func WrapMetadata(factory metadatainformer.SharedInformerFactory) metadatainformer.SharedInformerFactory {
	if _, isWrapped := factory.(*metadataFactory); isWrapped {
		return factory
	}

	f := &metadataFactory{SharedInformerFactory: factory}
	if !f.stock.read(factory, metadatainformer.NewSharedInformerFactory(nil, 0)) {
		logUnreadable(factory)
		return factory
	}
	return f
}

// metadataFactory is like dynamicFactory.
type metadataFactory struct {
	metadatainformer.SharedInformerFactory
	stock resourceFactory[metadata.Interface]
}

// ForResource implements metadatainformer.SharedInformerFactory.
func (f *metadataFactory) ForResource(resource schema.GroupVersionResource) informers.GenericInformer {
	return f.stock.informerOf(resource, newMetadataInformer)
}

func newMetadataInformer(
	client metadata.Interface, resource schema.GroupVersionResource, o resourceOptions,
) informers.GenericInformer {
	clientOf := func() any { return client.Resource(resource).Namespace(o.namespace) }
	informer := o.newInformer(client, resource, clientOf, &metav1.PartialObjectMetadata{})
	return withLister(informer, metadatalister.NewRuntimeObjectShim(metadatalister.New(informer.GetIndexer(), resource)))
}
