package input

import (
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/testing/must"
)

// In a real cluster, managedFields are a large part of each object, so
// generated objects need them too. This file derives them from an object's
// fields without a server. The result has a realistic shape and size, but is
// not exact.

// managedFields returns the entry that an API server would record for a field
// manager that wrote all the given fields of an object, at the given time and
// apiVersion. It modifies fields, by removing the metadata that no manager
// owns.
func managedFields(
	manager, apiVersion string, fields map[string]any, at metav1.Time,
) metav1.ManagedFieldsEntry {
	for _, unowned := range []string{"name", "namespace", "uid", "generation", "creationTimestamp"} {
		unstructured.RemoveNestedField(fields, "metadata", unowned)
	}
	return metav1.ManagedFieldsEntry{
		Manager:    manager,
		Operation:  "Update",
		APIVersion: apiVersion,
		Time:       &at,
		FieldsType: "FieldsV1",
		FieldsV1:   metav1.NewFieldsV1(string(must.Get(json.Marshal(fieldSet(fields))))),
	}
}

// These stand in for the schema that a server would consult.
var (
	// atomicFields are owned as a whole, so their content is not listed.
	atomicFields = []string{"containerStatuses", "hostIPs", "secretKeyRef", "selector"}

	// listKeys are the fields that may identify an item of a list. The first one
	// that the item has is used.
	listKeys = []string{"uid", "mountPath", "containerPort", "name", "type", "ip"}
)

// fieldSet returns the fields of a value in the format FieldsV1, where "f:"
// names a field, "k:" an item of a list, and "." the value itself. For example,
// the list [{"name": "a"}] becomes
//
//	{".": {}, "k:{\"name\":\"a\"}": {".": {}, "f:name": {}}}
func fieldSet(value any) map[string]any {
	set := map[string]any{}
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			if slices.Contains(atomicFields, name) {
				field = nil
			}
			set["f:"+name] = fieldSet(field)
		}
	case []any:
		for _, item := range value {
			if key, ok := itemKey(item); ok {
				set["k:"+key] = fieldSet(item)
			}
		}
	}

	if len(set) > 0 {
		set["."] = struct{}{}
	}
	return set
}

// itemKey returns what identifies an item of a list, such as {"name":"a"}. ok
// is false if the item has none of the listKeys, as in a list of strings.
func itemKey(item any) (key string, ok bool) {
	fields, _ := item.(map[string]any)
	for _, name := range listKeys {
		if id, ok := fields[name]; ok {
			return fmt.Sprintf("{%q:%#v}", name, id), true
		}
	}
	return "", false
}

// toMap returns the fields of the struct that o points to.
func toMap(o any) map[string]any {
	return must.Get(runtime.DefaultUnstructuredConverter.ToUnstructured(o))
}
