package kind

import (
	"encoding/json"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// This file contains helpers for decoded JSON, the form of objects that have no
// Go type: nested values of type map[string]any and []any. They interpret the
// paths in a Kind.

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
