package kind

import (
	"encoding/json"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// This file contains helpers for decoded JSON, the form of objects that have no
// Go type: nested values of type map[string]any and []any. They interpret the
// paths and the schema in a Kind.

// Lookup returns the value at a path such as "spec.replicas", and whether it
// exists. The path may begin with a dot, and cannot index arrays.
func Lookup(object map[string]any, path string) (any, bool) {
	names := strings.Split(strings.TrimPrefix(path, "."), ".")
	value, found, _ := unstructured.NestedFieldNoCopy(object, names...) // not found after an error
	return value, found
}

// FormatValue returns a decoded JSON value as text: a string without quotes,
// null as "", and objects and arrays as JSON.
func FormatValue(value any) string {
	switch v := value.(type) {
	case string:
		return v
	case nil:
		return ""
	case map[string]any, []any:
		data, err := json.Marshal(v)
		if err != nil {
			return fmt.Sprint(v)
		}
		return string(data)
	}
	return fmt.Sprint(value)
}

// SetSchemaDefaults sets the defaults that k.Schema declares. It leaves objects
// with a Go type unchanged.
func (k *Kind) SetSchemaDefaults(obj runtime.Object) {
	if u, ok := obj.(*unstructured.Unstructured); ok {
		setSchemaDefaults(u.Object, k.Schema)
	}
}

// setSchemaDefaults walks a JSON value together with its OpenAPI schema, and
// sets the missing fields that have a default. With a default of 1 for
// spec.replicas, {"spec": {}} becomes {"spec": {"replicas": 1}}. But {} stays
// empty, unless spec has a default too.
func setSchemaDefaults(value, schema any) {
	keywords, _ := schema.(map[string]any)
	if keywords == nil {
		return // the schema does not describe this value
	}

	switch value := value.(type) {
	case []any:
		for _, item := range value {
			setSchemaDefaults(item, keywords["items"])
		}
	case map[string]any:
		properties, _ := keywords["properties"].(map[string]any)
		for name, property := range properties {
			fieldSchema, _ := property.(map[string]any)

			// An explicit null counts as missing, unless the field is nullable.
			given, found := value[name]
			isInvalidNull := given == nil && fieldSchema["nullable"] != true
			isMissing := !found || isInvalidNull
			if isMissing && fieldSchema["default"] != nil {
				// All objects of the kind share the schema, so each needs a copy.
				value[name] = runtime.DeepCopyJSONValue(fieldSchema["default"])
			}
			setSchemaDefaults(value[name], fieldSchema)
		}

		// A map with arbitrary keys has one schema for all its values.
		for _, item := range value {
			setSchemaDefaults(item, keywords["additionalProperties"])
		}
	}
}
