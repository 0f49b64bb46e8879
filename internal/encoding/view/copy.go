package view

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// This file walks the type of a view and the Go type of its kind side by side,
// to make a Plan. Each plan method takes the two types at one place. It checks
// that they fit, adds what the view needs to the mask, and returns a function
// that copies the value.
//
// These functions nest as the types do. For spec.containers[].image of a pod,
// that of planSlice loops over the containers, and calls that of planStruct to
// copy the image of each. So fields are matched once, and not for every object.

// copyFunc sets dst, a zero part of a view, from src, the same part of a decoded
// object. The two may then share memory.
type copyFunc func(dst, src reflect.Value)

// planValue plans a value of any type.
func (p *Plan) planValue(view, kind reflect.Type, at place) (copyFunc, error) {
	switch {
	case view == kind:
		p.keep(at)
		return reflect.Value.Set, nil
	case kind.Kind() == reflect.Pointer:
		return p.planPointer(view, kind, at)
	case decodesItself(view), decodesItself(kind):
		// A copy between different types would bypass the custom decoder, and
		// might not yield what JSON does.
		return nil, wrongTypeError(view, kind, at)
	case view.Kind() == reflect.Struct && kind.Kind() == reflect.Map:
		return p.planEntries(view, kind, at)
	case view.Kind() != kind.Kind():
		return nil, wrongTypeError(view, kind, at)
	case kind.Kind() == reflect.Struct:
		return p.planStruct(view, kind, at)
	case kind.Kind() == reflect.Slice:
		return p.planSlice(view, kind, at)
	case kind.Kind() == reflect.Map:
		return p.planMap(view, kind, at)
	case kind.ConvertibleTo(view): // such as a string for a corev1.PodPhase
		p.keep(at)
		return func(dst, src reflect.Value) { dst.Set(src.Convert(view)) }, nil
	}
	return nil, wrongTypeError(view, kind, at)
}

// planPointer plans an optional value. If the view has no pointer there, a
// missing value becomes the zero value.
func (p *Plan) planPointer(view, kind reflect.Type, at place) (copyFunc, error) {
	copyValue, err := p.planValue(withoutPointer(view), kind.Elem(), at)
	if err != nil {
		return nil, err
	}

	return func(dst, src reflect.Value) {
		if src.IsNil() {
			return
		}
		if view.Kind() == reflect.Pointer {
			dst.Set(reflect.New(view.Elem()))
			dst = dst.Elem()
		}
		copyValue(dst, src.Elem())
	}, nil
}

// planSlice plans a list whose elements have another type in the view. They
// have the same place as the list, because the paths of a mask contain no
// indexes.
func (p *Plan) planSlice(view, kind reflect.Type, at place) (copyFunc, error) {
	copyElement, err := p.planValue(view.Elem(), kind.Elem(), at)
	if err != nil {
		return nil, err
	}

	return func(dst, src reflect.Value) {
		if src.Len() == 0 {
			return
		}
		dst.Grow(src.Len())
		dst.SetLen(src.Len())
		for i := range src.Len() {
			copyElement(dst.Index(i), src.Index(i))
		}
	}, nil
}

// planMap plans a map that has another type in the view.
func (p *Plan) planMap(view, kind reflect.Type, at place) (copyFunc, error) {
	if view.Key().Kind() != kind.Key().Kind() {
		return nil, wrongTypeError(view, kind, at)
	}

	// A mask has no wildcard for keys, so it keeps the whole map.
	p.keep(at)
	at.isKept = true

	copyElement, err := p.planValue(view.Elem(), kind.Elem(), at)
	if err != nil {
		return nil, err
	}

	return func(dst, src reflect.Value) {
		if src.Len() == 0 {
			return
		}
		dst.Set(reflect.MakeMapWithSize(view, src.Len()))
		for key, element := range src.Seq2() {
			copied := reflect.New(view.Elem()).Elem()
			copyElement(copied, element)
			dst.SetMapIndex(key.Convert(view.Key()), copied)
		}
	}, nil
}

// planEntries plans a struct that picks some entries of a map, such as two labels.
func (p *Plan) planEntries(view, kind reflect.Type, at place) (copyFunc, error) {
	if kind.Key().Kind() != reflect.String {
		return nil, wrongTypeError(view, kind, at)
	}
	fields, err := viewFieldsOf(view)
	if err != nil {
		return nil, err
	}

	// In protobuf, all entries have the same field number, so keep the whole map.
	p.keep(at)
	at.isKept = true

	var copies []copyFunc
	for _, f := range fields {
		copyValue, err := p.planValue(f.typ, kind.Elem(), at.inside(f))
		if err != nil {
			return nil, err
		}
		key := reflect.ValueOf(f.name).Convert(kind.Key())
		copies = append(copies, func(dst, src reflect.Value) {
			if value := src.MapIndex(key); value.IsValid() {
				copyValue(dst.FieldByIndex(f.index), value)
			}
		})
	}
	return copyAll(copies), nil
}

// planStruct plans each field of a view's struct from the kind's field of the
// same JSON name.
func (p *Plan) planStruct(view, kind reflect.Type, at place) (copyFunc, error) {
	// The walk would never end. The kind's own type needs no walk, because it is
	// copied as a whole.
	if slices.Contains(at.types, view) {
		return nil, fmt.Errorf("%s has a type that contains itself: use %s for it", at, kind)
	}
	at.types = append(slices.Clip(at.types), view)

	fields, err := viewFieldsOf(view)
	if err != nil {
		return nil, err
	}

	// An empty struct still shows whether the value exists, or how many there are.
	// The object itself always exists, and has no path to keep.
	if len(fields) == 0 && len(at.names) > 0 {
		p.keep(at)
	}

	kindFields := fieldsOf(kind)
	var copies []copyFunc
	for _, f := range fields {
		source, exists := findField(kindFields, f.name)
		if !exists {
			return nil, unknownNameError(at, f.name, namesOf(kindFields))
		}
		copyField, err := p.planField(f, source, at.inside(source))
		if err != nil {
			return nil, err
		}
		copies = append(copies, copyField)
	}
	return copyAll(copies), nil
}

// planField plans one field of a struct. The function that it returns takes the
// structs that contain the two fields.
func (p *Plan) planField(view, kind field, at place) (copyFunc, error) {
	if slices.Contains(kind.options, "string") {
		return nil, fmt.Errorf(
			"%s has the JSON option string in the kind, which a view does not support", at)
	}

	// Equal types are usually assigned as a whole, but reflect can copy an
	// unexported embedded struct only field by field.
	plan := p.planValue
	isSameStruct := view.typ == kind.typ && view.typ.Kind() == reflect.Struct
	isUnexported := view.isUnexported || kind.isUnexported
	if isSameStruct && isUnexported {
		plan = p.planStruct
	}
	copyValue, err := plan(view.typ, kind.typ, at)
	if err != nil {
		return nil, err
	}

	return func(dst, src reflect.Value) {
		// An error means that an embedded pointer is nil. The field then stays
		// zero.
		if value, err := src.FieldByIndexErr(kind.index); err == nil {
			copyValue(dst.FieldByIndex(view.index), value)
		}
	}, nil
}

// copyAll returns a function that calls each of copies.
func copyAll(copies []copyFunc) copyFunc {
	return func(dst, src reflect.Value) {
		for _, copyField := range copies {
			copyField(dst, src)
		}
	}
}

func wrongTypeError(view, kind reflect.Type, at place) error {
	return fmt.Errorf("%s has the type %s, but the view has %s", at, kind, view)
}

// unknownNameError returns the error for a field of the view that the kind
// lacks. It suggests a known name that differs only in case, or else lists them
// all.
func unknownNameError(at place, name string, known []string) error {
	path := at.inside(field{name: name})
	for _, other := range known {
		if strings.EqualFold(other, name) {
			return fmt.Errorf("there is no field %s: give it the tag `json:%q`", path, other)
		}
	}
	return fmt.Errorf("there is no field %s; the JSON names at that place are %s",
		path, strings.Join(known, ", "))
}
