package diff

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/testing/heaptest"
)

// wide returns an object with a thousand fields below a long name.
func wide(value any) map[string]any {
	fields := map[string]any{}
	for i := range 1000 {
		fields[fmt.Sprint("f:", i)] = value
	}
	return map[string]any{"f:" + strings.Repeat("x", 10_000): fields}
}

func TestCompare_doesNotRepeatALongPath(t *testing.T) {
	if changes := Compare(wide("a"), wide("b")); len(changes) != 1 {
		t.Errorf("%d changes; want one for all fields below the long name", len(changes))
	}
	if changes := Compare(wide("a"), wide("a")); len(changes) != 0 {
		t.Errorf("%d changes of equal objects", len(changes))
	}
}

func TestOwners_doNotRepeatALongPath(t *testing.T) {
	fields, _ := json.Marshal(wide(map[string]any{}))
	var owners Owners
	owners.Add("a", fields)
	if n := len(owners.values); n != 0 {
		t.Errorf("%d paths are kept below the long name; want none", n)
	}
}

// listOf returns a list of n objects.
func listOf(n int, element func(i int) map[string]any) []any {
	list := make([]any, n)
	for i := range list {
		list[i] = element(i)
	}
	return list
}

// fieldsOf returns an object with n fields that have the same value.
func fieldsOf(n int, prefix string, value any) map[string]any {
	fields := map[string]any{}
	for i := range n {
		fields[fmt.Sprint(prefix, i)] = value
	}
	return fields
}

func emptyObject(int) map[string]any { return map[string]any{} }

// manyChanges holds pairs of values with n changes, each of which is very small.
var manyChanges = map[string]func(n int) (older, newer any){
	"added elements":   func(n int) (any, any) { return []any{}, listOf(n, emptyObject) },
	"removed elements": func(n int) (any, any) { return listOf(n, emptyObject), []any{} },
	"elements with keys": func(n int) (any, any) {
		return []any{}, listOf(n, func(i int) map[string]any { return map[string]any{"ip": int64(i)} })
	},
	"added fields":   func(n int) (any, any) { return map[string]any{}, fieldsOf(n, "", nil) },
	"changed fields": func(n int) (any, any) { return fieldsOf(n, "", true), fieldsOf(n, "", nil) },
}

// places holds ways to put a value below a path.
var places = map[string]func(value any) map[string]any{
	"short name": func(value any) map[string]any { return map[string]any{"a": value} },
	"long name": func(value any) map[string]any {
		return map[string]any{strings.Repeat("p", 490): value}
	},
	"name with escapes": func(value any) map[string]any {
		return map[string]any{strings.Repeat(`"`, 9): value}
	},
	"many short names": func(value any) map[string]any {
		for range 200 {
			value = map[string]any{"a": value}
		}
		return value.(map[string]any)
	},
	"long key of an element": func(value any) map[string]any {
		return map[string]any{"a": []any{map[string]any{"name": strings.Repeat("p", 490), "b": value}}}
	},
}

func TestCompare_isNeverFarLargerThanItsObjects(t *testing.T) {
	for shape, values := range manyChanges {
		for where, place := range places {
			for _, n := range []int{100, 2_500, 20_000} {
				before, after := values(n)
				older, newer := place(before), place(after)
				objects, _ := json.Marshal([]any{older, newer})

				var changes []Change
				allocated := heaptest.Allocated(func() { changes = Compare(older, newer) })
				encoded, _ := json.Marshal(changes)

				name := fmt.Sprintf("%d %s below a %s, in %d bytes", n, shape, where, len(objects))
				if len(changes) == 0 || len(encoded) > 64<<10+8*len(objects) {
					t.Errorf("%s: %d changes in %d bytes", name, len(changes), len(encoded))
				}
				if allocated > 1<<20+100*len(objects) {
					t.Errorf("%s: %d bytes are allocated", name, allocated)
				}
			}
		}
	}
}

// Scripts, "hark run --finalizer" and the redaction of Secrets depend on these paths.
func TestCompare_keepsMetadataAndDataExactInACoarseDiff(t *testing.T) {
	long := strings.Repeat("k", 250)
	version := func(value string, elements int) map[string]any {
		return map[string]any{
			"data": map[string]any{long: value, "same": "x"},
			"metadata": map[string]any{
				"annotations":     map[string]any{"example.com/a": value, "same": "x"},
				"finalizers":      []any{value},
				"labels":          map[string]any{"app": value, "same": "x"},
				"managedFields":   []any{value},
				"resourceVersion": value,
			},
			"spec": map[string]any{
				long:       listOf(elements, emptyObject),
				"replicas": value,
				"same":     listOf(10, emptyObject),
			},
		}
	}

	var got []string
	for _, change := range Compare(version("old", 0), version("new", 2_500)) {
		got = append(got, change.Path)
	}
	want := []string{
		"data." + long,
		`metadata.annotations["example.com/a"]`, "metadata.finalizers", "metadata.labels.app",
		"spec." + long, "spec.replicas",
	}
	if !slices.Equal(got, want) {
		t.Errorf("%d paths, which begin with %.40q; want %.40q", len(got), got[:min(len(got), 8)], want)
	}
}

// Only changes count against the budget, however long the paths of other fields are.
func TestCompare_findsOneChangeBesideACraftedField(t *testing.T) {
	version := func(image string) map[string]any {
		return map[string]any{
			strings.Repeat("a", 490): listOf(10_000, emptyObject),
			"containers":             []any{map[string]any{"name": "web", "image": image}},
		}
	}

	want := []Change{{Path: "containers[name=web].image", Old: "v1", New: "v2"}}
	if differs := cmp.Diff(want, Compare(version("v1"), version("v2"))); differs != "" {
		t.Error(differs)
	}
}

// schemaOf returns an OpenAPI schema with 2^depth leaves, which have a description.
func schemaOf(depth int, description string) map[string]any {
	if depth == 0 {
		return map[string]any{"type": "string", "description": description}
	}
	properties := fieldsOf(2, "podAffinityTerm", schemaOf(depth-1, description))
	return map[string]any{"type": "object", "properties": properties}
}

func TestCompare_staysExactForLargeOrdinaryObjects(t *testing.T) {
	for name, test := range map[string]struct {
		version func(value string) map[string]any
		changes int
	}{
		"ConfigMap": {changes: 20_000, version: func(value string) map[string]any {
			return map[string]any{"data": fieldsOf(20_000, "setting-", value)}
		}},
		"CRD": {changes: 4096, version: func(value string) map[string]any {
			schema := schemaOf(12, strings.Repeat(value, 20))
			versions := []any{map[string]any{"name": "v1", "schema": schema}}
			return map[string]any{"spec": map[string]any{"versions": versions}}
		}},
		"Deployment": {changes: 5000, version: func(value string) map[string]any {
			env := listOf(5000, func(i int) map[string]any {
				return map[string]any{"name": fmt.Sprint("VARIABLE_", i), "value": value}
			})
			pod := map[string]any{"containers": []any{map[string]any{"name": "web", "env": env}}}
			return map[string]any{"spec": map[string]any{"template": map[string]any{"spec": pod}}}
		}},
		"EndpointSlice": {changes: 1000, version: func(value string) map[string]any {
			return map[string]any{"endpoints": listOf(1000, func(int) map[string]any {
				return map[string]any{"addresses": []any{value}}
			})}
		}},
	} {
		if got := len(Compare(test.version("old"), test.version("new"))); got != test.changes {
			t.Errorf("%s: %d changes; want %d", name, got, test.changes)
		}
	}
}
