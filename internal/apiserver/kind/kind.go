package kind

import (
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// Kind describes one API version of one kind, such as apps/v1 Deployment. It
// comes from the table of built-in kinds, from a CustomResourceDefinition
// (CRD), or from a test that registers it directly.
//
// A Kind must not change once it is in a Registry, because requests read it
// without a lock. When a CRD changes, its kinds are replaced by new ones.
type Kind struct {
	// The names and the scope, as discovery shows them.
	GVK        schema.GroupVersionKind
	Plural     string
	Singular   string
	Short      []string
	Categories []string
	Namespaced bool

	// Verbs lists the verbs of the kind itself, as opposed to its subresources.
	// nil means all verbs; see AllVerbs.
	Verbs []string
	// Generation is true if metadata.generation counts changes of the spec.
	Generation bool
	// Warning, if not empty, is sent to the clients that use this kind, for
	// example because it is deprecated.
	Warning string

	// OrphansByDefault is true if a deletion without a propagation policy keeps the
	// object's dependents. For most kinds, the default is Background.
	OrphansByDefault bool
	// OrphanWarning, if not empty, is sent to the clients that rely on that default.
	OrphanWarning string

	// Status is true if there is a status subresource. The main resource then
	// ignores changes of the status, and the subresource those of the spec.
	Status bool
	// Scale describes the scale subresource. It is nil if there is none.
	Scale *Scale
	// Extra lists the subresources other than status and scale.
	Extra []Subresource

	// Custom is true if the kind is not built in, but comes from a CRD or was
	// registered by a test.
	Custom bool

	// The remaining exported fields are set only for kinds that have a CRD.

	// Definition is the UID of the kind's CRD, or "" if it has none.
	Definition types.UID
	// Unserved is true for a storage version that its CRD does not serve. Clients
	// cannot use such a kind, but it is registered because the other versions
	// store their objects in it.
	Unserved bool
	// Schema is the OpenAPI schema as decoded JSON, or nil.
	Schema map[string]any
	// VersionSchemas holds the Schema of each version of the CRD by its name, even
	// if that version is neither served nor stored.
	VersionSchemas map[string]map[string]any
	// Columns lists the columns of a Table response. nil means NAME and AGE.
	Columns []Column
	// SelectableFields lists the paths, such as "spec.colour", that field
	// selectors may name.
	SelectableFields []string

	// Hub is the storage version of the kind's CRD: the API version in which the
	// objects of all its versions are written. It is nil if this kind is the
	// storage version itself, or has no CRD.
	Hub *Kind

	typ     reflect.Type  // the objects' struct type; nil if they are unstructured
	removed chan struct{} // made by the Registry, and closed when it drops the kind
}

// Scale says where the fields of the scale subresource are, as JSON paths
// without the leading dot: "spec.replicas".
type Scale struct {
	Spec     string // the desired number of replicas
	Status   string // the actual number of replicas
	Selector string // the selector of the pods, or "" if there is none
}

// Column is an additionalPrinterColumn of a CustomResourceDefinition.
type Column struct {
	Name        string `json:"name"`
	Type        string `json:"type"`
	Format      string `json:"format"`
	Description string `json:"description"`
	JSONPath    string `json:"jsonPath"`
	Priority    int32  `json:"priority"`
}

// Resource returns group and plural, for error messages.
func (k *Kind) Resource() schema.GroupResource {
	return schema.GroupResource{Group: k.GVK.Group, Resource: k.Plural}
}

// GVR returns group, version and plural.
func (k *Kind) GVR() schema.GroupVersionResource {
	return k.GVK.GroupVersion().WithResource(k.Plural)
}

// StorageName returns the name under which the objects are stored, such as
// "pods" or "deployments.apps". All versions of a kind share it.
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

// Convert returns a stored custom resource as a client of k reads it: as a copy
// with the apiVersion of k, and only the fields that k declares. Conversion
// webhooks are not called.
func (k *Kind) Convert(stored runtime.Object) runtime.Object {
	obj := stored.DeepCopyObject()

	// The CRD may have changed since the object was stored.
	current := &Kind{Schema: k.VersionSchemas[obj.GetObjectKind().GroupVersionKind().Version]}
	_ = current.Prune(obj) // a read reports no unknown fields
	current.SetSchemaDefaults(obj)

	obj.GetObjectKind().SetGroupVersionKind(k.GVK)
	_ = k.Prune(obj)
	return obj
}

// Removed returns a channel that is closed when the Registry drops k, so that
// the watches of k can end. That also happens when its CRD changes, and a new
// Kind takes its place. The channel is nil until k is registered.
func (k *Kind) Removed() <-chan struct{} { return k.removed }

// IsUnstructured reports whether objects are kept as *unstructured.Unstructured.
func (k *Kind) IsUnstructured() bool { return k.typ == nil }

// HasProtobuf reports whether objects have a protobuf encoding.
func (k *Kind) HasProtobuf() bool {
	if k.typ == nil {
		return false
	}
	return reflect.PointerTo(k.typ).Implements(protobufMessage)
}

// protobufMessage is the interface of the types with generated protobuf code.
var protobufMessage = reflect.TypeFor[interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}]()

// Type returns the struct type of the objects, or nil if they are unstructured.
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

// SetType gives the kind the Go type of prototype, a pointer to a struct. It
// must be called before the kind is registered.
func (k *Kind) SetType(prototype runtime.Object) { k.typ = reflect.TypeOf(prototype).Elem() }
