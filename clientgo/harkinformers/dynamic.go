package harkinformers

import (
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/dynamic/dynamiclister"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
)

// WrapDynamic is like [Wrap] for a factory of package dynamicinformer. All resources get
// Hark's informer, except those that the given factory was asked for first.
func WrapDynamic(factory dynamicinformer.DynamicSharedInformerFactory) dynamicinformer.DynamicSharedInformerFactory {
	if _, isWrapped := factory.(*dynamicFactory); isWrapped {
		return factory
	}

	f := &dynamicFactory{DynamicSharedInformerFactory: factory}
	if !f.stock.read(factory, dynamicinformer.NewDynamicSharedInformerFactory(nil, 0)) {
		logUnreadable(factory)
		return factory
	}
	return f
}

// dynamicFactory overrides only ForResource. The embedded factory holds, starts and stops
// all informers.
type dynamicFactory struct {
	dynamicinformer.DynamicSharedInformerFactory
	stock resourceFactory[dynamic.Interface]
}

// ForResource implements dynamicinformer.DynamicSharedInformerFactory.
func (f *dynamicFactory) ForResource(resource schema.GroupVersionResource) informers.GenericInformer {
	return f.stock.informerOf(resource, newDynamicInformer)
}

// NewFilteredDynamicInformer is like the function of this name in package
// dynamicinformer, but returns Hark's informer. As with [Wrap], its lister decodes only
// the objects that match a selector.
func NewFilteredDynamicInformer(
	client dynamic.Interface, resource schema.GroupVersionResource, namespace string,
	resync time.Duration, indexers cache.Indexers, tweak dynamicinformer.TweakListOptionsFunc,
) informers.GenericInformer {
	o := resourceOptions{namespace: namespace, resync: resync, indexers: indexers, tweak: tweak}
	return newDynamicInformer(client, resource, o)
}

func newDynamicInformer(
	client dynamic.Interface, resource schema.GroupVersionResource, o resourceOptions,
) informers.GenericInformer {
	clientOf := func() any { return client.Resource(resource).Namespace(o.namespace) }
	informer := o.newInformer(client, resource, clientOf, &unstructured.Unstructured{})
	return withLister(informer, dynamiclister.NewRuntimeObjectShim(dynamiclister.New(informer.GetIndexer(), resource)))
}
