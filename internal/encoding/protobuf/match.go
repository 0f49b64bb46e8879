package protobuf

import (
	"bytes"
	"reflect"
	"unsafe"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Matches reports whether value is certain to be what Decode makes of data, in the
// sense of reflect.DeepEqual. It tells whether a function has changed a decoded value,
// and costs less than decoding, because it allocates next to nothing.
//
// It may report false for an equal value, if the type is not built in, or data is not
// in the form in which an API server writes it: with its fields and keys in order. It
// panics if value is nil or has another type than the plan.
func (p *Plan) Matches(data []byte, value Message) bool {
	at := p.mustValueOf(value).UnsafePointer()
	return p.isBuiltIn && p.matches(data, at)
}

// matches compares a message with the struct at an address. It goes through all fields
// of the struct, because those that the message lacks must be zero.
func (p *Plan) matches(data []byte, base unsafe.Pointer) bool {
	left := p.fields
	previous := tag(0)
	for len(data) > 0 {
		t, _, size := readRecord(data)
		if t.number() <= previous.number() {
			return false
		}
		previous = t
		others, othersSize := measureRun(data[size:], t)
		run := data[:size+othersSize]
		data = data[len(run):]

		for len(left) > 0 && left[0].number < t.number() {
			if !left[0].isZero(base) {
				return false
			}
			left = left[1:]
		}

		// The generated code skips a field that the type lacks.
		if len(left) > 0 && left[0].number == t.number() {
			if !p.matchesField(&left[0], base, run, 1+others) {
				return false
			}
			left = left[1:]
		}
	}

	for i := range left {
		if !left[i].isZero(base) {
			return false
		}
	}
	return true
}

// zeros is longer than nearly all fields.
var zeros [1024]byte

// isZero reports whether all the memory of a field in the struct at base is zero.
func (f *field) isZero(base unsafe.Pointer) bool {
	memory := unsafe.Slice((*byte)(unsafe.Add(base, f.offset)), f.size)
	for len(memory) > len(zeros) && bytes.HasPrefix(memory, zeros[:]) {
		memory = memory[len(zeros):]
	}
	return bytes.HasPrefix(zeros[:], memory)
}

// matchesField compares a field of the struct at base with run, which holds all count
// records of that field. They are well-formed, and have the same tag.
func (p *Plan) matchesField(f *field, base unsafe.Pointer, run []byte, count int) bool {
	if f.sort == sortRare {
		decoded := reflect.New(p.goType)
		if decoded.Interface().(Message).Unmarshal(run) != nil {
			return false
		}
		actual := reflect.NewAt(p.goType, base).Elem().Field(f.index)
		return reflect.DeepEqual(decoded.Elem().Field(f.index).Interface(), actual.Interface())
	}

	at := unsafe.Add(base, f.offset)
	switch {
	case f.sort == sortStringMap:
		entries := *(*map[string]string)(at)
		return len(entries) == count && matchesEntries(run, entries, splitEntry, isString)
	case f.sort == sortResources:
		entries := *(*corev1.ResourceList)(at)
		return len(entries) == count && matchesEntries(run, entries, splitResource, isQuantity)
	case f.shape == shapeSlice:
		slice := (*sliceHeader)(at)
		ok := slice.length == count
		for i := 0; ok && i < count; i++ {
			run, ok = f.matchesElement(run, f.element(slice, i))
		}
		return ok
	case f.shape == shapePointer:
		at = *(*unsafe.Pointer)(at)
	}

	if at == nil || count > 1 {
		return false
	}
	_, ok := f.matchesElement(run, at)
	return ok
}

// matchesElement compares the first record of run with the element at an address, and
// returns the other records.
func (f *field) matchesElement(run []byte, at unsafe.Pointer) (rest []byte, ok bool) {
	t, n, size := readRecord(run)
	if t.wireType() != f.sort.wireType() {
		return nil, false
	}

	switch f.sort {
	case sortBool:
		ok = *(*bool)(at) == (n != 0)
	case sortInt32:
		ok = *(*int32)(at) == int32(n)
	case sortInt64:
		ok = *(*int64)(at) == int64(n)
	case sortString:
		ok = isString(run[size-int(n):size], *(*string)(at))
	case sortMessage:
		ok = f.message.matches(run[size-int(n):size], at)
	case sortTime:
		// Unlike Time.Equal, == also compares the location.
		var decoded metav1.Time
		ok = decoded.Unmarshal(run[size-int(n):size]) == nil && decoded == *(*metav1.Time)(at)
	case sortCustom:
		decoded := reflect.New(f.elem).Interface().(Message)
		ok = decoded.Unmarshal(run[size-int(n):size]) == nil &&
			reflect.DeepEqual(decoded, reflect.NewAt(f.elem, at).Interface())
	}
	return run[size:], ok
}

// matchesEntries reports whether a map has each entry of run. The keys must ascend, so
// that none occurs twice. Otherwise the number of records would say nothing about the
// size of the map.
func matchesEntries[K ~string, V any](
	run []byte, entries map[K]V,
	split func(entry []byte) (key, value []byte, ok bool), isEqual func([]byte, V) bool,
) bool {
	var previous []byte
	for isFirst := true; len(run) > 0; isFirst = false {
		t, _, _ := readRecord(run)
		entry, rest, _ := cutBytes(run, t.number()) // nil for another wire type
		key, value, ok := split(entry)
		if !ok || (!isFirst && bytes.Compare(previous, key) >= 0) {
			return false
		}
		if actual, exists := entries[K(key)]; !exists || !isEqual(value, actual) {
			return false
		}
		previous = key
		run = rest
	}
	return true
}

func isString(text []byte, s string) bool { return string(text) == s }

// isQuantity reports whether q is exactly what text is parsed into. Arithmetic changes
// a large quantity behind its pointer, which only DeepEqual follows.
func isQuantity(text []byte, q resource.Quantity) bool {
	parsed, err := resource.ParseQuantity(string(text))
	return err == nil && (parsed == q || reflect.DeepEqual(parsed, q))
}
