package kind

import (
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// Kind is one served version of one kind. It does not change after it was added
// to a Registry.
type Kind struct {
	GVK        schema.GroupVersionKind
	Plural     string
	Singular   string
	Short      []string
	Categories []string
	Namespaced bool

	// Status is true if there is a status subresource. The main resource then
	// ignores changes of the status, and the subresource all other changes.
	Status bool
	// Generation is true if metadata.generation counts changes of the spec.
	Generation bool
	// Scale is the scale subresource, or nil.
	Scale *Scale

	// Extra lists the subresources other than status and scale.
	Extra []Subresource

	// Verbs lists the verbs of the main resource. If it is nil, all are
	// supported.
	Verbs []string

	// Columns of a Table response for a custom resource; nil means NAME and AGE.
	Columns []Column
	// Schema is the OpenAPI schema of a custom resource, in decoded JSON; nil when
	// there is none.
	Schema map[string]any
	// SelectableFields are JSON paths that field selectors may name, for a
	// custom resource: "spec.colour".
	SelectableFields []string

	// Hub is the version that custom resources are stored as. It is nil if they
	// are stored as this kind. FromHub and ToHub convert objects and do not
	// change their argument. A kind that is stored has a FromHub if its objects
	// may have been stored as another kind.
	Hub     *Kind
	FromHub func(runtime.Object) (runtime.Object, error)
	ToHub   func(runtime.Object) (runtime.Object, error)

	// Custom is true for kinds defined by a CustomResourceDefinition.
	Custom bool
	// Definition is the UID of that CustomResourceDefinition; "" for a kind that was
	// registered otherwise.
	Definition types.UID
	// Unserved kinds exist for storage only.
	Unserved bool
	// Warning is sent with all responses; "" for none.
	Warning string

	typ  reflect.Type  // of the struct; nil for unstructured kinds
	gone chan struct{} // closed when the kind is removed
}

// Scale says where the fields of the scale subresource are, as JSON paths
// without the leading dot: "spec.replicas".
type Scale struct{ Spec, Status, Selector string }

// Column is an additionalPrinterColumn of a CustomResourceDefinition.
type Column struct {
	Name, Type, Format, Description, JSONPath string
	Priority                                  int32
}

// Resource returns group and plural, for error messages.
func (k *Kind) Resource() schema.GroupResource {
	return schema.GroupResource{Group: k.GVK.Group, Resource: k.Plural}
}

// GVR returns group, version and plural.
func (k *Kind) GVR() schema.GroupVersionResource {
	return k.GVK.GroupVersion().WithResource(k.Plural)
}

// StorageName returns the name under which the objects are stored. Versions of one
// kind share it.
func (k *Kind) StorageName() string {
	if k.Hub != nil {
		return k.Hub.StorageName()
	}
	return k.Resource().String()
}

// StorageKind returns the kind that objects are stored as.
func (k *Kind) StorageKind() *Kind {
	if k.Hub != nil {
		return k.Hub
	}
	return k
}

// Removed returns a channel that is closed when the kind is no longer served.
func (k *Kind) Removed() <-chan struct{} { return k.gone }

// IsUnstructured reports whether objects are kept as *unstructured.Unstructured.
func (k *Kind) IsUnstructured() bool { return k.typ == nil }

// HasProtobuf reports whether objects have a protobuf encoding.
func (k *Kind) HasProtobuf() bool {
	if k.typ == nil {
		return false
	}
	return reflect.PointerTo(k.typ).Implements(protobufMessage)
}

var protobufMessage = reflect.TypeFor[interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}]()

// Type returns the struct of a typed kind, nil for an unstructured one.
func (k *Kind) Type() reflect.Type { return k.typ }

// New returns an empty object. Its apiVersion and kind are set only if it is
// unstructured, as with the items of a real server's lists.
func (k *Kind) New() runtime.Object {
	if k.typ != nil {
		return reflect.New(k.typ).Interface().(runtime.Object)
	}
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(k.GVK)
	return u
}

// SetType makes the kind typed: prototype is a pointer to its struct.
func (k *Kind) SetType(prototype runtime.Object) { k.typ = reflect.TypeOf(prototype).Elem() }
