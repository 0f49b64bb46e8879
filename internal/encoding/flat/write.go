package flat

import (
	"encoding/binary"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
	"unique"
	"unsafe"

	"github.com/gocampus/hark/internal/encoding/chunk"
)

// writer produces the flat form of a Go value for Codec.Encode. It walks the
// value's memory with the help of a plan, which describes the layout of a type
// and says in which form its values are written: see plan.go for the format.
//
// Its methods return false if they refuse a value, for one of the reasons in
// the package comment. The output is then incomplete and must be discarded.
type writer struct {
	data []byte // the output

	// long measures the long values that have been written so far.
	long Long

	// depth is the number of calls of write that have not returned yet.
	depth int
}

// These limits stop the writer in a cycle, or in a value that refers to the same
// parts again and again. maxSize is checked only before each value, so the last
// one may exceed it.
const (
	maxDepth = 1000
	maxSize  = 16 << 20
)

// smallMap is the number of keys that can be sorted in a slice on the stack.
const smallMap = 16

func (w *writer) writeNumber(n int) { w.data = binary.AppendUvarint(w.data, uint64(n)) }

func (w *writer) writeString(s string) {
	w.writeNumber(len(s))
	w.data = append(w.data, s...)
	w.long.Strings += ifLong(len(s))
}

// ifLong returns a length that counts for Long, and 0 for a shorter one.
func ifLong(length int) int {
	if length > chunk.MaxShort {
		return length
	}
	return 0
}

// writeLength begins a value that may be nil, such as a slice. It writes 0 for
// nil, and otherwise 1 + length. For a pointer, callers pass the length 0.
func (w *writer) writeLength(length int, isNil bool) {
	if isNil {
		w.writeNumber(0)
	} else {
		w.writeNumber(1 + length)
	}
}

// write appends the value of p's type at an address.
func (w *writer) write(p *plan, at unsafe.Pointer) bool {
	if w.depth == maxDepth || len(w.data) > maxSize {
		return false
	}

	w.depth++
	ok := true
	switch p.form {
	case formZero:
		// The type cannot be copied, so only its zero value is accepted.
		ok = isZero(p, at)
	case formScalar:
		w.data = append(w.data, p.memory(at)...)
	case formString:
		w.writeString(*(*string)(at))

	case formStruct:
		ok = w.writeStruct(p, at)
	case formArray:
		ok = w.writeElements(p.elem, at, p.goType.Len())
	case formPointer:
		ok = w.writePointer(p, *(*unsafe.Pointer)(at))
	case formSlice:
		ok = w.writeSlice(p, (*sliceHeader)(at))
	case formBytes:
		w.writeBytes(*(*[]byte)(at))

	case formMap:
		ok = w.writeMap(p, reflect.NewAt(p.goType, at).Elem())
	case formStringMap:
		w.writeStringMap(*(*map[string]string)(at))
	case formJSONMap:
		ok = w.writeJSONMap(p, *(*map[string]any)(at))

	case formAny:
		ok = w.writeAny(p, *(*any)(at))
	case formTime:
		ok = w.writeTime(*(*time.Time)(at))
	case formHandle:
		w.writeHandle(*(*unique.Handle[string])(at))
	}

	w.depth--
	return ok
}

// isZero reports whether the value at an address is the zero value of p's type.
// It compares most types by their memory, so a float of -0 is not zero, and
// keeps its sign.
func isZero(p *plan, at unsafe.Pointer) bool {
	switch p.form {
	case formString:
		// An empty string may still have a pointer, so its memory need not be zero.
		return *(*string)(at) == ""
	case formPointer, formSlice, formBytes, formMap, formStringMap, formJSONMap:
		// All of these begin with a pointer, which is nil only if the value is.
		return *(*unsafe.Pointer)(at) == nil
	}
	return !slices.ContainsFunc(p.memory(at), func(b byte) bool { return b != 0 })
}

// writeStruct writes the fields that are not zero. Their numbers start at 1,
// because 0 ends the struct.
func (w *writer) writeStruct(p *plan, at unsafe.Pointer) bool {
	for i, f := range p.fields {
		value := unsafe.Add(at, f.offset)
		if isZero(f.plan, value) {
			continue
		}
		w.writeNumber(1 + i)
		if !w.write(f.plan, value) {
			return false
		}
	}

	w.writeNumber(0)
	return true
}

// writePointer writes whether a pointer is nil, and if not, its target.
func (w *writer) writePointer(p *plan, target unsafe.Pointer) bool {
	isNil := target == nil
	w.writeLength(0, isNil)
	return isNil || w.write(p.elem, target)
}

// writeElements writes an array whose first element is at the given address.
func (w *writer) writeElements(elem *plan, first unsafe.Pointer, length int) bool {
	for i := range length {
		if !w.write(elem, elem.index(first, i)) {
			return false
		}
	}
	return true
}

// writeSlice writes the length of a slice, and then its elements.
func (w *writer) writeSlice(p *plan, slice *sliceHeader) bool {
	w.writeLength(slice.length, slice.data == nil)
	return w.writeElements(p.elem, slice.data, slice.length)
}

// writeBytes is like writeSlice for a []byte.
func (w *writer) writeBytes(slice []byte) {
	w.writeLength(len(slice), slice == nil)
	w.data = append(w.data, slice...)
	w.long.Bytes += ifLong(len(slice))
}

// writeMap writes a map of any type whose keys are strings.
func (w *writer) writeMap(p *plan, entries reflect.Value) bool {
	w.writeLength(entries.Len(), entries.IsNil())

	// The keys are sorted so that equal maps yield equal bytes.
	keys := entries.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int {
		return strings.Compare(a.String(), b.String())
	})

	// The values of a map have no address, so each is copied to a variable.
	value := reflect.New(p.elem.goType)
	for _, key := range keys {
		w.writeString(key.String())
		value.Elem().Set(entries.MapIndex(key))
		if !w.write(p.elem, value.UnsafePointer()) {
			return false
		}
	}
	return true
}

// writeStringMap is like writeMap, without the cost of reflection.
func (w *writer) writeStringMap(entries map[string]string) {
	w.writeLength(len(entries), entries == nil)
	keys := slices.AppendSeq(make([]string, 0, smallMap), maps.Keys(entries))
	slices.Sort(keys)
	for _, key := range keys {
		w.writeString(key)
		w.writeString(entries[key])
	}
}

// writeJSONMap is like writeStringMap for a map[string]any.
func (w *writer) writeJSONMap(p *plan, entries map[string]any) bool {
	w.writeLength(len(entries), entries == nil)
	keys := slices.AppendSeq(make([]string, 0, smallMap), maps.Keys(entries))
	slices.Sort(keys)
	for _, key := range keys {
		w.writeString(key)
		if !w.writeAny(p.elem, entries[key]) {
			return false
		}
	}
	return true
}

// writeAny writes the content of an interface. It accepts only nil and
// jsonTypes.
func (w *writer) writeAny(p *plan, value any) bool {
	if value == nil {
		w.writeNumber(0)
		return true
	}

	i := slices.Index(jsonTypes, reflect.TypeOf(value))
	if i < 0 {
		return false
	}
	w.writeNumber(1 + i)

	// Strings and maps make up most of an unstructured object, and need no reflection.
	switch value := value.(type) {
	case string:
		w.writeString(value)
		return len(w.data) <= maxSize
	case map[string]any:
		return w.write(p.dynamic[i], unsafe.Pointer(&value))
	}

	// The value in an interface has no address, so write a copy.
	addressable := reflect.New(jsonTypes[i])
	addressable.Elem().Set(reflect.ValueOf(value))
	return w.write(p.dynamic[i], addressable.UnsafePointer())
}

// writeHandle writes the string of a handle, which the reader interns again.
func (w *writer) writeHandle(handle unique.Handle[string]) {
	// The zero handle is written like nil. Its Value method would panic.
	isNil := handle == unique.Handle[string]{}
	if isNil {
		w.writeLength(0, isNil)
		return
	}

	text := handle.Value()
	w.writeLength(len(text), isNil)
	w.data = append(w.data, text...)
	w.long.Bytes += ifLong(len(text))
}

// writeTime writes an instant and its zone. time.UTC and time.Local are
// recognized by their addresses, so they get codes of their own.
func (w *writer) writeTime(t time.Time) bool {
	w.data = binary.AppendVarint(w.data, t.Unix())
	w.writeNumber(t.Nanosecond())

	// The switch compares by ==, which unlike Time.Equal also compares the
	// location and the monotonic clock. A time with a monotonic clock thus
	// matches neither case, and is refused below.
	instant := time.Unix(t.Unix(), int64(t.Nanosecond()))
	switch t {
	case instant.UTC():
		w.writeNumber(zoneUTC)
		return true
	case instant.Local():
		w.writeNumber(zoneLocal)
		return true
	}

	// Write any other zone as a fixed one, and refuse the time if the reader
	// would not get it back exactly.
	name, offset := t.Zone()
	w.writeNumber(zoneFixed)
	w.writeString(name)
	w.data = binary.AppendVarint(w.data, int64(offset))
	return reflect.DeepEqual(t, instant.In(time.FixedZone(name, offset)))
}
