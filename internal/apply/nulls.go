package apply

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"io"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// A null in the JSON of a configuration has one of two origins. Most come from a nil map,
// slice or pointer, or from a zero time, and mean that the field is not set. But an
// untyped nil, or a null in raw JSON, is a value in a custom resource, as in the values of a
// Helm chart. Those are sent wherever the server stores them.

// replaceNilValues changes those nulls in the fields of a configuration that stand for a Go
// value. It drops them, but makes a nil []byte in a map an empty string.
func replaceNilValues(fields map[string]any, given any) error {
	if !hasNull(fields) {
		return nil
	}
	replacements, err := nullReplacements(given)
	visitNulls(fields, "", func(parent map[string]any, name string, at jsontext.Pointer) {
		switch replacement := replacements[at]; replacement {
		case nil:
		case absent{}:
			delete(parent, name)
		default:
			parent[name] = replacement
		}
	})
	return err
}

// nullReplacements returns what a null means in each place that has a typed Go value. Only
// the encoder knows those places, so the configuration is encoded once more.
func nullReplacements(given any) (map[jsontext.Pointer]any, error) {
	replacements := map[jsontext.Pointer]any{}
	note := jsonv2.MarshalToFunc(func(e *jsontext.Encoder, pointer any) error {
		if kind, length := e.StackIndex(e.StackDepth()); kind != '{' || length%2 == 0 {
			return errors.ErrUnsupported // it is no value of a member
		}

		// For an interface, the next call is for the value in it, unless that is nil.
		at := e.StackPointer()
		switch value := pointer.(type) {
		case *any:
			if _, isBytes := (*value).([]byte); isBytes {
				replacements[at] = ""
			}
		case *map[string][]byte:
			replacements[at] = absent{}
			for name := range *value {
				replacements[at.AppendToken(name)] = ""
			}
		case *json.RawMessage:
			if *value == nil {
				replacements[at] = absent{}
			}
		default:
			if replacements[at] == nil {
				replacements[at] = absent{}
			}
		}
		return errors.ErrUnsupported // so that the value is encoded as usual
	})
	return replacements, jsonv2.MarshalWrite(io.Discard, contentOrSelf(given), json.DefaultOptionsV1(), jsonv2.WithMarshalers(note))
}

// dropMeaninglessNulls removes the nulls that no server would store.
func dropMeaninglessNulls(fields map[string]any, kind schema.GroupVersionKind) {
	isBuiltIn := isBuiltInKind(kind)
	visitNulls(fields, "", func(parent map[string]any, name string, at jsontext.Pointer) {
		isOutsideOfSpec := at.Parent() == "" || jsontext.Pointer("/status").Contains(at)

		// Manifests have this null in each template, where a CRD does not declare the field.
		isTimestamp := name == "creationTimestamp" && at.Parent().LastToken() == "metadata"
		if isBuiltIn || isOutsideOfSpec || isTimestamp {
			delete(parent, name)
		}
	})
}

// dropNulls removes all fields that are null, at any depth.
func dropNulls(value any) {
	visitNulls(value, "", func(parent map[string]any, name string, _ jsontext.Pointer) { delete(parent, name) })
}

// dropForbiddenNulls removes the nulls from the configuration that the CRD does not allow. The
// apply itself would tell that too late: if such a field has a default, the server puts that in
// place of another writer's value.
func (w *write) dropForbiddenNulls(ctx context.Context) error {
	wanted := nullPatterns(w.config.fields)
	if len(wanted) == 0 || w.child != nil && w.nullsIn(w.child).IsSuperset(wanted) {
		return nil
	}
	result, err := w.dryRunConfig(ctx)
	if err != nil {
		return err
	}

	allowed := w.nullsIn(result)
	fields := runtime.DeepCopyJSON(w.config.fields)
	visitNulls(fields, "", func(parent map[string]any, name string, at jsontext.Pointer) {
		if !allowed.Has(patternAt(fields, at)) {
			delete(parent, name)
		}
	})
	w.config = &Config{Kind: w.config.Kind, Key: w.config.Key, fields: fields, digest: digestOf(fields)}
	return nil
}

// dryRunConfig returns what the server would make of the configuration. It sends a create or
// a patch, because these prune the nulls that an apply would be refused for.
func (w *write) dryRunConfig(ctx context.Context) (*wire.Object, error) {
	if w.child == nil {
		return w.dryRun().create(ctx, w.config.fields)
	}
	_, values, err := w.fetchMerge(ctx)
	if err != nil {
		return nil, err
	}
	return w.dryRun().replace(ctx, w.child, values)
}

// replaceUnwantedNulls follows an apply. If that has removed the last part of a map or a list,
// the server has put a null in its place, and stores that wherever the CRD allows it. The next
// apply writes the empty value.
func (w *write) replaceUnwantedNulls(ctx context.Context) error {
	if isBuiltInKind(w.kind.GVK) {
		return nil
	}

	empty := sets.New[pattern]()
	addEmptyValues(empty, "", w.config.fields)
	if len(empty) == 0 || len(w.nullsIn(w.child).Intersection(empty)) == 0 {
		return nil
	}
	return w.applyFields(ctx, w.config.fields)
}

// addEmptyValues adds the empty maps and lists in a tree. prefix is the pattern of the tree,
// followed by a dot.
func addEmptyValues(empty sets.Set[pattern], prefix pattern, tree any) {
	fields, isMap := tree.(map[string]any)
	for name, field := range fields {
		addEmptyValues(empty, prefix+pattern(name)+".", field)
	}
	items, isList := tree.([]any)
	for _, item := range items {
		addEmptyValues(empty, prefix+"*.", item)
	}

	if (isMap || isList) && len(fields)+len(items) == 0 {
		empty.Insert(prefix[:len(prefix)-1])
	}
}

// nullsIn returns the nullPatterns of a state of the child, or none if it cannot be decoded.
func (w *write) nullsIn(child *wire.Object) sets.Set[pattern] {
	fields, _ := fieldsAs(w.kind, child, unstructuredType)
	return nullPatterns(fields)
}

// nullPatterns returns the fields of an object that are null. All items of a list have one
// schema, so their indexes do not matter.
func nullPatterns(fields map[string]any) sets.Set[pattern] {
	patterns := sets.New[pattern]()
	visitNulls(fields, "", func(_ map[string]any, _ string, at jsontext.Pointer) { patterns.Insert(patternAt(fields, at)) })
	return patterns
}

// patternAt returns the pattern of a place in a tree.
func patternAt(tree any, at jsontext.Pointer) (p pattern) {
	for token := range at.Tokens() {
		if items, isList := tree.([]any); isList {
			i, _ := strconv.Atoi(token) // visitNulls has made it
			tree = items[i]
			p += ".*"
		} else {
			tree = fieldOf(tree, token)
			p += "." + pattern(token)
		}
	}
	return p[1:]
}

// hasNull reports whether a map in a tree has a field that is null.
func hasNull(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		for _, field := range value {
			if field == nil || hasNull(field) {
				return true
			}
		}
	case []any:
		return slices.ContainsFunc(value, hasNull)
	}
	return false
}

// visitNulls calls visit for each field that is null in a tree, whose own place is at.
func visitNulls(value any, at jsontext.Pointer, visit func(parent map[string]any, name string, at jsontext.Pointer)) {
	// Most configurations have none, and making the pointers would slow each Apply down.
	if !hasNull(value) {
		return
	}

	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			if field == nil {
				visit(value, name, at.AppendToken(name))
			} else {
				visitNulls(field, at.AppendToken(name), visit)
			}
		}
	case []any:
		for i, item := range value {
			visitNulls(item, at.AppendToken(strconv.Itoa(i)), visit)
		}
	}
}
