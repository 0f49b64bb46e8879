package openapi

import (
	"reflect"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// TypeConverter returns what tells a field manager the structure of a kind that
// client-go has no schema for: which fields exist, and which lists and maps are
// merged or atomic. It covers all versions of the kind's CRD, because an entry of
// managedFields may stem from any of them.
//
// A kind without a schema is treated like a CRD that preserves unknown fields. So
// its metadata is merged as usual, and its other lists are atomic.
func TypeConverter(k *kind.Kind) (managedfields.TypeConverter, error) {
	versions := k.VersionSchemas
	if versions == nil {
		versions = map[string]Schema{k.GVK.Version: nil}
	}

	schemas := Schemas{}
	for version, schema := range versions {
		if schema == nil {
			schema = anyFields()
		}
		gvk := k.GVK.GroupKind().WithVersion(version)
		schema = schemas.addCommonFields(schema)
		schema[gvkExtension] = []any{gvkOf(gvk)}
		schemas[untypedName(gvk)] = schema
	}

	// Only a comment in the source of the type says this.
	schemas[modelName(reflect.TypeFor[metav1.OwnerReference]())]["x-kubernetes-map-type"] = "atomic"

	models := map[string]*spec.Schema{}
	for name, schema := range schemas {
		models[name] = schemas.toModel(schema)
	}
	return managedfields.NewTypeConverter(models, false /* preserveUnknownFields */)
}

// toModel returns the keywords of a schema that determine how values are merged.
// Decoding all of it as JSON would take far longer, because most of a CRD is
// documentation, and Check starts hundreds of servers.
//
// s must have the schemas of the metadata already, so that it does not change.
func (s Schemas) toModel(schema Schema) *spec.Schema {
	if schema["x-kubernetes-embedded-resource"] == true {
		schema = s.addCommonFields(schema)
	}

	// A default matters if it is that of a list's key, such as a port's protocol.
	model := &spec.Schema{Default: schema["default"], Nullable: schema["nullable"] == true}
	model.Format, _ = schema["format"].(string)
	if name, ok := schema["type"].(string); ok {
		model.Type = []string{name}
	}
	if ref, ok := schema["$ref"].(string); ok && s[strings.TrimPrefix(ref, refPrefix)] != nil {
		model.Ref = spec.MustCreateRef(ref)
	}
	for keyword, value := range schema {
		if strings.HasPrefix(keyword, "x-kubernetes-") {
			model.AddExtension(keyword, value)
		}
	}

	if all, _ := schema["allOf"].([]any); len(all) == 1 {
		wrapped, _ := all[0].(Schema)
		model.AllOf = []spec.Schema{*s.toModel(wrapped)}
	}
	if items, ok := schema["items"].(Schema); ok {
		model.Items = &spec.SchemaOrArray{Schema: s.toModel(items)}
	}
	properties, _ := schema["properties"].(Schema)
	for name, property := range properties {
		property, _ := property.(Schema)
		model.SetProperty(name, *s.toModel(property))
	}
	switch values := schema["additionalProperties"].(type) {
	case bool:
		model.AdditionalProperties = &spec.SchemaOrBool{Allows: values}
	case Schema:
		model.AdditionalProperties = &spec.SchemaOrBool{Allows: true, Schema: s.toModel(values)}
	}
	return model
}
