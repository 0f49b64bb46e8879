package view

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/internal/encoding/protobuf"
)

// field is a field of a struct as encoding/json sees it. A view is a user's
// struct with only some fields of a kind. To make its Plan, the fields of both
// the view and the kind's Go type are listed in this form, and matched by name.
//
// As in JSON, the fields of an embedded struct count as fields of the outer one,
// unless a tag names the embedded struct. So corev1.Pod has the fields kind and
// apiVersion from its TypeMeta, but a single field metadata for its ObjectMeta.
type field struct {
	name    string   // in JSON
	options []string // the rest of its JSON tag, such as "omitempty"
	typ     reflect.Type

	// index leads from the outer struct through the embedded ones to the field,
	// as for reflect.Value.FieldByIndex.
	index []int
	// numbers holds the protobuf field number for each step of index, or 0 if
	// that step has none.
	numbers []protowire.Number

	// isBehindPointer is set if index leads through an embedded pointer, or ends
	// at an unexported one.
	isBehindPointer bool
	// isUnexported is set for an unexported embedded struct with a JSON name.
	// Package reflect can set its fields, but not the struct as a whole.
	isUnexported bool
}

// fieldsOf returns the fields that encoding/json sees in a struct. The least
// deeply embedded ones come first, because JSON prefers those if two fields
// have the same name, and findField returns the first match.
func fieldsOf(t reflect.Type) []field {
	fields := appendFields(nil, t, field{}, nil)
	slices.SortStableFunc(fields, func(a, b field) int { return len(a.index) - len(b.index) })
	return fields
}

// appendFields appends the fields of the struct t. outer is the field as which
// t is embedded, or the zero field if t is the outermost struct. enclosing
// lists the structs in which t is embedded, to end the recursion if a type
// embeds itself.
func appendFields(fields []field, t reflect.Type, outer field, enclosing []reflect.Type) []field {
	if slices.Contains(enclosing, t) {
		return fields
	}

	for member := range t.Fields() {
		tag := strings.Split(member.Tag.Get("json"), ",")
		f := field{
			name:            tag[0],
			typ:             member.Type,
			index:           slices.Concat(outer.index, member.Index),
			numbers:         append(slices.Clip(outer.numbers), protobuf.NumberOf(member)),
			options:         tag[1:],
			isBehindPointer: outer.isBehindPointer,
		}

		isEmbeddedStruct := member.Anonymous && withoutPointer(member.Type).Kind() == reflect.Struct
		switch {
		case member.Tag.Get("json") == "-":
			// JSON skips the field.
		case isEmbeddedStruct && f.name == "":
			// Its fields count as fields of t.
			f.isBehindPointer = f.isBehindPointer || member.Type.Kind() == reflect.Pointer
			fields = appendFields(fields, withoutPointer(member.Type), f, append(enclosing, t))
		case member.IsExported():
			f.name = cmp.Or(f.name, member.Name)
			fields = append(fields, f)
		case isEmbeddedStruct:
			// JSON fills a named embedded struct even if it is unexported.
			f.isUnexported = true
			f.isBehindPointer = f.isBehindPointer || member.Type.Kind() == reflect.Pointer
			fields = append(fields, f)
		}
	}
	return fields
}

// checkedFieldsOf is like fieldsOf for a struct in a view. It returns an error
// for the fields that would silently not be filled as the user expects: an
// unexported field of t with a JSON tag, a field with the option "string", and
// two fields with the same JSON name.
func checkedFieldsOf(t reflect.Type) ([]field, error) {
	for member := range t.Fields() {
		name := member.Tag.Get("json")
		hasName := name != "" && name != "-"
		if hasName && !member.IsExported() && !member.Anonymous {
			return nil, fmt.Errorf("the field %s is not exported", member.Name)
		}
	}

	fields := fieldsOf(t)
	for i, f := range fields {
		switch {
		case slices.Contains(f.options, "string"):
			return nil, fmt.Errorf(
				"the field %q has the JSON option string, which a view does not support", f.name)
		case slices.Contains(namesOf(fields[:i]), f.name):
			return nil, fmt.Errorf("two fields have the JSON name %q", f.name)
		}
	}
	return fields, nil
}

// viewFieldsOf is like checkedFieldsOf, for a struct that a copyFunc must fill.
// It also refuses the fields of an embedded pointer, because the JSON decoder
// would allocate that pointer, but a copyFunc does not.
func viewFieldsOf(t reflect.Type) ([]field, error) {
	fields, err := checkedFieldsOf(t)
	if err != nil {
		return nil, err
	}

	for _, f := range fields {
		if f.isBehindPointer {
			return nil, fmt.Errorf(
				"the field %q is in an embedded pointer: embed the struct itself", f.name)
		}
	}
	return fields, nil
}

// findField returns the first field with a JSON name.
func findField(fields []field, name string) (f field, exists bool) {
	i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
	if i < 0 {
		return field{}, false
	}
	return fields[i], true
}

func namesOf(fields []field) []string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.name
	}
	return names
}

// decodesItself reports whether a type has its own form in JSON, as metav1.Time
// and resource.Quantity have.
func decodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// contains reports whether the type wanted occurs in t, as t itself or in its
// fields or elements. It does not look into interfaces or at the keys of maps.
// It adds the types that it visits to seen, because t may be recursive.
func contains(t, wanted reflect.Type, seen map[reflect.Type]bool) bool {
	if t == wanted {
		return true
	}
	if seen[t] {
		return false
	}
	seen[t] = true

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return contains(t.Elem(), wanted, seen)
	case reflect.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
			return contains(f.Type, wanted, seen)
		})
	}
	return false
}

func withoutPointer(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
