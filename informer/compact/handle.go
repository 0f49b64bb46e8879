package compact

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/informer/flat"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

type object interface {
	metav1.Object
	runtime.Object
}

// codec converts between bytes and one Go type.
type codec struct {
	pointer reflect.Type
	gvk     schema.GroupVersionKind // of decoded objects; client-go leaves it empty in typed ones
	flat    *flat.Codec             // nil unless the type is a custom one
}

func newCodec(example runtime.Object) (*codec, error) {
	c := &codec{pointer: reflect.TypeOf(example)}
	switch example.(type) {
	case *unstructured.Unstructured, *metav1.PartialObjectMetadata:
		c.gvk = example.GetObjectKind().GroupVersionKind()
		if c.gvk.Empty() {
			return nil, errors.New("the example object does not name its kind")
		}
		return c, nil
	case object:
		if c.pointer.Kind() == reflect.Pointer && c.isBuiltIn() {
			return c, nil
		}
		return newCustomCodec(c.pointer)
	}
	return nil, errors.New("the type does not implement metav1.Object")
}

// isBuiltIn reports whether the objects have a type of k8s.io/api.
func (c *codec) isBuiltIn() bool { return strings.HasPrefix(c.pointer.Elem().PkgPath(), "k8s.io/api/") }

func (c *codec) isUnstructured() bool {
	return c.pointer == reflect.TypeFor[*unstructured.Unstructured]()
}

// isSecret reports whether the objects are Secrets: typed, unstructured or only their metadata.
func (c *codec) isSecret() bool {
	return c.pointer == reflect.TypeFor[*corev1.Secret]() || c.gvk.GroupKind() == schema.GroupKind{Kind: "Secret"}
}

// isConfigMap reports whether the objects are ConfigMaps, in any of these forms.
func (c *codec) isConfigMap() bool {
	return c.pointer == reflect.TypeFor[*corev1.ConfigMap]() || c.gvk.GroupKind() == schema.GroupKind{Kind: "ConfigMap"}
}

// isOwnType reports whether obj has the codec's type, and is not nil.
func (c *codec) isOwnType(obj any) bool {
	return reflect.TypeOf(obj) == c.pointer && !reflect.ValueOf(obj).IsNil()
}

func (c *codec) newObject() object { return reflect.New(c.pointer.Elem()).Interface().(object) }

// message is a type with generated code for protobuf.
type message interface{ Marshal() ([]byte, error) }

// encode returns a handle that decodes to exactly obj, or nil if there is none.
func (c *codec) encode(obj any) *handle {
	if !c.isOwnType(obj) {
		return nil
	}
	if c.isCustom() {
		return c.encodeCustom(obj.(object))
	}
	h := &handle{codec: c}
	encoding, marshal := wire.JSON, func() ([]byte, error) { return json.Marshal(obj) }
	if _, ok := obj.(message); ok {
		encoding = wire.Protobuf
		marshal = obj.(object).DeepCopyObject().(message).Marshal // it writes into each Quantity
		isEmpty := func(m map[string]string) bool { return m != nil && len(m) == 0 }
		h.empty.labels = isEmpty(obj.(object).GetLabels())
		h.empty.annotations = isEmpty(obj.(object).GetAnnotations())
	}
	raw, err := marshal()
	if err != nil {
		return nil
	}
	bytes, err := wire.NewObject(encoding, raw)
	if err != nil {
		return nil
	}
	h.bytes.Store(bytes)
	decoded, err := h.decode(bytes)
	if err != nil || !reflect.DeepEqual(decoded, obj) {
		return nil
	}
	h.share(decoded)
	return h
}

// handle stands for one version of an object in client-go's queue and store. Its bytes have been
// decoded once without an error.
type handle struct {
	// bytes becomes nil after pinned is set, so that an object is not stored twice.
	bytes atomic.Pointer[wire.Object]
	codec *codec
	// untransformed marks an item of a list that waits for the user's transform.
	untransformed bool
	// empty has the maps that are empty but not nil. Transforms often leave them, and protobuf loses them.
	empty struct{ labels, annotations bool }
	// copiesExactly is set by copyCustom. DeepCopyObject of a custom type has then returned an equal object.
	copiesExactly atomic.Bool

	indexed atomic.Pointer[indexEntry]
	pinned  atomic.Pointer[object]

	mu      sync.Mutex
	decoded weak.Pointer[byte] // to the shared object, whose type is known only at run time
}

var _ object = (*handle)(nil)

// indexEntry is a linked list of the results of index functions.
type indexEntry struct {
	f      *cache.IndexFunc
	values []string
	next   *indexEntry
}

// indexValues remembers the result of f, because the store asks again at each update and relist.
func (h *handle) indexValues(f *cache.IndexFunc) ([]string, error) {
	first := h.indexed.Load()
	for e := first; e != nil; e = e.next {
		if e.f == f {
			return e.values, nil
		}
	}
	values, err := (*f)(h.shared())
	if err == nil && h.pinned.Load() == nil {
		h.indexed.CompareAndSwap(first, &indexEntry{f, values, first})
	}
	return values, err
}

func (h *handle) decode(bytes *wire.Object) (object, error) {
	if h.codec.isCustom() {
		return h.codec.flat.Decode(bytes).(object), nil
	}
	obj := h.codec.newObject()
	if err := (kube.Kind{GVK: h.codec.gvk}).Decode((*watch.Object)(bytes), obj); err != nil {
		return nil, err
	}
	if h.codec.gvk.Empty() {
		obj.GetObjectKind().SetGroupVersionKind(h.codec.gvk)
	}
	if h.empty.labels {
		obj.SetLabels(map[string]string{})
	}
	if h.empty.annotations {
		obj.SetAnnotations(map[string]string{})
	}
	return obj, nil
}

// decodeAgain cannot fail for any input: the same bytes were decoded on arrival.
func (h *handle) decodeAgain(bytes *wire.Object) object {
	obj, err := h.decode(bytes)
	if err != nil {
		panic("compact: stored bytes have changed: " + err.Error())
	}
	return obj
}

// loadOrCreate returns the shared object. If that has been freed, it shares the result of create.
func (h *handle) loadOrCreate(create func() object) object {
	if pinned := h.pinned.Load(); pinned != nil {
		return *pinned
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.decoded.Value(); p != nil {
		return reflect.NewAt(h.codec.pointer.Elem(), unsafe.Pointer(p)).Interface().(object)
	}
	obj := create()
	if obj != nil {
		h.decoded = weak.Make((*byte)(reflect.ValueOf(obj).UnsafePointer()))
	}
	return obj
}

// shared returns the read-only object of all users.
func (h *handle) shared() object {
	bytes := h.bytes.Load() // if it is nil, the pinned object is shared
	return h.loadOrCreate(func() object { return h.decodeAgain(bytes) })
}

// share offers obj, which may be nil, as the shared object. It returns the one that is shared now.
func (h *handle) share(obj object) object { return h.loadOrCreate(func() object { return obj }) }

// pin is like shared, but the object takes the place of the bytes for as long as the handle lives.
func (h *handle) pin() object {
	if pinned := h.pinned.Load(); pinned != nil {
		return *pinned
	}
	obj := h.shared()
	if h.codec.isBuiltIn() {
		obj = obj.DeepCopyObject().(object) // its slices have no spare capacity, which pays for the handle
	}
	h.pinned.CompareAndSwap(nil, &obj)
	h.bytes.Store(nil)
	h.indexed.Store(nil)
	return *h.pinned.Load()
}

// DeepCopyObject returns a decoded object that the caller owns.
func (h *handle) DeepCopyObject() runtime.Object {
	bytes := h.bytes.Load() // if it is nil, the pinned object is shared
	if obj := h.share(nil); obj != nil {
		return obj.DeepCopyObject()
	}
	if h.codec.isCustom() {
		return h.copyCustom(bytes)
	}
	return h.decodeAgain(bytes)
}

func (h *handle) GetNamespace() string {
	if bytes := h.bytes.Load(); bytes != nil {
		return bytes.Key().Namespace
	}
	return h.pin().GetNamespace()
}

func (h *handle) GetName() string {
	if bytes := h.bytes.Load(); bytes != nil {
		return bytes.Key().Name
	}
	return h.pin().GetName()
}

func (h *handle) GetUID() types.UID {
	if bytes := h.bytes.Load(); bytes != nil {
		return types.UID(bytes.UID())
	}
	return h.pin().GetUID()
}

func (h *handle) GetResourceVersion() string {
	if bytes := h.bytes.Load(); bytes != nil {
		return bytes.ResourceVersion()
	}
	return h.pin().GetResourceVersion()
}

func (h *handle) GetLabels() map[string]string {
	if bytes := h.bytes.Load(); bytes != nil {
		return bytes.Labels().Map()
	}
	return h.pin().GetLabels()
}

// client-go and controller-runtime call none of the other methods today. They decode the object.

func (h *handle) GetObjectKind() schema.ObjectKind   { return h.shared().GetObjectKind() }
func (h *handle) GetGenerateName() string            { return h.shared().GetGenerateName() }
func (h *handle) GetGeneration() int64               { return h.shared().GetGeneration() }
func (h *handle) GetSelfLink() string                { return h.shared().GetSelfLink() }
func (h *handle) GetCreationTimestamp() metav1.Time  { return h.shared().GetCreationTimestamp() }
func (h *handle) GetDeletionTimestamp() *metav1.Time { return h.shared().GetDeletionTimestamp() }
func (h *handle) GetDeletionGracePeriodSeconds() *int64 {
	return h.shared().GetDeletionGracePeriodSeconds()
}
func (h *handle) GetAnnotations() map[string]string              { return h.shared().GetAnnotations() }
func (h *handle) GetFinalizers() []string                        { return h.shared().GetFinalizers() }
func (h *handle) GetOwnerReferences() []metav1.OwnerReference    { return h.shared().GetOwnerReferences() }
func (h *handle) GetManagedFields() []metav1.ManagedFieldsEntry  { return h.shared().GetManagedFields() }
func (h *handle) SetNamespace(v string)                          { h.pin().SetNamespace(v) }
func (h *handle) SetName(v string)                               { h.pin().SetName(v) }
func (h *handle) SetUID(v types.UID)                             { h.pin().SetUID(v) }
func (h *handle) SetResourceVersion(v string)                    { h.pin().SetResourceVersion(v) }
func (h *handle) SetLabels(v map[string]string)                  { h.pin().SetLabels(v) }
func (h *handle) SetGenerateName(v string)                       { h.pin().SetGenerateName(v) }
func (h *handle) SetGeneration(v int64)                          { h.pin().SetGeneration(v) }
func (h *handle) SetSelfLink(v string)                           { h.pin().SetSelfLink(v) }
func (h *handle) SetCreationTimestamp(v metav1.Time)             { h.pin().SetCreationTimestamp(v) }
func (h *handle) SetDeletionTimestamp(v *metav1.Time)            { h.pin().SetDeletionTimestamp(v) }
func (h *handle) SetDeletionGracePeriodSeconds(v *int64)         { h.pin().SetDeletionGracePeriodSeconds(v) }
func (h *handle) SetAnnotations(v map[string]string)             { h.pin().SetAnnotations(v) }
func (h *handle) SetFinalizers(v []string)                       { h.pin().SetFinalizers(v) }
func (h *handle) SetOwnerReferences(v []metav1.OwnerReference)   { h.pin().SetOwnerReferences(v) }
func (h *handle) SetManagedFields(v []metav1.ManagedFieldsEntry) { h.pin().SetManagedFields(v) }
