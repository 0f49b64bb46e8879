package clientgo

import (
	"fmt"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// identify returns the labels that a factory would give to the metrics of its own
// informer for a kind. The result is zero unless the factory has WithInformerName.
func identify(factory, client any, example runtime.Object) cache.InformerNameAndResource {
	named, hasGetter := factory.(interface{ InformerName() *cache.InformerName })
	if !hasGetter || named.InformerName() == nil {
		return cache.InformerNameAndResource{}
	}

	resource := typedResourceOf(client, example)
	if resource.Empty() {
		klog.Background().Info("The informer has no metrics, because its resource is unknown; "+
			"pass clientgo.Use the generated client, without a wrapper", "client", fmt.Sprintf("%T", client))
		return cache.InformerNameAndResource{}
	}

	// Dashboards and alerts select by the label, even where it is misspelled.
	if appendsAnS(factory) {
		resource.Resource = strings.ToLower(reflect.TypeOf(example).Elem().Name()) + "s"
	}
	return named.InformerName().WithResource(resource)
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

// typedResourceOf returns the resource of a generated client or its fake. For any
// other client it knows only the built-in kinds, and otherwise returns zero.
func typedResourceOf(client any, example runtime.Object) schema.GroupVersionResource {
	switch c := client.(type) {
	case interface {
		Resource() schema.GroupVersionResource
	}:
		return c.Resource()
	case interface{ GetClient() rest.Interface }:
		if field := privateField(client, "resource"); field.Kind() == reflect.String {
			return c.GetClient().APIVersion().WithResource(field.String())
		}
	}

	kinds, _, err := scheme.Scheme.ObjectKinds(example)
	if err != nil {
		return schema.GroupVersionResource{}
	}
	resource, _ := meta.UnsafeGuessKindToResource(kinds[0])
	return resource
}
