package view

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// This file checks a view, a user's struct with only some fields of a kind,
// against the OpenAPI schema of that kind. New compares a view with the Go type
// of its kind, but a kind may have no Go type. A misspelled field of the view
// would then silently stay zero, so package factory fetches the schema from the
// server and calls CheckSchema. Whatever the schema leaves open is accepted.

// Document is the part of a server's OpenAPI v3 document that says which fields
// its kinds have.
type Document struct {
	Components struct {
		Schemas map[string]*schema `json:"schemas"`
	} `json:"components"`
}

// schema is the part of an OpenAPI schema that describes a value's type and fields.
type schema struct {
	// Kinds lists the kinds whose objects this schema describes as a whole.
	Kinds []metav1.GroupVersionKind `json:"x-kubernetes-group-version-kind"`

	// A schema may refer to another one: see resolve.
	Ref   string    `json:"$ref"`
	AllOf []*schema `json:"allOf"`

	// The type of the value: see types.
	Type          string    `json:"type"`
	Format        string    `json:"format"`
	OneOf         []*schema `json:"oneOf"`
	IsIntOrString bool      `json:"x-kubernetes-int-or-string"`

	// The contents of an array or an object.
	Items      *schema            `json:"items"`
	Properties map[string]*schema `json:"properties"`
	Additional json.RawMessage    `json:"additionalProperties"` // a schema or a boolean
	IsOpen     bool               `json:"x-kubernetes-preserve-unknown-fields"`
}

// CheckSchema returns an error if the view has a field that the schema of a kind
// lacks, or has with another type. isChecked is false if the document lacks the
// kind.
func (p *Plan) CheckSchema(d *Document, kind metav1.GroupVersionKind) (isChecked bool, err error) {
	for _, s := range d.Components.Schemas {
		if s == nil || !slices.Contains(s.Kinds, kind) {
			continue
		}
		if err := d.check(p.viewType, s, place{}); err != nil {
			return true, fmt.Errorf("view %s of %s: %w", p.viewType, kind.Kind, err)
		}
		return true, nil
	}
	return false, nil
}

// resolve follows a reference. It returns nil for a schema that the document lacks.
func (d *Document) resolve(s *schema) *schema {
	if s == nil {
		return nil
	}

	// A reference may be wrapped in an allOf with one element.
	if s.Type == "" && len(s.AllOf) == 1 {
		s = s.AllOf[0]
	}
	if s != nil && s.Ref != "" {
		return d.Components.Schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
	}
	return s
}

// check returns an error if the type t, which the view has at the place at,
// cannot hold the values that s describes. A nil schema allows any type.
func (d *Document) check(t reflect.Type, s *schema, at place) error {
	t = withoutPointer(t)
	s = d.resolve(s)
	if s == nil {
		return nil
	}

	for _, openAPIType := range s.types() {
		if !canStore(t, openAPIType, s.Format) {
			return fmt.Errorf("%s has the type %s, but the view has %s", at, s.describeType(), t)
		}
	}

	// Look inside only if both the schema and the Go type show their structure.
	if s.Type == "" || decodesItself(t) {
		return nil
	}
	switch t.Kind() {
	case reflect.Slice, reflect.Array:
		return d.check(t.Elem(), s.Items, at)
	case reflect.Map:
		return d.checkEntries(t, s, at)
	case reflect.Struct:
		return d.checkFields(t, s, at)
	}
	return nil
}

// checkEntries checks a map in the view. A map receives every member of a JSON
// object, so its element type must fit all the named properties of the schema,
// and the additional ones too.
func (d *Document) checkEntries(t reflect.Type, s *schema, at place) error {
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		if err := d.check(t.Elem(), s.Properties[name], at.inside(field{name: name})); err != nil {
			return err
		}
	}
	return d.check(t.Elem(), s.additional(), at)
}

// checkFields checks each field of a struct of the view.
func (d *Document) checkFields(t reflect.Type, s *schema, at place) error {
	// A recursive type is checked only at its outermost place.
	if slices.Contains(at.types, t) {
		return nil
	}
	at.types = append(slices.Clip(at.types), t)

	for _, f := range fieldsOf(t) {
		// New has already checked the metadata against metav1.ObjectMeta.
		if len(at.names) == 0 && f.name == "metadata" {
			continue
		}

		// An unknown name is an error only if the schema lists all possible
		// names. That is not so if the schema preserves unknown fields, has
		// additionalProperties, or names no field at all.
		property, exists := s.Properties[f.name]
		isOpen := s.IsOpen || len(s.Additional) > 0 || len(s.Properties) == 0
		if !exists && !isOpen {
			return unknownNameError(at, f.name, slices.Sorted(maps.Keys(s.Properties)))
		}
		if !exists {
			property = s.additional()
		}

		if err := d.check(f.typ, property, at.inside(f)); err != nil {
			return err
		}
	}
	return nil
}

// additional returns the schema of the values of a map, or nil if there is
// none. additionalProperties may also be missing or a boolean. Decoding it as a
// schema fails in both cases, so the error only means that there is none.
func (s *schema) additional() *schema {
	var values *schema
	if json.Unmarshal(s.Additional, &values) != nil {
		return nil
	}
	return values
}

// types returns the OpenAPI types that a value may have, or none if the schema
// does not say that.
func (s *schema) types() []string {
	if s.IsIntOrString {
		return []string{"integer", "string"}
	}
	if s.Type != "" {
		return []string{s.Type}
	}

	var types []string
	for _, choice := range s.OneOf {
		if choice != nil && choice.Type != "" {
			types = append(types, choice.Type)
		}
	}
	return types
}

// describeType returns the types with their format: "integer (int64)".
func (s *schema) describeType() string {
	text := strings.Join(s.types(), " or ")
	if s.Format != "" {
		text += " (" + s.Format + ")"
	}
	return text
}

// canStore reports whether a JSON value of an OpenAPI type and format can be
// decoded into t. When in doubt it returns true, so that a correct view is not
// refused.
func canStore(t reflect.Type, openAPIType, format string) bool {
	if decodesItself(t) {
		return canDecode(t, openAPIType)
	}
	if t.Kind() == reflect.Interface {
		return t.NumMethod() == 0
	}

	switch openAPIType {
	case "object":
		if t.Kind() == reflect.Map {
			return isJSONKey(t.Key())
		}
		return t.Kind() == reflect.Struct
	case "array":
		return t.Kind() == reflect.Slice || t.Kind() == reflect.Array
	case "string":
		if t.Kind() == reflect.Slice {
			// JSON fills a []byte from base64, which is the format "byte".
			return t.Elem().Kind() == reflect.Uint8 && format == "byte"
		}
		return t.Kind() == reflect.String
	case "boolean":
		return t.Kind() == reflect.Bool
	case "integer":
		if isInteger(t) {
			// An int is always accepted, so that the result does not depend on
			// the platform.
			return t.Kind() == reflect.Int || t.Bits() >= bitsOfFormat[format]
		}
		return reflect.Zero(t).CanFloat()
	case "number":
		return reflect.Zero(t).CanFloat()
	}
	return true // an unknown type cannot be checked
}

// bitsOfFormat holds the size of each integer format. Without a known format,
// an integer of any size is accepted.
var bitsOfFormat = map[string]int{"int32": 32, "int64": 64}

func isInteger(t reflect.Type) bool { return reflect.Zero(t).CanInt() || reflect.Zero(t).CanUint() }

// isJSONKey reports whether JSON can be decoded into a map with such keys.
func isJSONKey(t reflect.Type) bool {
	return t.Kind() == reflect.String || isInteger(t) || decodesItself(t)
}

// canDecode is canStore for a type with its own decoder. It knows what the
// common types of Kubernetes accept. Any other UnmarshalJSON is assumed to
// accept everything.
func canDecode(t reflect.Type, openAPIType string) bool {
	switch reflect.New(t).Interface().(type) {
	case *metav1.Time, *metav1.MicroTime, *metav1.Duration, *time.Time:
		return openAPIType == "string"
	case *intstr.IntOrString:
		return slices.Contains([]string{"string", "integer"}, openAPIType)
	case *resource.Quantity:
		return slices.Contains([]string{"string", "integer", "number"}, openAPIType)
	case json.Unmarshaler:
		return true
	}
	return openAPIType == "string" // it has only UnmarshalText
}
