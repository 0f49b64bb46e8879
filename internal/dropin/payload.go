package dropin

import (
	"reflect"
	goruntime "runtime"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// The compactor treats Secrets, ConfigMaps and text in ways of their own, but sees only
// bytes. This file tells it which is which, and keeps decoded what it refuses.

var (
	secretKind    = schema.GroupKind{Kind: "Secret"}
	configMapKind = schema.GroupKind{Kind: "ConfigMap"}
)

// mark tells the compactor what the bytes of value mean. It marks Secrets, which must not
// share bytes with objects of other namespaces, and objects that are worth compressing.
// value may be nil, except for a long ConfigMap that is not text.
func (i *SharedIndexInformer) mark(encoded *wire.Object, value any, isText bool) {
	if i.hasSecrets() || namesKind(value, secretKind) {
		encoded.MarkSecret()
	}

	isConfigMap := i.hasConfigMaps() || namesKind(value, configMapKind)
	switch {
	case isConfigMap && (isText || hasLongValues(value, encoded.Size())):
		encoded.MarkConfigMap()
	case isText:
		encoded.MarkText()
	}
}

// hasLongValues reports whether a ConfigMap, whose bytes have the given size, consists mostly
// of its values when it is decoded. The bytes of short values save memory even if they do not
// shrink.
func hasLongValues(configMap any, size int) bool {
	const overhead = 64 // of an entry in a decoded map

	var entries int
	switch m := configMap.(type) {
	case *corev1.ConfigMap:
		entries = len(m.Data) + len(m.BinaryData)
	case *unstructured.Unstructured:
		data, _ := m.Object["data"].(map[string]any)
		binaryData, _ := m.Object["binaryData"].(map[string]any)
		entries = len(data) + len(binaryData)
	}
	return entries > 0 && size >= max(wire.LongPayload, entries*overhead)
}

// copyConfigMap is Copy for a ConfigMap that is stored as bytes. That is hardly more than its
// strings, which the copies of one value share. Without that value, eight workers that list
// could need eight times the memory.
func (i *SharedIndexInformer) copyConfigMap(object *wire.Object, listLength int) any {
	shared := i.Read(object, listLength)
	copyable, ok := shared.(runtime.Object)
	if !ok {
		return i.encoder.valueOf(object)
	}

	// A copy does not point to the shared value. If a collection freed that, the next list
	// would decode all strings again while this one still holds them. A Get is left out,
	// because it repeats the strings of only one object.
	copied := copyable.DeepCopyObject()
	if listLength != decoded.NoList {
		keepAliveWithData(copied, shared)
	}
	return copied
}

// keepAliveWithData keeps value from being freed before the data of a ConfigMap. The ConfigMap
// itself would not do, because a list holds its items by value.
func keepAliveWithData(configMap runtime.Object, value any) {
	var data any
	switch m := configMap.(type) {
	case *corev1.ConfigMap:
		data = m.Data
	case *unstructured.Unstructured:
		data = m.Object["data"]
	}

	if v := reflect.ValueOf(data); v.Kind() == reflect.Map && v.Len() > 0 {
		goruntime.AddCleanup((*byte)(v.UnsafePointer()), func(any) {}, value)
	}
}

// keepDecoded returns an object that holds value instead of encoded, its bytes.
func (i *SharedIndexInformer) keepDecoded(encoded *wire.Object, value metav1.Object) *wire.Object {
	header := flat.HeaderOf(value)
	header.UID = types.UID(encoded.UID())
	header.ResourceVersion = encoded.ResourceVersion()

	wrapped := i.encoder.codec.WrapWithDigest(header, value)
	wrapped.StandInFor(encoded)
	return wrapped
}

func (i *SharedIndexInformer) hasConfigMaps() bool { return i.Kind().GVK.GroupKind() == configMapKind }

// hasSecrets reports whether the informer is known to be for Secrets. If the
// example is unstructured or metadata and names no kind, that becomes known
// only when the first request reveals the resource.
func (i *SharedIndexInformer) hasSecrets() bool {
	kind := i.Kind()
	return kind.GVK.GroupKind() == secretKind ||
		kind.GVR.GroupResource() == schema.GroupResource{Resource: "secrets"}
}

// namesKind reports whether a value is unstructured and has a kind.
func namesKind(value any, kind schema.GroupKind) bool {
	object, ok := value.(runtime.Unstructured)
	return ok && object.GetObjectKind().GroupVersionKind().GroupKind() == kind
}
