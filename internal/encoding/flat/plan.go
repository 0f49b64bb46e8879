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

// plan says how the values of a Go type are written and read. NewCodec derives it
// from the type once, so that writer and reader need little reflection for each
// value. Plans refer to each other as their types do, and may form cycles. They do
// not change after NewCodec.
type plan struct {
	form   form
	goType reflect.Type
	size   uintptr // of a value in memory

	// At most one of these is set, depending on the form.
	elem    *plan   // of an array, pointer, slice or map
	fields  []field // of a struct; a struct inside is replaced by its fields
	dynamic []*plan // of an interface: a plan for each of jsonTypes
}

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
	formBytes                 // like formSlice, for bytes
	formMap                   // 0 for nil, or 1 + the length and the entries, sorted by key
	formStringMap             // like formMap, for map[string]string
	formJSONMap               // like formMap, for map[string]any
	formAny                   // 0 for nil, or 1 + the index of the type in jsonTypes and the value
	formTime                  // seconds, nanoseconds and the zone
	formHandle                // a unique.Handle[string]: like formBytes, with 0 for the zero one
)

// These codes stand for the zone in formTime. zoneFixed is followed by the
// zone's name and offset.
const (
	zoneUTC = iota
	zoneLocal
	zoneFixed
)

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
	goType  reflect.Type
	opacity opacity
}

// opacity says whether a value is opaque, which means that the program may
// depend on the addresses in it. For example, netip.Addr tells IPv4 from IPv6
// by comparing a private pointer with a global one. A copy has other addresses,
// so it would not behave like the original. isOpaque decides which fields are
// opaque, and all parts of an opaque value are opaque too.
type opacity uint8

const (
	transparent opacity = iota // pointers are followed
	opaque                     // only nil pointers are accepted
)

// planFor returns the plan of a type. If it is new, planFor makes and registers
// it, along with the plans of its parts.
func (known planner) planFor(t reflect.Type, mode opacity) *plan {
	key := planKey{goType: t, opacity: mode}
	if p, ok := known[key]; ok {
		return p
	}

	// The plan is registered before its parts, because a type may refer to itself.
	p := &plan{form: formOf(t, mode), goType: t, size: t.Size()}
	known[key] = p

	switch p.form {
	case formArray, formPointer, formSlice, formMap, formJSONMap:
		// A named slice or map may have a decoder of its own, just like a struct.
		if mode == transparent && choosesAddresses(t, t) {
			mode = opaque
		}
		p.elem = known.planFor(t.Elem(), mode)
	case formStruct:
		p.fields = known.appendFields(nil, t, 0, mode)
	case formAny:
		for _, dynamic := range jsonTypes {
			p.dynamic = append(p.dynamic, known.planFor(dynamic, mode))
		}
	}
	return p
}

// formOf chooses the form of a type. Special cases precede the general form of
// their kind. A type that cannot be copied, such as a channel or an opaque
// pointer, gets formZero.
func formOf(t reflect.Type, mode opacity) form {
	switch kind := t.Kind(); {
	case reflect.Bool <= kind && kind <= reflect.Complex128:
		// This range holds bool and all numbers.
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
	case kind == reflect.Pointer && mode == transparent:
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

// appendFields appends the fields of the struct t, with each nested struct
// replaced by its own fields. offset is where t begins in the outermost struct.
func (known planner) appendFields(
	fields []field, t reflect.Type, offset uintptr, mode opacity,
) []field {
	for f := range t.Fields() {
		fieldMode := mode
		if mode == transparent && isOpaque(t, f) {
			fieldMode = opaque
		}

		switch {
		case f.Type.Size() == 0:
			// There is nothing to write.
		case formOf(f.Type, fieldMode) == formStruct:
			fields = known.appendFields(fields, f.Type, offset+f.Offset, fieldMode)
		default:
			p := known.planFor(f.Type, fieldMode)
			fields = append(fields, field{offset: offset + f.Offset, plan: p})
		}
	}
	return fields
}

// isOpaque reports whether the field f of the struct parent is opaque: see
// opacity. That is assumed if code other than the JSON decoder sets the
// pointers in the field, because nothing is known about what that code does
// with addresses.
func isOpaque(parent reflect.Type, f reflect.StructField) bool {
	// The private pointer of a Quantity leads to a plain number. Without this
	// exception, an object with a quantity such as 1.5Gi would have no flat form.
	if parent == reflect.TypeFor[resource.Quantity]() {
		return false
	}

	// The JSON decoder fills the fields of an embedded struct even if its type is
	// not exported.
	isInline := f.Anonymous && f.Type.Kind() == reflect.Struct
	isPrivate := !f.IsExported() && !isInline
	if isPrivate || f.Tag.Get("json") == "-" {
		return true
	}
	return choosesAddresses(parent, f.Type)
}

// choosesAddresses reports whether the type owner has a JSON decoder of its
// own, and its part of the type part is a pointer to a struct, or a slice,
// array or map of such pointers. That decoder then decides where they point,
// for example to a global value that the program recognizes by its address. For
// a named slice or map, owner and part are the same type.
func choosesAddresses(owner, part reflect.Type) bool {
	// Kubernetes' own types are exempt. The decoders of its union types only
	// choose which field to fill.
	isKubernetes := strings.HasPrefix(owner.PkgPath(), "k8s.io/")
	if isKubernetes || !decodesItself(owner) {
		return false
	}

	switch part.Kind() {
	case reflect.Slice, reflect.Array, reflect.Map:
		part = part.Elem()
	}
	return part.Kind() == reflect.Pointer && part.Elem().Kind() == reflect.Struct
}

// decodesItself reports whether the JSON decoder leaves t to a method of t.
func decodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// sliceHeader has the memory layout of a slice, whatever its element type is.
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
