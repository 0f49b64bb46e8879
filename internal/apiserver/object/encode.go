package object

import (
	"encoding/json"
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// This file encodes objects for responses. An object with a Go type is encoded
// in the bare form that it has inside a list, without apiVersion and kind, and
// Version caches those bytes. A response or watch event that contains a single
// object needs the two fields. AppendTypedJSON and AppendEnvelopeHeader add
// them, so that the object need not be encoded a second time.

// ErrNoProtobuf is returned for an object that has no protobuf encoding.
var ErrNoProtobuf = errors.New("object: no protobuf encoding")

// ProtobufMagic begins every protobuf document of the API.
const ProtobufMagic = "k8s\x00"

func encodeJSON(obj runtime.Object) ([]byte, error) { return json.Marshal(obj) }

// encodeProtobuf returns the bare protobuf message of obj, or ErrNoProtobuf.
func encodeProtobuf(obj runtime.Object) ([]byte, error) {
	message, ok := obj.(interface{ Marshal() ([]byte, error) })
	if !ok {
		return nil, ErrNoProtobuf
	}
	return message.Marshal()
}

// AppendTypedJSON appends the JSON object bare to dst, with kind and apiVersion
// as its first fields. bare must begin with a brace, and must not have these
// two fields already.
//
//	{"spec":{}}   becomes   {"kind":"Pod","apiVersion":"v1","spec":{}}
func AppendTypedJSON(dst []byte, gvk schema.GroupVersionKind, bare []byte) []byte {
	dst = append(dst, `{"kind":"`...)
	dst = append(dst, gvk.Kind...)
	dst = append(dst, `","apiVersion":"`...)
	dst = append(dst, gvk.GroupVersion().String()...)
	dst = append(dst, '"')

	// The fields of bare follow, without its opening brace.
	if len(bare) > len(`{}`) {
		dst = append(dst, ',')
	}
	return append(dst, bare[1:]...)
}

// The protobuf field numbers of runtime.Unknown and runtime.TypeMeta.
const (
	unknownTypeMeta = 1
	unknownRaw      = 2

	typeMetaAPIVersion = 1
	typeMetaKind       = 2
)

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
	typeSize := protowire.SizeTag(typeMetaAPIVersion) + protowire.SizeBytes(len(apiVersion)) +
		protowire.SizeTag(typeMetaKind) + protowire.SizeBytes(len(gvk.Kind))

	dst = append(dst, ProtobufMagic...)

	dst = protowire.AppendTag(dst, unknownTypeMeta, protowire.BytesType)
	dst = protowire.AppendVarint(dst, uint64(typeSize))
	dst = protowire.AppendTag(dst, typeMetaAPIVersion, protowire.BytesType)
	dst = protowire.AppendString(dst, apiVersion)
	dst = protowire.AppendTag(dst, typeMetaKind, protowire.BytesType)
	dst = protowire.AppendString(dst, gvk.Kind)

	dst = protowire.AppendTag(dst, unknownRaw, protowire.BytesType)
	return protowire.AppendVarint(dst, uint64(size))
}

// PartialMetadata returns only the metadata of an object, as the API does for a
// request for PartialObjectMetadata. The result shares its maps and slices with
// m.
func PartialMetadata(m metav1.Object) *metav1.PartialObjectMetadata {
	partial := meta.AsPartialObjectMetadata(m)
	partial.TypeMeta = metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadata"}
	return partial
}
