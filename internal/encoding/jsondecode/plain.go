package jsondecode

import (
	"encoding"
	"reflect"
	"regexp"
	"strings"
	"sync"

	jsonv2 "encoding/json/v2"
)

// plainTypes holds the results of isPlain by their reflect.Type.
var plainTypes sync.Map

// isPlain reports whether a type uses only those features of Go and of struct tags that
// json/v2 and apimachinery treat alike. The types of nearly all custom resources do.
func isPlain(t reflect.Type) bool {
	result, isKnown := plainTypes.Load(t)
	if !isKnown {
		// A type that decodes itself would gain nothing.
		result = !implements[jsonv2.Unmarshaler](t) && visited{}.isPlain(t)
		plainTypes.Store(t, result)
	}
	return result.(bool)
}

// visited holds the types that a walk has reached, because a type may refer to itself.
type visited map[reflect.Type]bool

func (seen visited) isPlain(t reflect.Type) bool {
	if seen[t] {
		return true
	}
	seen[t] = true

	switch {
	case t.PkgPath() == "time", strings.HasPrefix(t.PkgPath(), "encoding/json"):
		// json/v2 has its own rules for types such as time.Duration and json.Number.
		return false
	case implements[jsonv2.UnmarshalerFrom](t):
		// Only json/v2 knows this method.
		return false
	case implements[jsonv2.Unmarshaler](t):
		// apimachinery overlooks the method that an unnamed struct has inherited.
		return t.Name() != ""
	case implements[encoding.TextUnmarshaler](t):
		return false
	}

	switch kind := t.Kind(); kind {
	case reflect.Pointer:
		return t.Name() == "" && seen.isPlain(t.Elem())
	case reflect.Slice:
		return seen.isPlain(t.Elem())
	case reflect.Map:
		key := t.Key()
		isPlainKey := key.Kind() == reflect.String && !implements[jsonv2.Unmarshaler](key)
		return isPlainKey && seen.isPlain(key) && seen.isPlain(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if !seen.isPlainField(f) {
				return false
			}
		}
		return true
	default:
		// This excludes interfaces, in which json/v2 would store each number as a float64.
		isNumber := reflect.Int <= kind && kind <= reflect.Float64
		return isNumber || kind == reflect.Bool || kind == reflect.String
	}
}

// These match the struct tags that mean the same to both decoders.
var (
	plainTag    = regexp.MustCompile(`^[\w$./-]*(,omitempty|,omitzero)*$`)
	embeddedTag = regexp.MustCompile(`^(,inline|,omitempty|,omitzero)*$`)
)

func (seen visited) isPlainField(f reflect.StructField) bool {
	tag := f.Tag.Get("json")
	switch {
	case tag == "-", !f.IsExported() && !f.Anonymous:
		return true // both skip the field
	case f.Anonymous && (!f.IsExported() || f.Type.Kind() != reflect.Struct):
		return false
	case f.Anonymous && embeddedTag.MatchString(tag):
		// Its fields count as fields of the outer struct, and its methods do not count.
		return !implements[jsonv2.Unmarshaler](f.Type) && seen.isPlain(f.Type)
	}
	return plainTag.MatchString(tag) && seen.isPlain(f.Type)
}

// implements reports whether a pointer to t implements the interface I.
func implements[I any](t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[I]())
}
