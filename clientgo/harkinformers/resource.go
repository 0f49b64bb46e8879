package harkinformers

import (
	"reflect"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/dropin/adapter"
)

// The dynamic and metadata factories have no InformerFor, so Hark adds its informers to
// their private map. Their other methods, including those of later versions, then work on
// these informers as on their own.

// resourceFactory holds the private fields of a dynamic or metadata factory.
type resourceFactory[Client any] struct {
	client  Client
	options resourceOptions

	mu        *sync.Mutex // the factory's own
	informers map[schema.GroupVersionResource]informers.GenericInformer
}

// read sets the fields. It fails unless factory has the type of stock, and if that type
// has an unknown field, which may be an option that Hark's informers would ignore.
func (f *resourceFactory[Client]) read(factory, stock any) bool {
	if reflect.TypeOf(factory) != reflect.TypeOf(stock) || !adapter.CanCopyClients() {
		return false
	}

	f.options.indexers = cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	for field := range reflect.TypeOf(stock).Elem().Fields() {
		if !f.readField(factory, field.Name) {
			return false
		}
	}
	return f.mu != nil && f.informers != nil
}

func (f *resourceFactory[Client]) readField(factory any, name string) bool {
	switch name {
	case "client":
		return adapter.ReadField(&f.client, factory, name)
	case "namespace":
		return adapter.ReadField(&f.options.namespace, factory, name)
	case "defaultResync":
		return adapter.ReadField(&f.options.resync, factory, name)
	case "tweakListOptions":
		return adapter.ReadField(&f.options.tweak, factory, name)
	case "transform":
		return adapter.ReadField(&f.options.transform, factory, name)
	case "shardSelector":
		return adapter.ReadField(&f.options.shard, factory, name)
	case "informers":
		return adapter.ReadField(&f.informers, factory, name)
	case "lock":
		f.mu = adapter.Field[sync.Mutex](factory, name)
		return f.mu != nil
	case "startedInformers", "wg", "shuttingDown":
		return true
	}
	return false
}

// informerOf returns the informer of a resource, and adds Hark's if there is none yet.
func (f *resourceFactory[Client]) informerOf(
	resource schema.GroupVersionResource,
	create func(Client, schema.GroupVersionResource, resourceOptions) informers.GenericInformer,
) informers.GenericInformer {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.informers[resource] == nil {
		f.informers[resource] = create(f.client, resource, f.options)
	}
	return f.informers[resource]
}

// resourceOptions are those of a dynamic or metadata informer.
type resourceOptions struct {
	namespace string
	resync    time.Duration
	indexers  cache.Indexers
	tweak     func(*metav1.ListOptions)
	transform cache.TransformFunc
	shard     sharding.Selector
}

func (o resourceOptions) newInformer(
	client any, resource schema.GroupVersionResource, clientOf adapter.ClientFunc, example runtime.Object,
) cache.SharedIndexInformer {
	informer := dropin.New(adapter.Source(client, resource, clientOf, o.tweak), example, o.resync, o.indexers)
	informer.AssumeSelectingListers()

	// These fail only after the start.
	_ = informer.SetTransform(o.transform)
	_ = informer.SetShardSelector(o.shard)
	return informer
}

// withLister returns the result of ForResource. It overrides the List of client-go's lister.
func withLister(informer cache.SharedIndexInformer, lister cache.GenericLister) informers.GenericInformer {
	// A pointer keeps the result comparable, as client-go's is.
	return &genericInformer{GenericInformer: informerAndLister{informer, lister}, none: []runtime.Object{}}
}

type informerAndLister struct {
	informer cache.SharedIndexInformer
	lister   cache.GenericLister
}

func (i informerAndLister) Informer() cache.SharedIndexInformer { return i.informer }
func (i informerAndLister) Lister() cache.GenericLister         { return i.lister }
