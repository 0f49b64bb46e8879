package view

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// A view is a user's struct with only some fields of a kind. Protobuf can be
// decoded only into the Go type of the kind, such as corev1.Pod, so the view's
// fields must be copied from there. This file prepares that for a Plan, by
// walking the two types side by side.
//
// Each plan method takes the types at one place in the object: dstType from the
// view, and srcType from the kind. It checks that they fit, adds the fields
// that the view needs to the plan's mask, and returns a function that copies
// the value.
//
// The copy functions nest as the types do. For spec.containers[].image of a
// pod, the function from planSlice loops over the containers, and calls the
// function from planStruct to copy the image of each. So fields are matched
// once, and not for every object.

// copyFunc sets dst, a zero part of a view, from src, the same part of a decoded
// object. The two may then share memory.
type copyFunc func(dst, src reflect.Value)

// planValue plans a value of any type.
func (p *Plan) planValue(dstType, srcType reflect.Type, at place) (copyFunc, error) {
	switch {
	case dstType == srcType:
		p.keep(at)
		return reflect.Value.Set, nil
	case srcType.Kind() == reflect.Pointer:
		return p.planPointer(dstType, srcType, at)
	case decodesItself(dstType), decodesItself(srcType):
		// A copy between different types would bypass the custom decoder, and
		// might not yield what JSON does.
		return nil, wrongTypeError(dstType, srcType, at)
	case dstType.Kind() == reflect.Struct && srcType.Kind() == reflect.Map:
		return p.planEntries(dstType, srcType, at)
	case dstType.Kind() != srcType.Kind():
		return nil, wrongTypeError(dstType, srcType, at)
	case srcType.Kind() == reflect.Struct:
		return p.planStruct(dstType, srcType, at)
	case srcType.Kind() == reflect.Slice:
		return p.planSlice(dstType, srcType, at)
	case srcType.Kind() == reflect.Map:
		return p.planMap(dstType, srcType, at)
	case srcType.ConvertibleTo(dstType): // such as a string for a corev1.PodPhase
		p.keep(at)
		return func(dst, src reflect.Value) { dst.Set(src.Convert(dstType)) }, nil
	}
	return nil, wrongTypeError(dstType, srcType, at)
}

// planPointer plans an optional value. If the view has no pointer there, a
// missing value becomes the zero value.
func (p *Plan) planPointer(dstType, srcType reflect.Type, at place) (copyFunc, error) {
	copyValue, err := p.planValue(withoutPointer(dstType), srcType.Elem(), at)
	if err != nil {
		return nil, err
	}

	return func(dst, src reflect.Value) {
		if src.IsNil() {
			return
		}
		if dstType.Kind() == reflect.Pointer {
			dst.Set(reflect.New(dstType.Elem()))
			dst = dst.Elem()
		}
		copyValue(dst, src.Elem())
	}, nil
}

// planSlice plans a list whose elements have another type in the view. The
// elements have the same place as the list, because the paths of a mask contain
// no indexes. An empty list becomes nil.
func (p *Plan) planSlice(dstType, srcType reflect.Type, at place) (copyFunc, error) {
	copyElement, err := p.planValue(dstType.Elem(), srcType.Elem(), at)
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

// planMap plans a map that has another type in the view. An empty map becomes
// nil.
func (p *Plan) planMap(dstType, srcType reflect.Type, at place) (copyFunc, error) {
	if dstType.Key().Kind() != srcType.Key().Kind() {
		return nil, wrongTypeError(dstType, srcType, at)
	}

	// A mask has no wildcard for keys, so it keeps the whole map.
	p.keep(at)
	at.isKept = true

	copyElement, err := p.planValue(dstType.Elem(), srcType.Elem(), at)
	if err != nil {
		return nil, err
	}

	return func(dst, src reflect.Value) {
		if src.Len() == 0 {
			return
		}
		dst.Set(reflect.MakeMapWithSize(dstType, src.Len()))
		for key, element := range src.Seq2() {
			copied := reflect.New(dstType.Elem()).Elem()
			copyElement(copied, element)
			dst.SetMapIndex(key.Convert(dstType.Key()), copied)
		}
	}, nil
}

// planEntries plans a struct that picks some entries of a map, such as two labels.
func (p *Plan) planEntries(dstType, srcType reflect.Type, at place) (copyFunc, error) {
	if srcType.Key().Kind() != reflect.String {
		return nil, wrongTypeError(dstType, srcType, at)
	}
	fields, err := viewFieldsOf(dstType)
	if err != nil {
		return nil, err
	}

	// In protobuf, all entries have the same field number, so keep the whole map.
	p.keep(at)
	at.isKept = true

	var copies []copyFunc
	for _, f := range fields {
		copyValue, err := p.planValue(f.typ, srcType.Elem(), at.inside(f))
		if err != nil {
			return nil, err
		}
		key := reflect.ValueOf(f.name).Convert(srcType.Key())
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
func (p *Plan) planStruct(dstType, srcType reflect.Type, at place) (copyFunc, error) {
	// A recursive type in the view would make the walk endless. The error
	// suggests the kind's own type, which needs no walk because planValue
	// copies equal types as a whole.
	if slices.Contains(at.types, dstType) {
		return nil, fmt.Errorf("%s has a type that contains itself: use %s for it", at, srcType)
	}
	at.types = append(slices.Clip(at.types), dstType)

	fields, err := viewFieldsOf(dstType)
	if err != nil {
		return nil, err
	}

	// A struct without fields would add nothing to the mask. But it still shows
	// whether the value exists, or how many elements a list has, so the value
	// must be kept. The exception is the object itself, which always exists.
	if len(fields) == 0 && len(at.names) > 0 {
		p.keep(at)
	}

	kindFields := fieldsOf(srcType)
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
func (p *Plan) planField(dstField, srcField field, at place) (copyFunc, error) {
	if slices.Contains(srcField.options, "string") {
		return nil, fmt.Errorf(
			"%s has the JSON option string in the kind, which a view does not support", at)
	}

	// Equal types are usually assigned as a whole, but reflect can copy an
	// unexported embedded struct only field by field.
	plan := p.planValue
	isSameStruct := dstField.typ == srcField.typ && dstField.typ.Kind() == reflect.Struct
	isUnexported := dstField.isUnexported || srcField.isUnexported
	if isSameStruct && isUnexported {
		plan = p.planStruct
	}
	copyValue, err := plan(dstField.typ, srcField.typ, at)
	if err != nil {
		return nil, err
	}

	return func(dst, src reflect.Value) {
		// An error means that an embedded pointer is nil. The field then stays
		// zero.
		if value, err := src.FieldByIndexErr(srcField.index); err == nil {
			copyValue(dst.FieldByIndex(dstField.index), value)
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

func wrongTypeError(dstType, srcType reflect.Type, at place) error {
	return fmt.Errorf("%s has the type %s, but the view has %s", at, srcType, dstType)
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
