package dropin

import (
	"encoding"
	"encoding/json/v2"
	"reflect"
	"slices"
	"strings"
)

// unmarshalers are the interfaces by which a type takes over its decoding from JSON.
var unmarshalers = []reflect.Type{
	reflect.TypeFor[json.Unmarshaler](),
	reflect.TypeFor[json.UnmarshalerFrom](),
	reflect.TypeFor[encoding.TextUnmarshaler](),
}

// hasOwnDecoder reports whether decoding JSON into a type may run code of the program's
// own. Kubernetes' decoders and generated ones are safe for concurrent use, but that code
// need not be.
func hasOwnDecoder(t reflect.Type) bool { return visitedTypes{}.hasOwnDecoder(t) }

// visitedTypes holds the types that a walk has reached, because a type may refer to itself.
type visitedTypes map[reflect.Type]bool

func (seen visitedTypes) hasOwnDecoder(t reflect.Type) bool {
	if seen[t] || strings.HasPrefix(t.PkgPath(), "k8s.io/") {
		return false
	}
	seen[t] = true

	if slices.ContainsFunc(unmarshalers, reflect.PointerTo(t).Implements) {
		return true
	}

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return seen.hasOwnDecoder(t.Elem())
	case reflect.Map:
		return seen.hasOwnDecoder(t.Key()) || seen.hasOwnDecoder(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if seen.hasOwnDecoder(f.Type) {
				return true
			}
		}
	}
	return false
}
