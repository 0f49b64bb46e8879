package adapter

import (
	"reflect"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/dropin"
)

// NewInformer returns Hark's informer with the index and the metrics that a
// factory would give to its own. The metrics need lw.Resource.
func NewInformer(
	factory any, lw dropin.Deferred, example runtime.Object, resync time.Duration,
) *dropin.SharedIndexInformer {
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	informer := dropin.New(lw, example, resync, indexers)
	informer.SetMetrics(identify(factory, lw.Resource, example), nil)
	return informer
}

// identify returns the labels that a factory would give to the metrics of its own
// informer for a kind. The result is zero unless the factory has WithInformerName.
func identify(
	factory any, resource schema.GroupVersionResource, example runtime.Object,
) cache.InformerNameAndResource {
	name := informerNameOf(factory)
	if name == nil {
		return cache.InformerNameAndResource{}
	}

	if resource.Empty() {
		klog.Background().Info("The informer has no metrics, because its resource is unknown; "+
			"pass clientgo.Use a method of the generated clientset, without a wrapper",
			"type", reflect.TypeOf(example).String())
		return cache.InformerNameAndResource{}
	}

	// Dashboards and alerts select by the label, even where it is misspelled.
	if appendsAnS(factory) {
		resource.Resource = strings.ToLower(reflect.TypeOf(example).Elem().Name()) + "s"
	}
	return name.WithResource(resource)
}

// informerNameOf returns nil unless the factory has WithInformerName.
func informerNameOf(factory any) *cache.InformerName {
	if named, hasGetter := factory.(interface{ InformerName() *cache.InformerName }); hasGetter {
		return named.InformerName()
	}
	return nil
}

// appendsAnS reports whether a factory labels the metrics of Ingresses with
// "ingresss". Those from an informer-gen before 0.38 do, and only later ones have a
// shard selector. A wrapper type is taken to be of client-go's own version.
func appendsAnS(factory any) bool {
	if t := reflect.Indirect(reflect.ValueOf(factory)).Type(); t.Name() == "sharedInformerFactory" {
		_, isNew := t.FieldByName("shardSelector")
		return !isNew
	}
	_, isNew := reflect.TypeFor[cache.SharedInformer]().MethodByName("SetShardSelector")
	return !isNew
}
