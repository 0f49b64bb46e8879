package view

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Document is the part of a server's OpenAPI v3 document that says which fields its kinds have.
type Document struct {
	Components struct {
		Schemas map[string]*schema `json:"schemas"`
	} `json:"components"`
}

type schema struct {
	Type       string                    `json:"type"`
	Ref        string                    `json:"$ref"`
	AllOf      []*schema                 `json:"allOf"`
	Properties map[string]*schema        `json:"properties"`
	Items      *schema                   `json:"items"`
	Additional json.RawMessage           `json:"additionalProperties"` // a schema or a boolean
	IsOpen     bool                      `json:"x-kubernetes-preserve-unknown-fields"`
	Kinds      []metav1.GroupVersionKind `json:"x-kubernetes-group-version-kind"`
}

// CheckSchema returns an error if the view has a field that the schema of a kind lacks, or has with another type.
// isChecked is false if the document lacks the kind.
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
	if s != nil && s.Type == "" && len(s.AllOf) == 1 {
		s = s.AllOf[0]
	}
	if s != nil && s.Ref != "" {
		return d.Components.Schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
	}
	return s
}

// check compares a type of the view with a schema, which may be nil.
func (d *Document) check(t reflect.Type, s *schema, at place) error {
	t = withoutPointer(t)
	s = d.resolve(s)
	takesAnything := decodesItself(t) || t.Kind() == reflect.Interface
	if takesAnything || s == nil || s.Type == "" {
		return nil
	}
	if !canHold(t, s.Type) {
		return fmt.Errorf("%s has the type %s, but the view has %s", at, s.Type, t)
	}
	switch t.Kind() {
	case reflect.Slice:
		return d.check(t.Elem(), s.Items, at)
	case reflect.Map:
		return d.check(t.Elem(), s.additional(), at)
	case reflect.Struct:
		return d.checkFields(t, s, at)
	}
	return nil
}

func (d *Document) checkFields(t reflect.Type, s *schema, at place) error {
	if slices.Contains(at.types, t) {
		return nil
	}
	at.types = append(slices.Clip(at.types), t)
	for _, f := range fieldsOf(t) {
		if len(at.names) == 0 && f.name == "metadata" { // New has checked it
			continue
		}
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

// additional returns the schema of the values of a map, or nil.
func (s *schema) additional() *schema {
	var values *schema
	if json.Unmarshal(s.Additional, &values) != nil {
		return nil
	}
	return values
}

// canHold reports whether JSON of an OpenAPI type can be decoded into t.
func canHold(t reflect.Type, openAPIType string) bool {
	zero := reflect.Zero(t)
	switch openAPIType {
	case "object":
		return t.Kind() == reflect.Struct || t.Kind() == reflect.Map
	case "array":
		return t.Kind() == reflect.Slice || t.Kind() == reflect.Array
	case "string":
		isBase64 := t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
		return t.Kind() == reflect.String || isBase64
	case "boolean":
		return t.Kind() == reflect.Bool
	case "integer":
		return zero.CanInt() || zero.CanUint() || zero.CanFloat()
	case "number":
		return zero.CanFloat()
	}
	return true
}
