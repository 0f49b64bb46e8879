package flat

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"time"
	"unique"
	"unsafe"

	"k8s.io/apimachinery/pkg/api/resource"
)

// form is the way in which a value is written. Numbers are varints.
type form int

const (
	formZero      form = iota // nothing; only the zero value is accepted
	formScalar                // its memory, which has no pointer
	formString                // the length and the bytes
	formStruct                // 1 + the index and the value of each nonzero field, then 0
	formArray                 // the elements
	formPointer               // 0 for nil, or 1 and the value
	formSlice                 // 0 for nil, or 1 + the length and the elements
	formBytes                 // the same for bytes
	formMap                   // 0 for nil, or 1 + the length and the entries, sorted by key
	formStringMap             // the same for map[string]string
	formJSONMap               // the same for map[string]any
	formAny                   // 0 for nil, or 1 + the index of the type in jsonTypes and the value
	formTime                  // seconds, nanoseconds and the zone
	formHandle                // 0 for the zero unique.Handle[string], or 1 + the length and the bytes
)

// plan says how the values of a type are written. It does not change after NewCodec.
type plan struct {
	form   form
	goType reflect.Type
	size   uintptr
	elem   *plan   // of an array, pointer, slice or map
	fields []field // of a struct; a struct inside is replaced by its fields
	// dynamic has a plan for each of jsonTypes, if the form is formAny.
	dynamic []*plan
}

// field is a field of a struct. Its offset counts from the start of the
// outermost struct into which it was flattened.
type field struct {
	offset uintptr
	plan   *plan
}

// jsonTypes are the types that the JSON decoder stores in an interface.
var jsonTypes = []reflect.Type{
	reflect.TypeFor[string](),
	reflect.TypeFor[bool](),
	reflect.TypeFor[int64](),
	reflect.TypeFor[float64](),
	reflect.TypeFor[map[string]any](),
	reflect.TypeFor[[]any](),
}

// planner holds all plans, including those that are still being made.
type planner map[planKey]*plan

type planKey struct {
	goType reflect.Type
	opaque bool
}

// planFor returns the plan of a type. A value is opaque if the addresses in it
// may have a meaning (see isOpaque). Its plan then accepts only nil pointers.
func (known planner) planFor(t reflect.Type, opaque bool) *plan {
	if p, ok := known[planKey{t, opaque}]; ok {
		return p
	}

	// The plan is registered before its parts, because a type may refer to itself.
	p := &plan{form: formOf(t, opaque), goType: t, size: t.Size()}
	known[planKey{t, opaque}] = p

	switch p.form {
	case formArray, formPointer, formSlice, formMap, formJSONMap:
		p.elem = known.planFor(t.Elem(), opaque || choosesAddresses(t, t))
	case formStruct:
		p.fields = known.appendFields(nil, t, 0, opaque)
	case formAny:
		for _, dynamic := range jsonTypes {
			p.dynamic = append(p.dynamic, known.planFor(dynamic, opaque))
		}
	}
	return p
}

// formOf chooses the form of a type. Special cases precede the general form of
// their kind.
func formOf(t reflect.Type, opaque bool) form {
	switch kind := t.Kind(); {
	case reflect.Bool <= kind && kind <= reflect.Complex128:
		return formScalar
	case kind == reflect.String:
		return formString
	case kind == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[time.Time]()):
		return formTime
	case t == reflect.TypeFor[unique.Handle[string]]():
		// managedFields contain such a handle since Kubernetes 0.38.
		return formHandle
	case kind == reflect.Struct:
		return formStruct
	case kind == reflect.Array:
		return formArray
	case kind == reflect.Pointer && !opaque:
		return formPointer
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return formBytes
	case kind == reflect.Slice:
		return formSlice
	case kind == reflect.Map && t.ConvertibleTo(reflect.TypeFor[map[string]string]()):
		return formStringMap
	case kind == reflect.Map && t.ConvertibleTo(reflect.TypeFor[map[string]any]()):
		return formJSONMap
	case kind == reflect.Map && t.Key().Kind() == reflect.String:
		return formMap
	case kind == reflect.Interface && t.NumMethod() == 0:
		return formAny
	}
	return formZero
}

// appendFields appends the fields of the struct t, which begins at an offset.
func (known planner) appendFields(
	fields []field, t reflect.Type, offset uintptr, opaque bool,
) []field {
	for f := range t.Fields() {
		fieldIsOpaque := opaque || isOpaque(t, f)
		switch {
		case f.Type.Size() == 0:
			// There is nothing to write.
		case formOf(f.Type, fieldIsOpaque) == formStruct:
			fields = known.appendFields(fields, f.Type, offset+f.Offset, fieldIsOpaque)
		default:
			fields = append(fields, field{offset + f.Offset, known.planFor(f.Type, fieldIsOpaque)})
		}
	}
	return fields
}

// isOpaque reports whether a field is filled by code other than the JSON
// decoder. Such code may depend on addresses, which a copy does not preserve.
func isOpaque(parent reflect.Type, f reflect.StructField) bool {
	// The private pointer of a Quantity leads to a plain number. Without this
	// exception, an object with a quantity such as 1.5Gi would have no flat form.
	if parent == reflect.TypeFor[resource.Quantity]() {
		return false
	}

	isInline := f.Anonymous && f.Type.Kind() == reflect.Struct
	if isPrivate := !f.IsExported() && !isInline; isPrivate || f.Tag.Get("json") == "-" {
		return true
	}
	return choosesAddresses(parent, f.Type)
}

// choosesAddresses reports whether owner has a decoder of its own, and field
// holds pointers to structs. That decoder then decides where they point.
func choosesAddresses(owner, field reflect.Type) bool {
	// The decoders of Kubernetes' union types only choose which field to fill.
	isKubernetes := strings.HasPrefix(owner.PkgPath(), "k8s.io/")
	if isKubernetes || !decodesItself(owner) {
		return false
	}

	if kind := field.Kind(); kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map {
		field = field.Elem()
	}
	return field.Kind() == reflect.Pointer && field.Elem().Kind() == reflect.Struct
}

func decodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// sliceHeader is the memory of any slice.
type sliceHeader struct {
	data             unsafe.Pointer
	length, capacity int
}

// memory returns the bytes of the value at an address.
func (p *plan) memory(at unsafe.Pointer) []byte { return unsafe.Slice((*byte)(at), p.size) }

// index returns the address of an element in an array of p's type.
func (p *plan) index(first unsafe.Pointer, i int) unsafe.Pointer {
	return unsafe.Add(first, uintptr(i)*p.size)
}

// The zones of formTime. The name and the offset follow zoneFixed.
const (
	zoneUTC = iota
	zoneLocal
	zoneFixed
)
