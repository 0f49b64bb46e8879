// Package dedup lets two read-only values share the memory of their equal
// parts. wire.Compactor uses it for views, which are decoded structs with only
// some fields of a kind. The views of similar objects, such as the pods of one
// ReplicaSet, are largely equal.
//
// It keeps no table of interned values, so a part is freed with the last value
// that uses it. See contributing/decisions/0030-views.md.
package dedup

import (
	"maps"
	"math"
	"reflect"
	"time"
)

// maxDepth limits how deep the functions of this package descend, because a
// user's UnmarshalJSON may build a cycle. Deeper parts are not shared.
const maxDepth = 16

// Share returns a value that is deeply equal to value, but that uses the
// strings, slices, maps and pointers of similar where they are equal and at the
// same place. If value is a non-nil pointer, the result is a new pointer. If
// the types of the arguments differ, or either is nil, the result is value. For
// example:
//
//	value     {Name: "web-2", Args: {"-v"}, Images: {"nginx", "envoy:2"}}
//	similar   {Name: "web-1", Args: {"-v"}, Images: {"nginx", "envoy:1"}}
//
// The result uses the slice Args of similar. Its Images are a new slice, which
// shares only the string "nginx".
//
// Share looks for equal parts inside structs, slices and interfaces. A nested
// map or pointer is shared either as a whole or not at all.
//
// Share modifies neither argument, so other goroutines may read them meanwhile.
// But some types write to their unexported fields when they are read, as a
// resource.Quantity does when it is printed. So Share reads no unexported field
// of similar, and shares no part that has one. The exception is time.Time.
func Share(value, similar any) any { return sharedCopy(value, similar, 0) }

// sharedCopy is Share for values that are nested depth levels deep.
func sharedCopy(value, similar any, depth int) any {
	if value == nil || reflect.TypeOf(value) != reflect.TypeOf(similar) {
		return value
	}
	own := reflect.Indirect(reflect.ValueOf(value))
	other := reflect.Indirect(reflect.ValueOf(similar))
	if !own.IsValid() || !other.IsValid() {
		return value
	}

	// Work on a shallow copy, because value must not change.
	result := reflect.New(own.Type())
	result.Elem().Set(own)
	share(result.Elem(), other, depth)

	// Return a pointer only if value is one.
	if own.Type() == reflect.TypeOf(value) {
		return result.Elem().Interface()
	}
	return result.Convert(reflect.TypeOf(value)).Interface()
}

// share sets part to similar if they are equal strings, slices, maps or
// pointers. Otherwise it shares what is equal inside a slice, struct or
// interface. part must be settable, and have the type of similar.
//
// share writes only to part itself. The memory that part refers to still
// belongs to the caller of Share, so it is copied before it is changed.
func share(part, similar reflect.Value, depth int) {
	if depth > maxDepth {
		return
	}

	switch part.Kind() {
	case reflect.String, reflect.Map, reflect.Pointer:
		if equal(part, similar, depth) {
			part.Set(similar)
		}
	case reflect.Slice:
		shareSlice(part, similar, depth)
	case reflect.Struct:
		for i := range part.NumField() {
			if field := part.Field(i); field.CanSet() {
				share(field, similar.Field(i), depth+1)
			}
		}
	case reflect.Interface:
		if !part.IsNil() {
			// The value in an interface cannot be changed in place.
			shared := sharedCopy(part.Interface(), similar.Interface(), depth+1)
			part.Set(reflect.ValueOf(shared))
		}
	}
}

// shareSlice is share for slices. It leaves no spare capacity in a shared slice,
// so that an append to one value cannot show in another.
func shareSlice(part, similar reflect.Value, depth int) {
	if equal(part, similar, depth) {
		part.Set(similar)
		part.SetCap(part.Len())
		return
	}

	// The elements may still have equal parts, unless they are plain bytes.
	common := min(part.Len(), similar.Len())
	if common == 0 || part.Type().Elem().Kind() == reflect.Uint8 {
		return
	}

	// The elements still belong to the original value, so change a copy.
	copied := reflect.MakeSlice(part.Type(), part.Len(), part.Len())
	reflect.Copy(copied, part)
	for i := range common {
		share(copied.Index(i), similar.Index(i), depth+1)
	}
	part.Set(copied)
}

// equal reports whether one value can stand for another of the same type. When
// in doubt it returns false, which costs only memory.
func equal(a, b reflect.Value, depth int) bool {
	if depth > maxDepth {
		return false
	}

	switch a.Kind() {
	case reflect.Struct:
		return equalFields(a, b, depth+1)
	case reflect.Slice:
		return a.IsNil() == b.IsNil() && equalElements(a, b, depth+1)
	case reflect.Array:
		return equalElements(a, b, depth+1)
	case reflect.Map:
		return a.IsNil() == b.IsNil() && equalEntries(a, b, depth+1)
	case reflect.Pointer, reflect.Interface:
		if a.IsNil() || b.IsNil() {
			return a.IsNil() == b.IsNil()
		}
		return a.Elem().Type() == b.Elem().Type() && equal(a.Elem(), b.Elem(), depth+1)
	case reflect.Float32, reflect.Float64:
		return math.Float64bits(a.Float()) == math.Float64bits(b.Float()) // 0 is not -0
	case reflect.Func:
		return false // functions cannot be compared
	}
	return a.Equal(b)
}

// equalFields compares two structs. A struct with an unexported field never
// counts as equal, unless it is a time.Time. Share gives the reason.
func equalFields(a, b reflect.Value, depth int) bool {
	if a.Type() == reflect.TypeFor[time.Time]() {
		// This is reflect's Equal, which compares like ==. Time.Equal would not
		// do, because it ignores the zone.
		return a.Equal(b)
	}

	for i := range a.NumField() {
		if !a.Field(i).CanInterface() || !equal(a.Field(i), b.Field(i), depth) {
			return false
		}
	}
	return true
}

// equalElements compares two slices or arrays.
func equalElements(a, b reflect.Value, depth int) bool {
	if a.Len() != b.Len() {
		return false
	}

	// Bytes, such as the data of a Secret, are too many to compare by reflection.
	if a.Type() == reflect.TypeFor[[]byte]() {
		return string(a.Bytes()) == string(b.Bytes())
	}

	for i := range a.Len() {
		if !equal(a.Index(i), b.Index(i), depth) {
			return false
		}
	}
	return true
}

// equalEntries compares two maps.
func equalEntries(a, b reflect.Value, depth int) bool {
	if a.Len() != b.Len() {
		return false
	}

	// Compare labels and annotations without reflection, which would allocate
	// for each entry.
	if labels, areLabels := a.Interface().(map[string]string); areLabels {
		return maps.Equal(labels, b.Interface().(map[string]string))
	}

	for key, value := range a.Seq2() {
		if other := b.MapIndex(key); !other.IsValid() || !equal(value, other, depth) {
			return false
		}
	}
	return true
}
