package dropin

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// The compactor treats Secrets, text and payloads in ways of their own, but sees only
// bytes. This file tells it which is which, and keeps decoded what it refuses.

var (
	secretKind    = schema.GroupKind{Kind: "Secret"}
	configMapKind = schema.GroupKind{Kind: "ConfigMap"}
)

// mark tells the compactor what the bytes of value mean. It marks Secrets, which must not
// share bytes with objects of other namespaces, objects that are worth compressing, and
// payloads. value may be nil unless markNeedsValue.
func (i *SharedIndexInformer) mark(encoded *wire.Object, value any, long flat.Long) {
	if i.hasSecrets() || namesKind(value, secretKind) {
		encoded.MarkSecret()
	}
	if isText(encoded, long) {
		encoded.MarkText()
	}

	if i.hasConfigMaps() || namesKind(value, configMapKind) {
		if isText(encoded, long) || hasLongValues(value, encoded.Size()) {
			encoded.MarkConfigMap()
		}
	} else if mayBePayload(encoded, long) && isPayload(value.(metav1.Object), encoded.Size(), long) {
		encoded.MarkPayload()
	}
}

// markNeedsValue reports whether the bytes of an object are not enough for mark.
func (i *SharedIndexInformer) markNeedsValue(encoded *wire.Object, long flat.Long) bool {
	if i.hasConfigMaps() {
		return encoded.Size() >= wire.LongPayload && !isText(encoded, long)
	}
	return mayBePayload(encoded, long)
}

func isText(encoded *wire.Object, long flat.Long) bool { return long.Strings > encoded.Size()/2 }

func mayBePayload(encoded *wire.Object, long flat.Long) bool {
	return encoded.Size() >= wire.LongPayload && long.Strings+long.Bytes >= encoded.Size()*3/4
}

// isPayload reports whether an object is hardly more than long values of its own, as one with
// encrypted settings is. Annotations and managedFields may be just as long, but they often
// repeat the object's fields, which take several times as much memory when they are decoded.
func isPayload(value metav1.Object, size int, long flat.Long) bool {
	length := long.Strings + long.Bytes
	if long.Bytes > 0 {
		for _, entry := range value.GetManagedFields() {
			length -= entry.FieldsV1.Size()
		}
	}

	outsideMetadata := length
	for _, text := range value.GetAnnotations() {
		outsideMetadata -= len(text)
	}

	// kubectl's annotation repeats a payload too, which leaves that less than half.
	return length >= size*3/4 && outsideMetadata > size/3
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
