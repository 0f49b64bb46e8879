package dropin

import (
	"errors"
	"fmt"
	"reflect"
	goruntime "runtime"
	"strings"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/gocampus/hark/internal/encoding/chunk"
	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// encoder holds the state for turning decoded objects into stored ones. An
// object passes through three steps, all within toStored:
//
//  1. The user's transform changes it.
//  2. The result becomes bytes. These are the server's own protobuf if that is certain
//     to yield the result again. Otherwise codec writes the flat form (see package
//     flat), which mirrors the Go value, because a transform may set fields that JSON
//     and protobuf omit. JSON is never kept, because it is slow to decode.
//  3. compactor shrinks these bytes. If it refuses them, the value stays decoded.
//
// Encoding requires the lock SharedIndexInformer.transforming. Readers do not
// take that lock: they use only plan and codec, to decode.
type encoder struct {
	valueType reflect.Type   // the example's type; values of other types stay decoded
	plan      *protobuf.Plan // nil unless the store may keep protobuf
	codec     *flat.Codec    // nil if all values stay decoded
	cutter    wire.Cutter
	compactor *wire.Compactor

	// metadataKind is set if the values are PartialObjectMetadata. It is their kind, which
	// their protobuf lacks, and may be empty.
	metadataKind *schema.GroupVersionKind

	// hasKeptDecoded is set by logDecoded, once a value has stayed decoded.
	hasKeptDecoded *atomic.Bool
}

// newEncoder returns an encoder for values of the example's type. kind is Direct.Kind.
func newEncoder(example runtime.Object, kind schema.GroupVersionKind) encoder {
	e := encoder{
		valueType:      reflect.TypeOf(example),
		compactor:      new(wire.Compactor),
		hasKeptDecoded: new(atomic.Bool),
	}
	if _, hasMetadata := example.(metav1.Object); !hasMetadata || e.valueType.Kind() != reflect.Pointer {
		return e
	}
	e.codec = flat.NewCodec(e.valueType)

	if plan := protobuf.PlanFor(e.valueType.Elem()); plan.IsObject() && plan.IsBuiltIn() {
		e.plan = plan
	}
	if _, isMetadata := example.(*metav1.PartialObjectMetadata); isMetadata {
		e.metadataKind = &kind
	}
	return e
}

// mayKeep reports whether the store may keep the bytes of an object that has arrived. The
// response to a write has the whole object, even if the informer is only for its metadata.
func (e *encoder) mayKeep(object *wire.Object) bool {
	if e.metadataKind != nil {
		return object.HasOnlyMetadata()
	}
	return e.plan != nil && object.Encoding() == wire.Protobuf
}

// decodeWire decodes protobuf, which requires e.plan. The value is returned even with an
// error.
func (e *encoder) decodeWire(raw []byte, strings *chunk.Strings) (metav1.Object, error) {
	value := reflect.New(e.valueType.Elem()).Interface()
	if e.metadataKind != nil {
		value.(*metav1.PartialObjectMetadata).SetGroupVersionKind(*e.metadataKind)
	}
	return value.(metav1.Object), e.plan.Decode(raw, value.(protobuf.Message), strings)
}

// valueOf returns the value of a stored object. That is a new one, unless the object
// stays decoded. Protobuf was decoded or checked when it arrived, so there is no error.
func (e *encoder) valueOf(object *wire.Object) any {
	if value := flat.Unwrap(object); value != nil {
		return value
	}
	if object.Encoding() == wire.Flat {
		return e.codec.Decode(object)
	}

	var decoded metav1.Object
	object.WithBytesToDecode(func(raw []byte, strings *chunk.Strings) {
		decoded, _ = e.decodeWire(raw, strings)
	})

	// A handler puts these strings into its queue. The store keeps its own anyway, whereas
	// each decoded one would hold a whole chunk there.
	if k := object.Key(); k.Name == decoded.GetName() && k.Namespace == decoded.GetNamespace() {
		decoded.SetName(k.Name)
		decoded.SetNamespace(k.Namespace)
	}
	return decoded
}

// isSameState reports whether two stored objects are one version with equal values. Such
// a version must keep its pointer, although a list, a watch and the response to a write
// may deliver it in different bytes, for example as JSON and as protobuf.
func (e *encoder) isSameState(a, b *wire.Object) bool {
	if a.Version() != b.Version() || a.UID() != b.UID() {
		return false
	}

	switch {
	case a.Equal(b):
		return true
	case flat.Unwrap(a) != nil || flat.Unwrap(b) != nil:
		digest := e.digestOf(a)
		return digest != 0 && digest == e.digestOf(b)
	case a.Encoding() == wire.Flat && b.Encoding() == wire.Flat:
		return false // equal values have equal flat forms
	}
	return reflect.DeepEqual(e.valueOf(a), e.valueOf(b))
}

// digestOf returns the digest of a stored object's value, or 0 if there is none. It does not
// read a value that stays decoded.
func (e *encoder) digestOf(object *wire.Object) uint64 {
	if flat.Unwrap(object) != nil {
		return flat.WrappedDigest(object)
	}
	return e.codec.Digest(e.valueOf(object).(metav1.Object))
}

var (
	// errPanicked is the result of a panic that did not end the process.
	errPanicked = errors.New("the transform has panicked")

	// errTransform wraps an error that the transform returned.
	errTransform = errors.New("transform")
)

// toStored runs the transform on a value that has arrived, and returns the result
// in the form that the store keeps, with the server's UID and resourceVersion.
func (i *SharedIndexInformer) toStored(received receivedObject) (object *wire.Object, err error) {
	if received.unchanged != nil {
		return received.unchanged, nil
	}

	i.transforming.lock()
	defer i.transforming.unlock()

	// If ReallyCrash is off, HandleCrash swallows a panic, and this error
	// remains.
	defer utilruntime.HandleCrash()
	err = errPanicked
	object, err = i.transformAndEncode(received)
	return object, err
}

// transformAndEncode does the work of toStored. The caller holds i.transforming.
func (i *SharedIndexInformer) transformAndEncode(received receivedObject) (*wire.Object, error) {
	value := received.value
	if value == nil && received.encoded != nil { // see source.checkOnly
		return i.compact(received.encoded, nil, received.long), nil
	}

	sent, err := meta.Accessor(value)
	if err != nil {
		return nil, err
	}

	// The transform may clear the UID and the resourceVersion, but the store
	// needs them to tell which of two states of an object is newer.
	uid := sent.GetUID()
	version := sent.GetResourceVersion()

	if i.transform != nil {
		value, err = i.transforming.call(i.transform, value)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errTransform, err)
		}
	}
	result, err := meta.Accessor(value)
	if err != nil {
		return nil, fmt.Errorf("the transform has returned a %T: %w", value, err)
	}

	// Readers may get this very value, so client-go's mutation detector must know
	// it.
	i.mutations.AddObject(value)
	if encoded := i.wireFormOf(value, received); encoded != nil {
		return i.compact(encoded, value, received.long), nil
	}

	header := flat.HeaderOf(result)
	header.UID = uid
	header.ResourceVersion = version
	return i.encode(header, value), nil
}

// wireFormOf returns the bytes that have arrived if they are certain to yield value, the
// result of the transform. It removes their managedFields if value has none. Otherwise
// it returns nil. The caller holds i.transforming.
func (i *SharedIndexInformer) wireFormOf(value any, received receivedObject) *wire.Object {
	e := &i.encoder
	encoded := received.encoded
	if encoded == nil || reflect.TypeOf(value) != e.valueType {
		return nil
	}

	// Decoding gives metadata its kind, which Matches does not expect. So it would accept
	// only a value whose kind the transform has removed.
	addsKind := e.metadataKind != nil && !e.metadataKind.Empty()
	if addsKind && i.transformEffect == mayChangeAnything {
		return nil
	}

	if received.hasManagedFields && value.(metav1.Object).GetManagedFields() == nil {
		encoded = e.cutter.Cut(encoded)
	}

	isExact := true
	if i.transformEffect == mayChangeAnything {
		encoded.WithBytes(func(raw []byte) { isExact = e.plan.Matches(raw, value.(protobuf.Message)) })
	}
	if !isExact {
		return nil
	}
	return encoded
}

// encode returns the stored form of a value, which is normally its compact flat form.
// If encoding and decoding would change the value, the result holds the Go
// value itself instead. header is the metadata that the store may read without
// decoding. The caller holds i.transforming.
func (i *SharedIndexInformer) encode(header metav1.ObjectMeta, value any) *wire.Object {
	e := &i.encoder
	encoded, long := e.flatten(header, value)
	if encoded == nil {
		i.logDecoded("it has another type than the informer, " +
			"or a part that cannot be copied, such as a private pointer")
		return flat.Wrap(header, value)
	}
	if !e.copiesExactly(header, value, encoded) {
		i.logDecoded("its DeepCopyObject makes no exact copy")
		return flat.Wrap(header, value)
	}
	return i.compact(encoded, value, long)
}

// compact returns the object that the store keeps for encoded, the bytes of value.
// value is nil if they have not been decoded. The caller holds i.transforming.
func (i *SharedIndexInformer) compact(encoded *wire.Object, value any, long flat.Long) *wire.Object {
	e := &i.encoder

	// An unchanged object, as in a relist, needs no second copy.
	stored := i.core.Store().GetStored(encoded.Key())
	if stored != nil && e.isSameState(stored, encoded) {
		return stored
	}

	i.mark(encoded, value, long)
	object := e.compactor.CompactOrRefuse(encoded, stored)
	if object == nil {
		if value == nil {
			encoded.WithBytes(func(raw []byte) { value, _ = e.decodeWire(raw, new(chunk.Strings)) })
			i.mutations.AddObject(value)
		}
		return i.keepDecoded(encoded, value.(metav1.Object))
	}
	if value == nil {
		return object
	}

	// Only a value that is decoded from the stored object shares its text with it. But
	// an unknown transform may have kept the pointer, and expect to meet it again.
	if object.SharesText() && i.transformEffect != mayChangeAnything {
		value = i.Share(object)
	}

	// Index functions and handlers are about to ask for the decoded value, so
	// hand it to i.values now and spare them the decoding. Share cannot fail,
	// because this function does not. If the previous version was read so often
	// that it stayed decoded, PassOn keeps the new one decoded too.
	_, _ = i.values.Share(object, func(*wire.Object) (any, error) { return value, nil })
	if stored != nil {
		i.values.PassOn(stored, object)
	}
	goruntime.KeepAlive(value)
	return object
}

// flatten returns the flat form of a value, or nil if it has none.
func (e *encoder) flatten(header metav1.ObjectMeta, value any) (*wire.Object, flat.Long) {
	if e.codec == nil || reflect.TypeOf(value) != e.valueType {
		return nil, flat.Long{}
	}
	return e.codec.EncodeWith(header, value.(metav1.Object))
}

// copiesExactly reports whether the DeepCopyObject method of a value makes an
// exact copy. Without Hark, a reader that wants a copy gets the result of that
// method. With Hark it may get the value decoded from its flat form, so the two
// must be equal, but a handwritten method may leave fields out. The methods of
// Kubernetes' own types are generated, and need no check.
func (e *encoder) copiesExactly(header metav1.ObjectMeta, value any, encoded *wire.Object) bool {
	if strings.HasPrefix(e.valueType.Elem().PkgPath(), "k8s.io/") {
		return true
	}
	copied, _ := e.flatten(header, value.(runtime.Object).DeepCopyObject())
	return copied != nil && copied.Equal(encoded)
}

// logDecoded logs why a value is stored decoded, but only for the first such
// value. The caller holds i.transforming.
func (i *SharedIndexInformer) logDecoded(reason string) {
	if !i.encoder.hasKeptDecoded.Swap(true) {
		i.logger().Info("An object stays decoded as in client-go, so it saves no memory; "+
			"further ones are not logged", "reason", reason)
	}
}
