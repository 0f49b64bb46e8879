// Package protobuf decodes Kubernetes' built-in types with a fraction of the
// allocations that their generated code makes. It counts the elements of a list
// before it allocates them, and lets short strings share allocations.
//
// The result is always that of the generated Unmarshal method, including its errors.
// A Plan handles only the common sorts of field, in the form in which an API server
// writes them, and leaves everything else to the generated code:
//
//	a type that is not built in                the whole object
//	a field of a rare sort, or an unknown one  that field
//	malformed or unusual input                 the whole object, from its start
//
// See contributing/decisions/0042-one-decoder-for-protobuf.md.
package protobuf

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Message is a pointer to a type with generated protobuf code.
type Message interface{ Unmarshal([]byte) error }

// Plan says where the fields of one message type lie in memory. It is safe for
// concurrent use.
type Plan struct {
	goType reflect.Type

	// isBuiltIn is set if the type is known to have plain generated code. Otherwise
	// the Plan has no fields.
	isBuiltIn bool

	isObject bool // see IsObject

	// fields holds all fields of the struct, sorted by their numbers. Those that
	// protobuf omits, such as TypeMeta, have the number 0.
	fields []field

	// byNumber points into fields. It has nil for the numbers that the type lacks.
	byNumber []*field
}

// field is a field of a struct.
type field struct {
	sort  sort
	shape shape

	number protowire.Number
	index  int // for reflect.Value.Field

	offset, size uintptr

	// elem is the type of the field without its pointer or slice.
	elem     reflect.Type
	elemSize uintptr
	message  *Plan // the plan of elem, for sortMessage
}

// sort says how the elements of a field are decoded.
type sort uint8

const (
	sortRare sort = iota // by the generated code of the enclosing message

	// These have the wire type VarintType.
	sortBool
	sortInt32
	sortInt64

	// These have the wire type BytesType.
	sortString
	sortMessage   // a struct with a plan of its own
	sortTime      // a metav1.Time
	sortCustom    // any other struct, such as an IntOrString: by its own Unmarshal
	sortStringMap // an entry of a map[string]string
	sortResources // an entry of a corev1.ResourceList
)

// wireType returns the type that all sorts except sortRare require.
func (s sort) wireType() protowire.Type {
	if s >= sortString {
		return protowire.BytesType
	}
	return protowire.VarintType
}

// shape says how a field holds its elements.
type shape uint8

const (
	shapeSingle shape = iota
	shapePointer
	shapeSlice
)

// Plans are never removed. Their number is bounded by the types of the program.
var (
	// finished holds the results of PlanFor by their reflect.Type, for reads without a lock.
	finished sync.Map

	plansMu sync.Mutex
	plans   = map[reflect.Type]*Plan{} // includes those that are still being made
)

// PlanFor returns the plan of a type. The plan can decode only if a pointer to the type
// implements Message.
func PlanFor(t reflect.Type) *Plan {
	if p, ok := finished.Load(t); ok {
		return p.(*Plan)
	}

	plansMu.Lock()
	defer plansMu.Unlock()
	p := makePlan(t)
	finished.Store(t, p)
	return p
}

// IsBuiltIn reports whether the plan decodes its type itself, instead of leaving all of
// it to the type's Unmarshal.
func (p *Plan) IsBuiltIn() bool { return p.isBuiltIn }

// isBuiltIn reports whether t is one of Kubernetes' types with plain generated code,
// which a Plan decodes itself.
//
// Other projects use other generators, or write an Unmarshal by hand, so their struct
// tags prove nothing. Within Kubernetes, the types with handwritten protobuf code,
// such as Time and Quantity, are among those that have their own form in JSON.
func isBuiltIn(t reflect.Type) bool {
	isKubernetes := strings.HasPrefix(t.PkgPath(), "k8s.io/api/") ||
		strings.HasPrefix(t.PkgPath(), "k8s.io/apimachinery/")
	isCustom := reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
	return t.Kind() == reflect.Struct && isKubernetes && isMessage(t) && !isCustom
}

func isMessage(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[Message]())
}

// makePlan returns the plan of a type, and makes it if necessary. The caller holds
// plansMu.
func makePlan(t reflect.Type) *Plan {
	if p := plans[t]; p != nil {
		return p
	}

	// The plan is registered before its fields, because a type may refer to itself.
	p := &Plan{goType: t, isBuiltIn: isBuiltIn(t), isObject: isObject(t)}
	plans[t] = p
	if !p.isBuiltIn {
		return p
	}

	p.fields = make([]field, t.NumField())
	for i := range p.fields {
		p.fields[i] = planField(t.Field(i))
	}
	slices.SortFunc(p.fields, func(a, b field) int { return cmp.Compare(a.number, b.number) })

	for i, f := range p.fields {
		if f.number > 0 {
			p.byNumber = append(p.byNumber, make([]*field, int(f.number)+1-len(p.byNumber))...)
			p.byNumber[f.number] = &p.fields[i]
		}
	}
	return p
}

func planField(member reflect.StructField) field {
	f := field{
		number: NumberOf(member),
		index:  member.Index[0],
		offset: member.Offset,
		size:   member.Type.Size(),
		elem:   member.Type,
	}

	// A named slice such as ExtraValue is a message of its own.
	isWrapper := member.Type.Kind() != reflect.Struct && isMessage(member.Type)
	if f.number == 0 || isWrapper {
		return f
	}

	switch member.Type.Kind() {
	case reflect.Pointer:
		f.shape = shapePointer
		f.elem = member.Type.Elem()
	case reflect.Slice:
		f.shape = shapeSlice
		f.elem = member.Type.Elem()
	}
	f.elemSize = f.elem.Size()

	f.sort = sortOf(f.elem, f.shape)
	if f.sort == sortMessage {
		f.message = makePlan(f.elem)
	}
	return f
}

func sortOf(elem reflect.Type, s shape) sort {
	switch kind := elem.Kind(); {
	case elem == reflect.TypeFor[metav1.Time]():
		return sortTime
	case isBuiltIn(elem):
		return sortMessage
	case kind == reflect.Struct && isMessage(elem):
		return sortCustom
	case isMessage(elem):
		return sortRare
	case kind == reflect.String:
		return sortString
	case s == shapeSlice:
		// These are bytes, or numbers, which have two encodings in a list.
		return sortRare
	case kind == reflect.Bool:
		return sortBool
	case kind == reflect.Int32:
		return sortInt32
	case kind == reflect.Int64:
		return sortInt64
	case s == shapePointer:
		return sortRare
	case elem == reflect.TypeFor[map[string]string]():
		return sortStringMap
	case elem == reflect.TypeFor[corev1.ResourceList]():
		return sortResources
	}
	return sortRare
}

// NumberOf returns the number in a tag such as `protobuf:"bytes,2,opt,name=spec"`, or 0.
func NumberOf(f reflect.StructField) protowire.Number {
	_, rest, _ := strings.Cut(f.Tag.Get("protobuf"), ",")
	digits, _, _ := strings.Cut(rest, ",")
	number, _ := strconv.ParseInt(digits, 10, 32) // 0 if it is not a number
	return protowire.Number(number)
}
