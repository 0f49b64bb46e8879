package object

import (
	"encoding/json"
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// ErrNoProtobuf is returned for an object that has no protobuf encoding.
var ErrNoProtobuf = errors.New("object: no protobuf encoding")

var emptyKind schema.GroupVersionKind

// ProtobufMagic begins every protobuf document of the API.
const ProtobufMagic = "k8s\x00"

func encodeJSON(obj runtime.Object) ([]byte, error) { return json.Marshal(obj) }

func encodeProtobuf(obj runtime.Object) ([]byte, error) {
	message, ok := obj.(interface{ Marshal() ([]byte, error) })
	if !ok {
		return nil, ErrNoProtobuf
	}
	return message.Marshal()
}

// AppendTypedJSON appends a JSON object with its apiVersion and kind put in
// front; bare must begin with a brace and have no apiVersion and kind.
func AppendTypedJSON(dst []byte, gvk schema.GroupVersionKind, bare []byte) []byte {
	dst = append(dst, `{"kind":"`...)
	dst = append(dst, gvk.Kind...)
	dst = append(dst, `","apiVersion":"`...)
	dst = append(dst, gvk.GroupVersion().String()...)
	dst = append(dst, '"')

	if len(bare) > len(`{}`) {
		dst = append(dst, ',')
	}
	return append(dst, bare[1:]...)
}

// AppendEnvelopeHeader appends the start of a protobuf document, which is a
// runtime.Unknown message behind the magic bytes:
//
//	"k8s\x00"
//	field 1: TypeMeta{1: apiVersion, 2: kind}
//	field 2: the encoded object, of size bytes
//
// The header ends with the length of field 2. The document is complete once the
// caller has appended the object.
func AppendEnvelopeHeader(dst []byte, gvk schema.GroupVersionKind, size int) []byte {
	apiVersion := gvk.GroupVersion().String()
	typeSize := protowire.SizeTag(1) + protowire.SizeBytes(len(apiVersion)) +
		protowire.SizeTag(2) + protowire.SizeBytes(len(gvk.Kind))

	dst = append(dst, ProtobufMagic...)

	// Field 1 is the TypeMeta.
	dst = protowire.AppendTag(dst, 1, protowire.BytesType)
	dst = protowire.AppendVarint(dst, uint64(typeSize))
	dst = protowire.AppendTag(dst, 1, protowire.BytesType)
	dst = protowire.AppendString(dst, apiVersion)
	dst = protowire.AppendTag(dst, 2, protowire.BytesType)
	dst = protowire.AppendString(dst, gvk.Kind)

	// The content of field 2 is left to the caller.
	dst = protowire.AppendTag(dst, 2, protowire.BytesType)
	return protowire.AppendVarint(dst, uint64(size))
}

// PartialMetadata returns only the metadata of an object, as the API does for a
// request for PartialObjectMetadata.
func PartialMetadata(m metav1.Object) *metav1.PartialObjectMetadata {
	return &metav1.PartialObjectMetadata{
		TypeMeta: metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadata"},
		ObjectMeta: metav1.ObjectMeta{
			Name:                       m.GetName(),
			GenerateName:               m.GetGenerateName(),
			Namespace:                  m.GetNamespace(),
			UID:                        m.GetUID(),
			ResourceVersion:            m.GetResourceVersion(),
			Generation:                 m.GetGeneration(),
			CreationTimestamp:          m.GetCreationTimestamp(),
			DeletionTimestamp:          m.GetDeletionTimestamp(),
			DeletionGracePeriodSeconds: m.GetDeletionGracePeriodSeconds(),
			Labels:                     m.GetLabels(),
			Annotations:                m.GetAnnotations(),
			OwnerReferences:            m.GetOwnerReferences(),
			Finalizers:                 m.GetFinalizers(),
			ManagedFields:              m.GetManagedFields(),
		},
	}
}
