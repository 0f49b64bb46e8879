package view

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// field is a field of a struct as encoding/json sees it. The fields of a view
// are matched with those of its kind in this form.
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

// fieldsOf returns the fields that encoding/json sees in a struct, the least
// deeply embedded ones first.
func fieldsOf(t reflect.Type) []field {
	fields := appendFields(nil, t, field{}, nil)
	slices.SortStableFunc(fields, func(a, b field) int { return len(a.index) - len(b.index) })
	return fields
}

// appendFields appends the fields of the struct t, which is embedded as the
// field outer. around lists the structs that embed it, to end the recursion if a
// type embeds itself.
func appendFields(fields []field, t reflect.Type, outer field, around []reflect.Type) []field {
	if slices.Contains(around, t) {
		return fields
	}

	for member := range t.Fields() {
		tag := strings.Split(member.Tag.Get("json"), ",")
		f := field{
			name:            tag[0],
			typ:             member.Type,
			index:           slices.Concat(outer.index, member.Index),
			numbers:         append(slices.Clip(outer.numbers), numberOf(member)),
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
			fields = appendFields(fields, withoutPointer(member.Type), f, append(around, t))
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

// numberOf returns the number in a tag such as
// `protobuf:"bytes,2,opt,name=spec"`, or 0.
func numberOf(f reflect.StructField) protowire.Number {
	parts := strings.Split(f.Tag.Get("protobuf"), ",")
	if len(parts) < 2 {
		return 0
	}
	number, _ := strconv.ParseInt(parts[1], 10, 32)
	return protowire.Number(number)
}

// checkedFieldsOf is like fieldsOf. It refuses the fields that JSON would not
// fill as their names and types say.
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
// It also refuses fields in embedded pointers, which only JSON would allocate.
func viewFieldsOf(t reflect.Type) ([]field, error) {
	fields, err := checkedFieldsOf(t)
	for _, f := range fields {
		if f.isBehindPointer {
			return nil, fmt.Errorf(
				"the field %q is in an embedded pointer: embed the struct itself", f.name)
		}
	}
	return fields, err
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

// contains reports whether a value of t may contain a value of the type wanted.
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
