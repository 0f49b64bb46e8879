package view

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// Plan says how the fields of a view are found in the objects of its kind. It is
// safe for concurrent use.
//
// A plan is made by walking the view's type and the kind's type side by side,
// and matching their fields by JSON name. For a view of a pod with only
// spec.nodeName, the walk yields:
//
//	a path for the JSON mask       "spec", "nodeName"
//	a path for the protobuf mask   2, 10, from the struct tags of corev1.Pod
//	a copyFunc                     view.Spec.NodeName = pod.Spec.NodeName
type Plan struct {
	// ReadsProtobuf is set if the kind's type has generated code, and a number
	// for each field of the view.
	ReadsProtobuf bool
	// MetadataOnly is set if the view has no field outside of the metadata.
	MetadataOnly bool
	// NeedsSchema is set if the kind has no Go type. Only CheckSchema can check
	// the fields then.
	NeedsSchema bool

	viewType, kindType reflect.Type
	mask               *wire.Mask
	hasQuantity        bool
	copy               copyFunc // nil with NeedsSchema
	// zeroObjects holds pointers to zero values of kindType. Decode reuses them,
	// because a type such as corev1.Pod is larger than most views.
	zeroObjects sync.Pool
}

// copyFunc sets a zero part of a view from the same part of an object. The two
// may then share memory.
type copyFunc func(view, object reflect.Value)

type protobufDecoder interface{ Unmarshal([]byte) error }

var errNoProtobuf = errors.New("this view cannot be decoded from protobuf; set SourceOptions.JSON")

// New returns the plan of a view type. The error names a field that the kind
// lacks, or has with another type.
func New(viewType reflect.Type) (*Plan, error) {
	if !Is(reflect.New(viewType).Interface()) {
		return nil, fmt.Errorf("view %s: embed kube.View once, without a field name", viewType)
	}
	return newPlan(viewType, KindType(viewType))
}

func newPlan(viewType, kindType reflect.Type) (*Plan, error) {
	// MetadataOnly and ReadsProtobuf hold until the walk finds a field against
	// them.
	p := &Plan{viewType: viewType, kindType: kindType, mask: wire.NewMask(), MetadataOnly: true}
	p.zeroObjects.New = func() any { return reflect.New(kindType).Interface() }
	_, p.ReadsProtobuf = reflect.New(kindType).Interface().(protobufDecoder)
	p.NeedsSchema = kindType == reflect.TypeFor[unstructured.Unstructured]()
	quantity := reflect.TypeFor[resource.Quantity]()
	p.hasQuantity = contains(viewType, quantity, map[reflect.Type]bool{})

	if err := p.planRoot(); err != nil {
		return nil, fmt.Errorf("view %s of %s: %w", viewType, kindType, err)
	}
	return p, nil
}

// planRoot checks the two types as a whole, and then plans the view's fields.
func (p *Plan) planRoot() error {
	if p.kindType.Kind() != reflect.Struct {
		return errors.New("the argument of kube.View must be a struct, such as corev1.Pod")
	}
	if KindType(p.kindType) != nil {
		return errors.New("the argument of kube.View is a view itself: " +
			"use the type of a kind, such as corev1.Pod")
	}
	if decodesItself(p.viewType) {
		return errors.New("a view must not have its own UnmarshalJSON")
	}
	if decodesItself(p.kindType) && !p.NeedsSchema {
		return errors.New("a view would skip the UnmarshalJSON of the kind; " +
			"kube.View[unstructured.Unstructured] reads what the server sends")
	}

	fields, err := viewFieldsOf(p.viewType)
	if err != nil {
		return err
	}
	for _, f := range fields {
		if f.name == "kind" || f.name == "apiVersion" {
			return fmt.Errorf("%s is the same for all objects: remove the field", f.name)
		}
		if f.name != "metadata" {
			p.MetadataOnly = false
		}
	}

	if p.NeedsSchema {
		return p.planWithoutType(fields)
	}
	p.copy, err = p.planStruct(p.viewType, p.kindType, place{})
	return err
}

// planWithoutType keeps the fields of a view whose kind has no Go type. It can
// check only the metadata.
func (p *Plan) planWithoutType(fields []field) error {
	for _, f := range fields {
		at := place{}.inside(field{name: f.name})
		if f.name != "metadata" {
			if err := p.keepUnchecked(f.typ, at); err != nil {
				return err
			}
			continue
		}
		if _, err := p.planValue(f.typ, reflect.TypeFor[metav1.ObjectMeta](), at); err != nil {
			return err
		}
	}
	return nil
}

// keepUnchecked adds the fields of t, a type in the view, to the mask. There is
// no type to compare them with, so it checks only their tags.
func (p *Plan) keepUnchecked(t reflect.Type, at place) error {
	// A custom decoder may read any field, and a recursive type has endless paths.
	if decodesItself(t) || slices.Contains(at.types, t) {
		p.keep(at)
		return nil
	}
	at.types = append(slices.Clip(at.types), t)

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return p.keepUnchecked(t.Elem(), at)
	case reflect.Map:
		// A mask has no wildcard for keys, so it keeps the whole map.
		p.keep(at)
		at.isKept = true
		return p.keepUnchecked(t.Elem(), at)
	case reflect.Struct:
		return p.keepUncheckedFields(t, at)
	}
	p.keep(at)
	return nil
}

func (p *Plan) keepUncheckedFields(t reflect.Type, at place) error {
	fields, err := checkedFieldsOf(t)
	if err != nil {
		return err
	}
	if len(fields) == 0 {
		p.keep(at)
	}
	for _, f := range fields {
		if err := p.keepUnchecked(f.typ, at.inside(f)); err != nil {
			return err
		}
	}
	return nil
}

// Keeps reports whether masked objects have all of a field, such as "spec.nodeName".
func (p *Plan) Keeps(path string) bool { return p.mask.KeepsJSON(strings.Split(path, ".")...) }

// place is a value inside an object.
type place struct {
	names   []string           // its path in JSON
	numbers []protowire.Number // its path in protobuf; 0 is a field without a number
	types   []reflect.Type     // the structs of the view around it
	// isKept is set inside a value that the mask already keeps as a whole.
	isKept bool
}

// inside returns the place of a field of the value at this place.
func (at place) inside(f field) place {
	at.names = append(slices.Clip(at.names), f.name)
	at.numbers = slices.Concat(at.numbers, f.numbers)
	return at
}

func (at place) String() string { return strings.Join(at.names, ".") }

// keep adds a whole value to the mask.
func (p *Plan) keep(at place) {
	if at.isKept {
		return
	}

	p.mask.KeepJSON(at.names...)
	if len(at.numbers) == 0 || slices.Contains(at.numbers, 0) {
		p.ReadsProtobuf = false
		return
	}
	p.mask.KeepProtobuf(at.numbers...)
}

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

func wrongTypeError(view, kind reflect.Type, at place) error {
	return fmt.Errorf("%s has the type %s, but the view has %s", at, kind, view)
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

func copyAll(copies []copyFunc) copyFunc {
	return func(v, object reflect.Value) {
		for _, copyField := range copies {
			copyField(v, object)
		}
	}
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

// field is a member of a struct in JSON. It may belong to an embedded struct.
type field struct {
	name    string
	typ     reflect.Type
	index   []int              // for FieldByIndex
	numbers []protowire.Number // one for each index; 0 if there is none
	options []string           // of its JSON tag
	// isBehindPointer is set if it belongs to an embedded pointer.
	isBehindPointer bool
	// isUnexported is set for an embedded struct with a JSON name. Only its
	// fields can be set.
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
		case isEmbeddedStruct && f.name == "":
			f.isBehindPointer = f.isBehindPointer || member.Type.Kind() == reflect.Pointer
			fields = appendFields(fields, withoutPointer(member.Type), f, append(around, t))
		case member.IsExported():
			f.name = cmp.Or(f.name, member.Name)
			fields = append(fields, f)
		case isEmbeddedStruct:
			f.isUnexported = true
			f.isBehindPointer = f.isBehindPointer || member.Type.Kind() == reflect.Pointer
			fields = append(fields, f)
		}
	}
	return fields
}

// viewFieldsOf is like checkedFieldsOf. It also refuses the fields that JSON and
// protobuf would fill in different ways.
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

// decodesItself reports whether a type has its own form in JSON, as metav1.Time
// and resource.Quantity have.
func decodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// contains reports whether a value of t may have a part of the type wanted. seen
// has the types that were visited.
func contains(t, wanted reflect.Type, seen map[reflect.Type]bool) bool {
	if t == wanted || seen[t] {
		return t == wanted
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
