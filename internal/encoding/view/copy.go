package view

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// copyFunc sets a zero part of a view from the same part of an object. The two
// may then share memory.
type copyFunc func(view, object reflect.Value)

// planValue checks the type that a view has at a place against that of the kind. It
// adds what the view needs to the mask, and returns the function that copies it.
func (p *Plan) planValue(view, kind reflect.Type, at place) (copyFunc, error) {
	switch {
	case view == kind:
		p.keep(at)
		return reflect.Value.Set, nil
	case kind.Kind() == reflect.Pointer:
		return p.planPointer(view, kind, at)
	case decodesItself(view), decodesItself(kind):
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
		return func(v, object reflect.Value) { v.Set(object.Convert(view)) }, nil
	}
	return nil, wrongTypeError(view, kind, at)
}

// planPointer plans an optional value. If the view has no pointer there, a
// missing value becomes the zero value.
func (p *Plan) planPointer(view, kind reflect.Type, at place) (copyFunc, error) {
	copyValue, err := p.planValue(withoutPointer(view), kind.Elem(), at)
	return func(v, object reflect.Value) {
		if object.IsNil() {
			return
		}
		if view.Kind() == reflect.Pointer {
			v.Set(reflect.New(view.Elem()))
			v = v.Elem()
		}
		copyValue(v, object.Elem())
	}, err
}

func (p *Plan) planSlice(view, kind reflect.Type, at place) (copyFunc, error) {
	copyElement, err := p.planValue(view.Elem(), kind.Elem(), at)
	return func(v, object reflect.Value) {
		if object.Len() == 0 {
			return
		}
		v.Grow(object.Len())
		v.SetLen(object.Len())
		for i := range object.Len() {
			copyElement(v.Index(i), object.Index(i))
		}
	}, err
}

func (p *Plan) planMap(view, kind reflect.Type, at place) (copyFunc, error) {
	if view.Key().Kind() != kind.Key().Kind() {
		return nil, wrongTypeError(view, kind, at)
	}

	// A mask has no wildcard for keys, so it keeps the whole map.
	p.keep(at)
	at.isKept = true

	copyElement, err := p.planValue(view.Elem(), kind.Elem(), at)
	return func(v, object reflect.Value) {
		if object.Len() == 0 {
			return
		}
		v.Set(reflect.MakeMapWithSize(view, object.Len()))
		for key, element := range object.Seq2() {
			copied := reflect.New(view.Elem()).Elem()
			copyElement(copied, element)
			v.SetMapIndex(key.Convert(view.Key()), copied)
		}
	}, err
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
		copies = append(copies, func(v, object reflect.Value) {
			if value := object.MapIndex(key); value.IsValid() {
				copyValue(v.FieldByIndex(f.index), value)
			}
		})
	}
	return copyAll(copies), nil
}

// planStruct plans each field of a view's struct from the kind's field of the
// same JSON name.
func (p *Plan) planStruct(view, kind reflect.Type, at place) (copyFunc, error) {
	if slices.Contains(at.types, view) {
		return nil, fmt.Errorf("%s has a type that contains itself: use %s for it", at, kind)
	}
	at.types = append(slices.Clip(at.types), view)

	fields, err := viewFieldsOf(view)
	if err != nil {
		return nil, err
	}

	// An empty struct still shows whether the value exists, or how many there are.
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
		if slices.Contains(source.options, "string") {
			return nil, fmt.Errorf(
				"%s has the JSON option string in the kind, which a view does not support",
				at.inside(source))
		}

		// Equal types are usually assigned as a whole, but reflect can copy an
		// unexported embedded struct only field by field.
		planField := p.planValue
		cannotBeAssigned := f.isUnexported || source.isUnexported
		if cannotBeAssigned && f.typ == source.typ && f.typ.Kind() == reflect.Struct {
			planField = p.planStruct
		}
		copyValue, err := planField(f.typ, source.typ, at.inside(source))
		if err != nil {
			return nil, err
		}

		copies = append(copies, func(v, object reflect.Value) {
			// An error means that an embedded pointer is nil. The field then
			// stays zero.
			if value, err := object.FieldByIndexErr(source.index); err == nil {
				copyValue(v.FieldByIndex(f.index), value)
			}
		})
	}
	return copyAll(copies), nil
}

func copyAll(copies []copyFunc) copyFunc {
	return func(v, object reflect.Value) {
		for _, copyField := range copies {
			copyField(v, object)
		}
	}
}

func wrongTypeError(view, kind reflect.Type, at place) error {
	return fmt.Errorf("%s has the type %s, but the view has %s", at, kind, view)
}

// unknownNameError says that an object has no field of a name, and which it has.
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
