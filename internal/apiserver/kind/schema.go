package kind

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// This file gives a custom resource the structure that its CRD declares: it
// prunes unknown fields, sets defaults, and checks types. The rules are those of
// https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/.
// The methods do nothing for a kind without a schema.

// schemaNode is the OpenAPI schema of one value, as decoded JSON. It is nil if
// the value has no schema.
type schemaNode map[string]any

func (s schemaNode) child(keyword string) schemaNode {
	child, _ := s[keyword].(map[string]any)
	return child
}

func (s schemaNode) has(flag string) bool { return s[flag] == true }

// field returns the schema of a struct's field or a map's value. isDeclared is
// true even without a schema if additionalProperties is a boolean.
func (s schemaNode) field(name string) (_ schemaNode, isDeclared bool) {
	if property := s.child("properties").child(name); property != nil {
		return property, true
	}
	return s.child("additionalProperties"), s["additionalProperties"] != nil
}

// isForbiddenNull reports whether value is a null that the schema does not allow.
func (s schemaNode) isForbiddenNull(value any) bool {
	return value == nil && s != nil && !s.has("nullable")
}

// contentOf returns the fields of obj, or nil unless k has a schema for them.
func (k *Kind) contentOf(obj runtime.Object) map[string]any {
	if u, ok := obj.(*unstructured.Unstructured); ok && k.Schema != nil {
		return u.Object
	}
	return nil
}

// Prune removes the fields that k.Schema does not declare, and returns an error
// that names them, like that of a strict decoder. It also removes the nulls that
// are not allowed and have no default.
func (k *Kind) Prune(obj runtime.Object) (unknownFields error) {
	content := k.contentOf(obj)
	if content == nil {
		return nil
	}

	var p pruner
	root := schemaNode(k.Schema)
	p.pruneObject(nil, content, root, true /* isResource */, root.has(preservesUnknown))
	if len(p.unknown) == 0 {
		return nil
	}

	slices.Sort(p.unknown)
	var errs []error
	for _, path := range p.unknown {
		errs = append(errs, fmt.Errorf("unknown field %q", path))
	}
	return runtime.NewStrictDecodingError(errs)
}

const preservesUnknown = "x-kubernetes-preserve-unknown-fields"

// A pruner collects the paths of the unknown fields that it removes.
type pruner struct{ unknown []string }

// prune prunes any value. keepsUnknown is true for the items of a list that
// preserves unknown fields.
func (p *pruner) prune(path *field.Path, value any, s schemaNode, keepsUnknown bool) {
	keepsUnknown = keepsUnknown || s.has(preservesUnknown)
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			p.prune(path.Index(i), item, s.child("items"), keepsUnknown)
		}
	case map[string]any:
		p.pruneObject(path, value, s, s.has("x-kubernetes-embedded-resource"), keepsUnknown)
	}
}

// pruneObject prunes a struct or a map. A resource has apiVersion, kind and
// metadata, whatever its schema says.
func (p *pruner) pruneObject(
	path *field.Path, object map[string]any, s schemaNode, isResource, keepsUnknown bool,
) {
	for name, value := range object {
		fieldSchema, isDeclared := s.field(name)
		switch {
		case isResource && name == "metadata":
			p.pruneMetadata(path.Child(name), value)
		case isResource && (name == "apiVersion" || name == "kind"):
		case !isDeclared && keepsUnknown:
		case !isDeclared:
			p.unknown = append(p.unknown, path.Child(name).String())
			delete(object, name)
		case fieldSchema.isForbiddenNull(value) && fieldSchema["default"] == nil:
			delete(object, name)
		default:
			p.prune(path.Child(name), value, fieldSchema, false /* keepsUnknown */)
		}
	}
}

// metadataFields has the JSON names of the fields of ObjectMeta as its keys.
var metadataFields = metav1.ObjectMeta{}.SwaggerDoc()

// pruneMetadata removes what would get lost in an ObjectMeta: unknown fields,
// and empty ones.
func (p *pruner) pruneMetadata(path *field.Path, value any) {
	metadata, _ := value.(map[string]any)
	for name, value := range metadata {
		if _, isKnown := metadataFields[name]; !isKnown {
			p.unknown = append(p.unknown, path.Child(name).String())
			delete(metadata, name)
		} else if isEmpty(value) {
			delete(metadata, name)
		}
	}
}

func isEmpty(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return len(value) == 0
	case []any:
		return len(value) == 0
	}
	return value == nil || value == ""
}

// SetSchemaDefaults sets the missing fields that have a default in k.Schema. With
// a default of 1 for spec.replicas, {"spec": {}} becomes {"spec": {"replicas": 1}}.
// But {} stays empty, unless spec has a default too. A null counts as missing,
// unless the field is nullable.
func (k *Kind) SetSchemaDefaults(obj runtime.Object) {
	if content := k.contentOf(obj); content != nil {
		withDefaults(content, k.Schema)
	}
}

// withDefaults sets the defaults within value. It returns value, or the default
// that replaces it.
func withDefaults(value any, s schemaNode) any {
	if s == nil {
		return value
	}
	if s.isForbiddenNull(value) {
		// All objects of the kind share the schema, so each needs a copy.
		value = runtime.DeepCopyJSONValue(s["default"])
	}

	switch value := value.(type) {
	case []any:
		for i, item := range value {
			value[i] = withDefaults(item, s.child("items"))
		}
	case map[string]any:
		properties := s.child("properties")
		for name := range properties {
			_, isSet := value[name]
			if preset := properties.child(name)["default"]; !isSet && preset != nil {
				value[name] = runtime.DeepCopyJSONValue(preset)
			}
		}
		for name, item := range value {
			fieldSchema, _ := s.field(name)
			value[name] = withDefaults(item, fieldSchema)
		}
	}
	return value
}

// ValidateTypes returns an error for each value of obj that has another type than
// k.Schema declares, or is a null that is not allowed. old is the object that obj
// replaces, or nil. A value that old has too is accepted, so that an object stays
// writable after its CRD has changed (KEP-4008).
func (k *Kind) ValidateTypes(obj, old runtime.Object) field.ErrorList {
	content := k.contentOf(obj)
	if content == nil {
		return nil
	}
	return validateTypes(nil, content, k.contentOf(old), k.Schema)
}

// absent stands for a field that the old object lacks, because nil is a null.
type absent struct{}

func validateTypes(path *field.Path, value, old any, s schemaNode) (errs field.ErrorList) {
	if s == nil {
		return nil
	}

	switch value := value.(type) {
	case []any:
		for i, item := range value {
			errs = append(errs, validateTypes(path.Index(i), item, absent{}, s.child("items"))...)
		}
	case map[string]any:
		oldFields, _ := old.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(value)) {
			oldValue, wasSet := oldFields[name]
			if !wasSet {
				oldValue = absent{}
			}
			fieldSchema, _ := s.field(name)
			errs = append(errs, validateTypes(path.Child(name), value[name], oldValue, fieldSchema)...)
		}
	}

	if !s.allowsTypeOf(value) {
		actual := typeOf(value)
		rule := fmt.Sprintf("%s in body must be of type %s: %q", path, strings.Join(s.types(), ","), actual)
		errs = field.ErrorList{field.TypeInvalid(path, actual, rule)}
	}
	if len(errs) > 0 && reflect.DeepEqual(value, old) {
		return nil
	}
	return errs
}

// types returns the types that a value may have, or nil if it may have any.
func (s schemaNode) types() []string {
	if s.has("x-kubernetes-int-or-string") {
		return []string{"integer", "string"}
	}
	if name, _ := s["type"].(string); name != "" {
		return []string{name}
	}
	return nil
}

func (s schemaNode) allowsTypeOf(value any) bool {
	allowed, actual := s.types(), typeOf(value)
	switch {
	case allowed == nil, slices.Contains(allowed, actual):
		return true
	case actual == "null":
		return s.has("nullable")
	}
	return actual == "integer" && slices.Contains(allowed, "number")
}

// typeOf returns the OpenAPI type of a decoded JSON value.
func typeOf(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "string"
	case []any:
		return "array"
	case map[string]any:
		return "object"
	case float64:
		if value != math.Trunc(value) {
			return "number"
		}
	}
	return "integer"
}
