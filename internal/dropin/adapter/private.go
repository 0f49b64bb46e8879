package adapter

import "reflect"

// Field returns the address of a field of the struct that owner points to, even a
// private one. Further names lead into nested structs. It returns nil unless the field
// exists and has the underlying type of T.
func Field[T any](owner any, path ...string) *T {
	field := reflect.Indirect(reflect.ValueOf(owner))
	for _, name := range path {
		if field.Kind() != reflect.Struct || !field.CanAddr() {
			return nil
		}
		field = field.FieldByName(name)
	}

	// Pointers are convertible only if their targets have the same underlying type.
	if !field.IsValid() || !field.Addr().Type().ConvertibleTo(reflect.TypeFor[*T]()) {
		return nil
	}
	return (*T)(field.Addr().UnsafePointer())
}

// ReadField copies the result of Field. If there is none, it returns false and leaves
// into as it is.
func ReadField[T any](into *T, owner any, path ...string) bool {
	field := Field[T](owner, path...)
	if field != nil {
		*into = *field
	}
	return field != nil
}

// exposed returns an addressable field without the restrictions that reflect puts on a
// private one.
func exposed(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
