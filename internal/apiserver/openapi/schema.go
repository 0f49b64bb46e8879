package openapi

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Schema is an OpenAPI schema, in the form of decoded JSON.
type Schema = map[string]any

// Schemas holds the named schemas of a document, which Add derives from Go
// types by reflection. Each struct type has one entry, and fields of that type
// refer to it. So adding corev1.Pod adds "io.k8s.api.core.v1.Pod", whose
// property "spec" refers to "io.k8s.api.core.v1.PodSpec", which is added in
// turn.
type Schemas map[string]Schema

// refPrefix precedes the name of a schema in a reference to it.
const refPrefix = "#/components/schemas/"

// fixedSchemas describes the types that encode themselves, so that their JSON
// does not follow from their Go fields.
var fixedSchemas = map[reflect.Type]Schema{
	reflect.TypeFor[metav1.Time]():          {"type": "string", "format": "date-time"},
	reflect.TypeFor[metav1.MicroTime]():     {"type": "string", "format": "date-time"},
	reflect.TypeFor[metav1.Duration]():      {"type": "string"},
	reflect.TypeFor[time.Duration]():        {"type": "integer", "format": "int64"},
	reflect.TypeFor[metav1.FieldsV1]():      {"type": "object"},
	reflect.TypeFor[runtime.RawExtension](): {"type": "object"},
	reflect.TypeFor[resource.Quantity](): {
		"oneOf": []any{Schema{"type": "string"}, Schema{"type": "number"}},
	},
	reflect.TypeFor[intstr.IntOrString](): {
		"format": "int-or-string",
		"oneOf":  []any{Schema{"type": "integer"}, Schema{"type": "string"}},
	},
}

// Add adds the schema of a struct type and those of all structs that it uses,
// unless they are there already. It returns the name of the schema of t.
func (s Schemas) Add(t reflect.Type) string {
	name := modelName(t)
	if s[name] != nil {
		return name
	}

	// Register the schema before visiting its fields, which may refer back to it.
	schema := Schema{}
	s[name] = schema

	if doc := docsOf(t)[""]; doc != "" {
		schema["description"] = doc
	}
	if fixed, ok := fixedSchemas[t]; ok {
		maps.Copy(schema, fixed)
		return name
	}

	schema["type"] = "object"
	properties := Schema{}
	required := s.addFields(t, properties)
	if len(properties) > 0 {
		schema["properties"] = properties
	}
	if len(required) > 0 {
		schema["required"] = required
	}
	return name
}

// addFields adds the JSON fields of a struct to properties, including those of
// embedded structs. It returns the names of the required ones: those that are
// not pointers, and have neither omitempty nor omitzero.
func (s Schemas) addFields(t reflect.Type, properties Schema) (required []any) {
	docs := docsOf(t)
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !field.IsExported() || name == "-" {
			continue
		}
		if name == "" && field.Anonymous {
			embedded := s.addFields(field.Type, properties)
			required = append(required, embedded...)
			continue
		}

		name = cmp.Or(name, field.Name)
		properties[name] = s.addProperty(field, docs[name])

		isOptional := strings.Contains(options, "omit") || field.Type.Kind() == reflect.Pointer
		if !isOptional {
			required = append(required, name)
		}
	}
	return required
}

// addProperty is like addType for the type of a field. The returned schema also
// contains the field's documentation, and says how it is patched.
func (s Schemas) addProperty(field reflect.StructField, doc string) Schema {
	schema := s.addType(field.Type)

	// OpenAPI 3.0 ignores the siblings of $ref, so the reference is wrapped.
	if _, isRef := schema["$ref"]; isRef {
		schema = Schema{"allOf": []any{schema}}
	}
	if doc != "" {
		schema["description"] = doc
	}
	if strategy := field.Tag.Get("patchStrategy"); strategy != "" {
		schema["x-kubernetes-patch-strategy"] = strategy
	}
	if mergeKey := field.Tag.Get("patchMergeKey"); mergeKey != "" {
		schema["x-kubernetes-patch-merge-key"] = mergeKey
	}
	return schema
}

// addType adds the structs that t uses, and returns the schema of a value of
// type t, which refers to them by name.
func (s Schemas) addType(t reflect.Type) Schema {
	switch t.Kind() {
	case reflect.Pointer:
		return s.addType(t.Elem())
	case reflect.Struct:
		return Schema{"$ref": refPrefix + s.Add(t)}
	case reflect.Map:
		return Schema{"type": "object", "additionalProperties": s.addType(t.Elem())}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return Schema{"type": "string", "format": "byte"} // base64
		}
		return Schema{"type": "array", "items": s.addType(t.Elem())}
	case reflect.String:
		return Schema{"type": "string"}
	case reflect.Bool:
		return Schema{"type": "boolean"}
	case reflect.Int32:
		return Schema{"type": "integer", "format": "int32"}
	case reflect.Int, reflect.Int64:
		return Schema{"type": "integer", "format": "int64"}
	case reflect.Float32, reflect.Float64:
		return Schema{"type": "number", "format": "double"}
	}

	// The empty schema allows any value.
	return Schema{}
}

// docsOf returns the documentation that is generated into the types of the
// Kubernetes API. The keys are the JSON names of the fields, and the key ""
// holds the documentation of the type itself. It returns nil for a type without
// documentation.
func docsOf(t reflect.Type) map[string]string {
	documented, ok := reflect.Zero(t).Interface().(interface{ SwaggerDoc() map[string]string })
	if !ok {
		return nil
	}
	return documented.SwaggerDoc()
}

// modelName returns the name that the API gives a type:
// "io.k8s.api.core.v1.Pod" for k8s.io/api/core/v1.Pod.
func modelName(t reflect.Type) string {
	domain, path, _ := strings.Cut(t.PkgPath(), "/")
	parts := strings.Split(domain, ".")
	slices.Reverse(parts)

	name := strings.Join(parts, ".")
	if path != "" {
		name += "." + strings.ReplaceAll(path, "/", ".")
	}
	return name + "." + t.Name()
}
