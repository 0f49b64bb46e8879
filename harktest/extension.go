package harktest

import (
	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/kind"
)

// Extension takes part in the writes of a Server, and may handle custom resources.
// It adds features that need further libraries, such as webhooks and schemas. The
// server calls it from many goroutines and holds no lock meanwhile, so an
// extension may read and write objects.
//
// It may have two more methods. Server.Close calls Close. DefinitionJSON converts a
// CustomResourceDefinition from protobuf to JSON; without it the server accepts
// definitions in JSON and YAML only.
type Extension interface {
	// Mutate is called before a write is validated. Object and OldObject hold Go
	// objects of the request's version in their field Object. Mutate may change the
	// new object, or set Object.Raw to its JSON. An error, such as an
	// *errors.StatusError, rejects the write.
	Mutate(r *admissionv1.AdmissionRequest) (warnings []string, err error)
	// Validate is called after validation, directly before an object is stored. It
	// must not change the objects. An error rejects the write.
	Validate(r *admissionv1.AdmissionRequest) (warnings []string, err error)
	// Define returns the handler for the objects of a CustomResourceDefinition. It
	// is called when the first object is used, and again after each change of the
	// definition. If it returns nil, the server stores the objects unchecked and
	// converts them by changing apiVersion.
	Define(definition *unstructured.Unstructured) CustomResources
}

type definitionReader interface {
	DefinitionJSON(protobuf []byte) ([]byte, error)
}

// CustomResources handles the objects of one CustomResourceDefinition, in any of
// its versions. It must be safe for concurrent use.
type CustomResources interface {
	// Complete removes the fields of obj that its schema lacks, sets defaults, and
	// returns the paths of the removed fields. It is called for the objects of
	// requests, and for stored objects after the definition has changed.
	Complete(obj *unstructured.Unstructured) (unknown []string)
	// Validate returns the errors of obj. old is the object that it replaces, or
	// nil.
	Validate(obj, old *unstructured.Unstructured) field.ErrorList
	// Convert returns obj in another version of the definition. It may change obj.
	// Before the server answers with the result it calls Complete, and it caches it.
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
