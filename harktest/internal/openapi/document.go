package openapi

import (
	"maps"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest/internal/kind"
)

// Document returns the OpenAPI v3 document of one group and version.
func Document(info map[string]any, base string, kinds []*kind.Kind) map[string]any {
	schemas := Schemas{}
	for _, k := range kinds {
		addKind(schemas, k)
	}
	return map[string]any{
		"openapi":    "3.0.0",
		"info":       info,
		"paths":      Paths(base, kinds),
		"components": map[string]any{"schemas": schemas},
	}
}

// addKind adds the schema of a kind, from its Go type or its CRD. A kind with
// neither accepts any field.
func addKind(schemas Schemas, k *kind.Kind) {
	var schema Schema
	switch {
	case k.Type() != nil:
		schema = schemas[schemas.Add(k.Type())]
	case k.Schema != nil:
		schema = schemas.withMeta(k.Schema)
		schemas[k.GVK.Group+"."+k.GVK.Version+"."+k.GVK.Kind] = schema
	default:
		schema = Schema{"type": "object", "x-kubernetes-preserve-unknown-fields": true}
		schemas[k.GVK.Group+"."+k.GVK.Version+"."+k.GVK.Kind] = schema
	}

	schema["x-kubernetes-group-version-kind"] = []any{gvkOf(k)}
}

// withMeta returns a custom resource's schema with the fields that all objects
// have.
func (all Schemas) withMeta(schema Schema) Schema {
	// The schema belongs to the kind, and must not be changed.
	schema = maps.Clone(schema)
	own, _ := schema["properties"].(Schema)
	properties := Schema{}
	maps.Copy(properties, own)

	common := reflect.TypeFor[metav1.PartialObjectMetadata]()
	all.addFields(common, docsOf(common), properties, new([]any))
	schema["properties"] = properties
	return schema
}

func gvkOf(k *kind.Kind) map[string]any {
	return map[string]any{"group": k.GVK.Group, "version": k.GVK.Version, "kind": k.GVK.Kind}
}

// Paths describes the writes of each kind. kubectl looks there for the parameter
// fieldValidation, which shows that the server validates fields.
func Paths(base string, kinds []*kind.Kind) map[string]any {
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

// operation describes one action on a kind, with the parameters of a write.
func operation(k *kind.Kind, action string) map[string]any {
	parameter := func(name string) map[string]any {
		return map[string]any{
			"name":   name,
			"in":     "query",
			"schema": Schema{"type": "string", "uniqueItems": true},
		}
	}
	return map[string]any{
		"parameters": []any{
			parameter("dryRun"), parameter("fieldManager"), parameter("fieldValidation"),
		},
		"responses":                       map[string]any{"200": map[string]any{"description": "OK"}},
		"x-kubernetes-action":             action,
		"x-kubernetes-group-version-kind": gvkOf(k),
	}
}
