package apply

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"io"
	"reflect"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// A null in the JSON of a configuration has one of two origins. Most are what has become of a
// nil map, slice or pointer, or of a zero time, and mean that the field is not set. But an
// untyped nil, or a null in raw JSON, is a value in a custom resource, as in the values of a
// Helm chart. Those are sent, and left out only if the CRD forbids them.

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

// withoutRefusedNulls returns the configuration without the nulls that an error refuses, or
// nil if it refuses none.
func (c *Config) withoutRefusedNulls(refusal error) *Config {
	causes := causesOf(refusal, isWrongType)
	if len(causes) == 0 {
		return nil
	}

	rest := *c
	rest.fields = runtime.DeepCopyJSON(c.fields)
	visitNulls(rest.fields, "", func(parent map[string]any, name string, at jsontext.Pointer) {
		if slices.Contains(causes, patternAt(c.fields, at)) {
			delete(parent, name)
		}
	})
	if reflect.DeepEqual(rest.fields, c.fields) {
		return nil
	}
	rest.digest = digestOf(rest.fields)
	return &rest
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
