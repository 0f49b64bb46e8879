package listwatch

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/view"
)

// OptionsFor returns o with the wire format for objects that are decoded into
// t, which is not a pointer type. Generated API types get protobuf, and
// metav1.PartialObjectMetadata gets only metadata. All other types, such as
// unstructured.Unstructured, get JSON, which has all fields of the server. For
// a kube.View, the informer keeps only its fields.
func OptionsFor(o Options, t reflect.Type) Options {
	if kindType := view.KindType(t); kindType != nil {
		return optionsForView(optionsForWhole(o, kindType), t)
	}
	return optionsForWhole(o, t)
}

// optionsForWhole chooses the format for a type that is not a view.
func optionsForWhole(o Options, t reflect.Type) Options {
	o.View = nil
	o.JSON = o.JSON || !view.HasOwnUnmarshal(t)
	isMetadata := t == reflect.TypeFor[metav1.PartialObjectMetadata]()
	o.MetadataOnly = o.MetadataOnly || o.IdentityOnly || isMetadata
	return o
}

// optionsForView adapts the options of a kind to its view t.
func optionsForView(o Options, t reflect.Type) Options {
	o.View = t

	// An invalid view is reported later, by Options.Validate.
	if plan, err := view.New(t); err == nil {
		o.JSON = o.JSON || !plan.ReadsProtobuf
		o.MetadataOnly = o.MetadataOnly || plan.MetadataOnly
	}
	return o
}
