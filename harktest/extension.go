package harktest

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/kind"
)

// Extension applies the schemas of CustomResourceDefinitions. The module
// harktest/apiserver implements it. It must be safe for concurrent use.
type Extension interface {
	// ValidateDefinition returns the errors of a definition. old is the definition that
	// it replaces, or nil. subresource is "" or "status".
	ValidateDefinition(definition, old *unstructured.Unstructured, subresource string) field.ErrorList
	// DefinitionJSON converts a definition from protobuf to JSON. It fails if the bytes
	// are no definition.
	DefinitionJSON(protobuf []byte) ([]byte, error)
	// Define returns the handler for the objects of a definition. It is called when the
	// first object is used, and again after each change of the definition.
	Define(definition *unstructured.Unstructured) CustomResources
}

// CustomResources handles the objects of one CustomResourceDefinition, in any of
// its versions. It must be safe for concurrent use.
type CustomResources interface {
	// Prune removes the fields of obj that its schema lacks, and returns their paths.
	Prune(obj *unstructured.Unstructured) (unknown []string)
	// Default sets the defaults of obj's schema.
	Default(obj *unstructured.Unstructured)
	// Validate returns the errors of obj, or warnings for the client. old is the object
	// that it replaces, or nil. subresource is "", "status" or "scale".
	Validate(obj, old *unstructured.Unstructured, subresource string) (warnings []string, errs field.ErrorList)
	// Convert returns obj in another version of the definition. It may change obj.
	Convert(obj *unstructured.Unstructured, version string) (*unstructured.Unstructured, error)
	// TypeConverter defines how managed fields and server-side apply merge lists, in
	// all versions. If it returns nil, each list is a single field.
	TypeConverter() managedfields.TypeConverter
}

// extensionAdapter adapts an Extension to the service.
type extensionAdapter struct{ Extension }

// Define implements service.Extension.
func (e extensionAdapter) Define(definition *unstructured.Unstructured) kind.CustomResources {
	return e.Extension.Define(definition)
}
