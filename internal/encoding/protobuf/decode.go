package protobuf

import (
	"fmt"
	"reflect"
	"unsafe"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/chunk"
)

// Decode is like into.Unmarshal(data). into must point to a zero value of the plan's
// type, and Decode panics if it has another type. strings makes the strings of the
// result, and nothing else in it refers to data.
func (p *Plan) Decode(data []byte, into Message, strings *chunk.Strings) error {
	value := p.mustValueOf(into)
	if p.isBuiltIn && p.decode(data, value.UnsafePointer(), strings) {
		return nil
	}

	value.Elem().SetZero()
	return into.Unmarshal(data)
}

// mustValueOf returns a message as a reflect.Value. It panics if the message is nil or
// of another type, because a plan accesses memory without any checks.
func (p *Plan) mustValueOf(m Message) reflect.Value {
	value := reflect.ValueOf(m)
	if value.Kind() != reflect.Pointer || value.Type().Elem() != p.goType || value.IsNil() {
		panic(fmt.Sprintf("protobuf: got a %T; want a *%v that is not nil", m, p.goType))
	}
	return value
}

// decode merges a message into the struct at an address. It returns false if the
// input is malformed or unusual, and the struct is then partly filled.
func (p *Plan) decode(data []byte, base unsafe.Pointer, strings *chunk.Strings) bool {
	for len(data) > 0 {
		t, n, size := readRecord(data)
		if t == 0 {
			return false
		}

		f := p.fieldOf(t)
		if f == nil || f.sort == sortRare {
			// Unmarshal merges its input into the struct, so it can take single fields.
			_, size = measureRun(data, t)
			if unmarshalAt(p.goType, base, data[:size]) != nil {
				return false
			}
			data = data[size:]
			continue
		}
		if t.wireType() != f.sort.wireType() {
			return false
		}

		// Find the place of the element.
		at := unsafe.Add(base, f.offset)
		switch f.shape {
		case shapePointer:
			at = f.dereference(at)
		case shapeSlice:
			at = p.appendElement(f, base, data, t)
		}

		switch f.sort {
		case sortBool:
			*(*bool)(at) = n != 0
		case sortInt32:
			*(*int32)(at) = int32(n)
		case sortInt64:
			*(*int64)(at) = int64(n)
		case sortString:
			*(*string)(at) = strings.Make(data[size-int(n) : size])
		default:
			if !f.decodeComposite(data[size-int(n):size], at, data, strings) {
				return false
			}
		}
		data = data[size:]
	}
	return true
}

// decodeComposite merges an element that is a message or the entry of a map into the value
// at an address. rest begins with the record of that element.
func (f *field) decodeComposite(element []byte, at unsafe.Pointer, rest []byte, strings *chunk.Strings) bool {
	switch f.sort {
	case sortMessage:
		return f.message.decode(element, at, strings)
	case sortTime:
		return (*metav1.Time)(at).Unmarshal(element) == nil
	case sortResources:
		return addResource((*corev1.ResourceList)(at), element, strings)
	case sortStringMap:
		entries := (*map[string]string)(at)
		if *entries == nil {
			t, _, _ := readRecord(rest)
			count, _ := measureRun(rest, t)
			*entries = make(map[string]string, count)
		}
		return addString(*entries, element, strings)
	default:
		return unmarshalAt(f.elem, at, element) == nil
	}
}

// fieldOf returns the field that a tag names, or nil.
func (p *Plan) fieldOf(t tag) *field {
	if int(t.number()) >= len(p.byNumber) {
		return nil
	}
	return p.byNumber[t.number()]
}

// unmarshalAt calls the Unmarshal method of the value at an address.
func unmarshalAt(t reflect.Type, at unsafe.Pointer, data []byte) error {
	return reflect.NewAt(t, at).Interface().(Message).Unmarshal(data)
}

// dereference returns the target of the pointer at an address, and allocates one if
// the pointer is nil.
func (f *field) dereference(at unsafe.Pointer) unsafe.Pointer {
	pointer := (*unsafe.Pointer)(at)
	if *pointer != nil {
		return *pointer
	}

	// The simple sorts need no reflection.
	switch f.sort {
	case sortBool:
		*pointer = unsafe.Pointer(new(bool))
	case sortInt32:
		*pointer = unsafe.Pointer(new(int32))
	case sortInt64:
		*pointer = unsafe.Pointer(new(int64))
	case sortString:
		*pointer = unsafe.Pointer(new(string))
	default:
		*pointer = reflect.New(f.elem).UnsafePointer()
	}
	return *pointer
}

// sliceHeader has the memory layout of a slice, whatever its element type is.
type sliceHeader struct {
	data             unsafe.Pointer
	length, capacity int
}

// appendElement appends a zero element to the slice f of the struct at base, and
// returns its address. data begins with the record of that element, whose tag is t.
func (p *Plan) appendElement(f *field, base unsafe.Pointer, data []byte, t tag) unsafe.Pointer {
	slice := (*sliceHeader)(unsafe.Add(base, f.offset))
	if slice.length == slice.capacity {
		count, _ := measureRun(data, t)
		if f.sort == sortString && slice.length == 0 {
			// Reflection would cost more than decoding a short list, and a Node has one for each image.
			*(*[]string)(unsafe.Pointer(slice)) = make([]string, 0, count)
		} else {
			reflect.NewAt(p.goType, base).Elem().Field(f.index).Grow(count)
		}

		// Like DeepCopy, leave no spare capacity, so that two appends to a shared
		// result do not overwrite each other. A server writes the elements of a list in
		// one run. If there are further runs, the spare capacity keeps them cheap.
		if slice.length == 0 {
			slice.capacity = count
		}
	}

	slice.length++
	return f.element(slice, slice.length-1)
}

// element returns the address of an element in the slice of f.
func (f *field) element(slice *sliceHeader, i int) unsafe.Pointer {
	return unsafe.Add(slice.data, uintptr(i)*f.elemSize)
}

// addString adds an entry to a map. It returns false if the entry is unusual.
func addString(entries map[string]string, entry []byte, strings *chunk.Strings) bool {
	key, value, ok := splitEntry(entry)
	if ok {
		entries[strings.Make(key)] = strings.Make(value)
	}
	return ok
}

// addResource is like addString for a ResourceList, which it allocates if necessary.
func addResource(list *corev1.ResourceList, entry []byte, strings *chunk.Strings) bool {
	name, text, ok := splitResource(entry)
	if !ok {
		return false
	}
	quantity, err := resource.ParseQuantity(strings.Make(text))
	if err != nil {
		return false
	}

	if *list == nil {
		*list = corev1.ResourceList{}
	}
	(*list)[corev1.ResourceName(strings.Make(name))] = quantity
	return true
}
