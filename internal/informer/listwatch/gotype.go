package listwatch

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/view"
)

// OptionsFor adapts o to the Go type t into which the objects will be decoded,
// so that the Source asks for a format that t can read. t is not a pointer
// type.
//
//   - A generated API type can read protobuf, so o.JSON stays as it is.
//   - metav1.PartialObjectMetadata also sets o.MetadataOnly.
//   - Any other type, such as unstructured.Unstructured, sets o.JSON, because
//     only JSON can be decoded without generated code.
//   - A kube.View, which is a struct with only some fields of a kind, starts
//     from the options of that kind. It sets o.View, so that only its fields
//     are kept.
func OptionsFor(o Options, t reflect.Type) Options {
	if kindType := view.KindType(t); kindType != nil {
		return optionsForView(optionsForWhole(o, kindType), t)
	}
	return optionsForWhole(o, t)
}

// optionsForWhole chooses the format for a type that is not a view.
func optionsForWhole(o Options, t reflect.Type) Options {
	o.View = nil
	o.JSON = o.JSON || !protobuf.PlanFor(t).IsObject()
	isMetadata := t == reflect.TypeFor[metav1.PartialObjectMetadata]()
	o.MetadataOnly = o.MetadataOnly || o.IdentityOnly || isMetadata
	return o
}

// optionsForView adapts the options of a kind to its view t. It asks for JSON
// if the view cannot read protobuf, and for metadata if it has no other fields.
func optionsForView(o Options, t reflect.Type) Options {
	o.View = t

	// An invalid view is reported later, by Options.Validate.
	if plan, err := view.New(t); err == nil {
		o.JSON = o.JSON || !plan.ReadsProtobuf
		o.MetadataOnly = o.MetadataOnly || plan.MetadataOnly
	}
	return o
}
