package object

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// Version is one object at one resourceVersion. It caches its encodings, so
// that all requests and watches share them. Once it is stored, its content does
// not change and it is safe for concurrent use.
//
// A Version can be packed to save memory. It then drops the decoded object, and
// keeps only a copy of the metadata and the protobuf encoding. Packing takes
// two steps. The metadata must be copied before the Version is stored, because
// readers use it without a lock from then on. The encoding can be made only
// afterwards, because it contains the resourceVersion, which the store assigns:
//
//	v.PrepareForPack()
//	// Commit v to the store, which calls SetResourceVersion.
//	v.Pack()
type Version struct {
	kind *kind.Kind

	// object is the decoded object, or nil once v is packed. It is atomic because
	// Pack clears it while readers may be using v.
	object atomic.Pointer[runtime.Object]

	// meta is the object's metadata, which is available even if v is packed. It
	// points into the object until PrepareForPack replaces it with a copy.
	meta metav1.Object

	// The encodings and the values for field selectors are computed on first use.
	// They must not be asked for while the object can still change.
	json     lazyEncoding
	protobuf lazyEncoding
	fields   func() fields.Set

	// conversions caches the results of ConvertTo, at most one for each API
	// version. Readers take no lock, so the slice is replaced and never changed
	// in place.
	conversions atomic.Pointer[[]*Version]
}

// lazyEncoding is one encoding of a version, made when it is first needed.
type lazyEncoding struct {
	once sync.Once
	data []byte
	err  error
}

// encodeOnce encodes v on the first call, and returns that result from then on.
func (e *lazyEncoding) encodeOnce(
	v *Version, encode func(runtime.Object) ([]byte, error),
) ([]byte, error) {
	e.once.Do(func() { e.data, e.err = encode(v.Object()) })
	return e.data, e.err
}

// New returns a version that holds obj, an object of kind k. It takes ownership
// of obj.
func New(k *kind.Kind, obj runtime.Object) *Version {
	accessor, err := meta.Accessor(obj)
	if err != nil {
		// Every registered kind has metadata.
		panic("object: an object without metadata: " + err.Error())
	}

	// Typed objects are kept without apiVersion and kind, as they appear in
	// lists.
	if !k.IsUnstructured() {
		obj.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	}

	v := &Version{kind: k, meta: accessor}
	v.object.Store(&obj)
	v.fields = sync.OnceValue(func() fields.Set {
		return fieldValues(v.kind, v.Object(), v.meta)
	})
	return v
}

// SetResourceVersion sets the resourceVersion. The store calls it before v can
// be read.
func (v *Version) SetResourceVersion(version uint64) {
	text := strconv.FormatUint(version, 10)
	v.meta.SetResourceVersion(text)

	// After PrepareForPack, the object has metadata of its own to update.
	if obj := v.object.Load(); obj != nil {
		if accessor, err := meta.Accessor(*obj); err == nil && accessor != v.meta {
			accessor.SetResourceVersion(text)
		}
	}
}

// PrepareForPack makes it possible to Pack v later. It must be called before v
// is stored. It does nothing for a kind without a protobuf encoding.
func (v *Version) PrepareForPack() {
	obj := *v.object.Load()
	if !v.kind.HasProtobuf() {
		return
	}

	// A pointer to the metadata inside the object would keep the whole object in
	// memory, so v.meta gets a copy.
	if field := reflect.ValueOf(obj).Elem().FieldByName("ObjectMeta"); field.IsValid() {
		if m, ok := field.Interface().(metav1.ObjectMeta); ok {
			v.meta = &m
		}
	}
}

// Pack encodes v and releases the decoded object, which needs several times the
// memory. It has no effect unless PrepareForPack was called and the object can
// be encoded as protobuf.
func (v *Version) Pack() {
	obj := v.object.Load()
	if obj == nil {
		return
	}

	// Releasing the object would free nothing while v.meta points into it.
	if accessor, err := meta.Accessor(*obj); err != nil || accessor == v.meta {
		return
	}

	if _, err := v.Protobuf(v.kind); err == nil {
		v.object.Store(nil)
	}
}

// Kind returns the kind of the object.
func (v *Version) Kind() *kind.Kind { return v.kind }

// Object returns the object, which must not be changed. A packed version
// decodes it on every call.
func (v *Version) Object() runtime.Object {
	if obj := v.object.Load(); obj != nil {
		return *obj
	}

	// Pack cached the encoding before it dropped the object, so this call does not
	// lead back here.
	raw, err := v.Protobuf(v.kind)
	obj := v.kind.New()
	if err == nil {
		// Only kinds that have this method are packed.
		err = obj.(interface{ Unmarshal([]byte) error }).Unmarshal(raw)
	}
	if err != nil {
		panic(fmt.Sprintf("object: an encoded %s does not decode: %v", v.kind.GVK.Kind, err))
	}
	return obj
}

// Meta returns the object's metadata, which must not be changed.
func (v *Version) Meta() metav1.Object { return v.meta }

// Copy returns a copy of the object that the caller may change.
func (v *Version) Copy() runtime.Object {
	if obj := v.object.Load(); obj != nil {
		return (*obj).DeepCopyObject()
	}
	return v.Object() // decoded for this caller alone
}

// WithResourceVersion returns a copy of v with another resourceVersion.
func (v *Version) WithResourceVersion(version string) *Version {
	other := New(v.kind, v.Copy())
	other.meta.SetResourceVersion(version)
	return other
}

// Labels returns the labels, to be matched against a selector.
func (v *Version) Labels() labels.Set { return v.meta.GetLabels() }

// Fields returns the fields that a field selector can name.
func (v *Version) Fields() fields.Set { return v.fields() }

// isStoredAs reports whether readers of kind k get the stored object as it is.
// A kind without a CustomResourceDefinition (CRD) has only one API version.
// A change of a CRD replaces its Kind values while its objects stay, so these
// may have another storage version or schema than k.
func (v *Version) isStoredAs(k *kind.Kind) bool {
	return k.Definition == "" || k == v.kind
}

// ConvertTo returns v in another API version, k, which must belong to the same
// kind as v. The result is cached, and is v itself if no conversion is needed.
// As in the API, it gets only the defaults of the version in which it is stored.
func (v *Version) ConvertTo(k *kind.Kind) *Version {
	if v.isStoredAs(k) {
		return v
	}

	var cached []*Version
	if p := v.conversions.Load(); p != nil {
		cached = *p
	}
	for _, converted := range cached {
		if converted.kind == k {
			return converted
		}
	}

	converted := New(k, k.Convert(v.Object()))

	// An entry with the same GVK is left over from an earlier state of the CRD.
	isOutdated := func(other *Version) bool { return other.kind.GVK == k.GVK }
	next := slices.DeleteFunc(slices.Clone(cached), isOutdated)
	next = append(next, converted)

	// Concurrent calls may overwrite each other's entries. That only costs
	// another conversion.
	v.conversions.Store(&next)
	return converted
}

// JSON returns the object converted to kind k, as JSON without a final newline.
// An object with a Go type lacks apiVersion and kind; see AppendTypedJSON.
func (v *Version) JSON(k *kind.Kind) ([]byte, error) {
	converted := v.ConvertTo(k)
	return converted.json.encodeOnce(converted, encodeJSON)
}

// CheckEncodable returns an error if a version that is not stored yet cannot be
// encoded. It tries JSON, and protobuf if the kind supports it.
func (v *Version) CheckEncodable() error {
	if _, err := encodeJSON(v.Object()); err != nil {
		return err
	}
	if !v.kind.HasProtobuf() {
		return nil
	}
	_, err := v.UncachedProtobuf()
	return err
}

// UncachedProtobuf returns the protobuf message of a version that is not stored
// yet and may still change.
func (v *Version) UncachedProtobuf() ([]byte, error) { return encodeProtobuf(v.Object()) }

// Protobuf returns the object converted to kind k, as a protobuf message
// without an envelope. It returns ErrNoProtobuf if the kind has no such
// encoding.
func (v *Version) Protobuf(k *kind.Kind) ([]byte, error) {
	converted := v.ConvertTo(k)
	return converted.protobuf.encodeOnce(converted, encodeProtobuf)
}
