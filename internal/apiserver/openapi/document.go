package openapi

import (
	"maps"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeschema "k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// Document returns the OpenAPI v3 document of one group and version, ready to
// be marshaled as JSON. The server serves it below /openapi/v3. info is its
// "info" section, and base is the path of the version, such as "/apis/apps/v1".
func Document(info map[string]any, base string, kinds []*kind.Kind) map[string]any {
	schemas := Schemas{}
	for _, k := range kinds {
		addKind(schemas, k)
	}

	return map[string]any{
		"openapi":    "3.0.0",
		"info":       info,
		"paths":      describePaths(base, kinds),
		"components": map[string]any{"schemas": schemas},
	}
}

// addKind adds the schema of a kind, from its Go type or its CRD. A kind with
// neither accepts any field.
func addKind(schemas Schemas, k *kind.Kind) {
	var schema Schema
	switch {
	case k.Type() != nil:
		name := schemas.Add(k.Type())
		schema = schemas[name]
	case k.Schema != nil:
		schema = schemas.addCommonFields(k.Schema)
		schemas[untypedName(k.GVK)] = schema
	default:
		schema = anyFields()
		schemas[untypedName(k.GVK)] = schema
	}
	schema[gvkExtension] = []any{gvkOf(k.GVK)}
}

// gvkExtension is the keyword by which clients find the schema of a kind.
const gvkExtension = "x-kubernetes-group-version-kind"

// anyFields returns the schema of an object that accepts any field.
func anyFields() Schema {
	return Schema{"type": "object", "x-kubernetes-preserve-unknown-fields": true}
}

// untypedName returns the name of the schema of a kind without a Go type.
func untypedName(gvk runtimeschema.GroupVersionKind) string {
	return gvk.Group + "." + gvk.Version + "." + gvk.Kind
}

// addCommonFields returns a copy of a custom resource's schema with the fields
// apiVersion, kind and metadata. It adds the schemas that these refer to.
func (s Schemas) addCommonFields(schema Schema) Schema {
	// The schema belongs to the kind, and must not be changed. Clone is shallow,
	// so the properties, which may be missing, need a copy of their own.
	schema = maps.Clone(schema)
	declared, _ := schema["properties"].(Schema)
	properties := Schema{}
	maps.Copy(properties, declared)

	// PartialObjectMetadata consists of exactly these three fields.
	s.addFields(reflect.TypeFor[metav1.PartialObjectMetadata](), properties)
	schema["properties"] = properties
	return schema
}

// gvkOf returns the group, version and kind in the form that gvkExtension uses.
func gvkOf(gvk runtimeschema.GroupVersionKind) map[string]any {
	return map[string]any{"group": gvk.Group, "version": gvk.Version, "kind": gvk.Kind}
}

// describePaths returns the "paths" section. It lists only the operations that
// create, read, patch and replace an object, whether or not a kind supports
// them. kubectl looks there for the parameter fieldValidation, which shows that
// the server validates fields.
func describePaths(base string, kinds []*kind.Kind) map[string]any {
	paths := map[string]any{}
	for _, k := range kinds {
		path := base + "/"
		if k.Namespaced {
			path += "namespaces/{namespace}/"
		}
		paths[path+k.Plural] = map[string]any{"post": operation(k, "post")}
		paths[path+k.Plural+"/{name}"] = map[string]any{
			"get":   operation(k, "get"),
			"patch": operation(k, "patch"),
			"put":   operation(k, "put"),
		}
	}
	return paths
}

// operation describes one action on a kind, such as "patch". Every action gets
// the parameters of a write, even "get".
func operation(k *kind.Kind, action string) map[string]any {
	parameter := func(name string) map[string]any {
		return map[string]any{
			"name":   name,
			"in":     "query",
			"schema": Schema{"type": "string", "uniqueItems": true},
		}
	}
	success := map[string]any{"description": "OK"}

	return map[string]any{
		"parameters": []any{
			parameter("dryRun"), parameter("fieldManager"), parameter("fieldValidation"),
		},
		"responses":           map[string]any{"200": success},
		"x-kubernetes-action": action,
		gvkExtension:          gvkOf(k.GVK),
	}
}
