package generated

import "reflect"

// ReadField copies a field of the struct that owner points to, even a private one.
// Further names lead into nested structs. It returns false, and leaves into as it
// is, unless the field exists and has the underlying type of T.
func ReadField[T any](into *T, owner any, path ...string) bool {
	field := reflect.Indirect(reflect.ValueOf(owner))
	for _, name := range path {
		if field.Kind() != reflect.Struct || !field.CanAddr() {
			return false
		}
		field = field.FieldByName(name)
	}

	// reflect does not hand out the value of a private field, so it is read through
	// its address. Pointers are convertible only if their targets have the same
	// underlying type.
	if !field.IsValid() || !field.Addr().Type().ConvertibleTo(reflect.TypeFor[*T]()) {
		return false
	}
	*into = *(*T)(field.Addr().UnsafePointer())
	return true
}
