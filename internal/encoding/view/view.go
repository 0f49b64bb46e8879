// Package view decodes a few fields of an object into a view, which is a small
// struct that the user defines. A cache of views need not keep the other
// fields. See kube.View, and contributing/decisions/0030-views.md.
//
// New makes a Plan for a type of view. When an object arrives, Plan.Apply masks
// it, which means that it removes the bytes of the fields that the view lacks,
// and decodes the rest. For protobuf, that takes three steps:
//
//	the bytes of the server ── wire.Mask ──────────▶ a few bytes
//	a few bytes ────────────── protobuf.Plan ──────▶ the type of the kind
//	the type of the kind ───── copy ───────────────▶ the view
//
// JSON is masked too, and then decoded directly into the view.
package view

import (
	"reflect"

	"github.com/gocampus/hark/internal/encoding/chunk"
	"github.com/gocampus/hark/internal/encoding/jsondecode"
	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// Marker marks a struct as a view of the kind K. kube.View embeds it. It adds
// no method that users can call.
type Marker[K any] struct{}

func (Marker[K]) kindType() reflect.Type { return reflect.TypeFor[K]() }

// marked is implemented by every type that embeds a Marker.
type marked interface{ kindType() reflect.Type }

// Is reports whether a value points to a view.
func Is(pointer any) bool {
	_, is := pointer.(marked)
	return is
}

// KindType returns K for a type that embeds kube.View[K], or nil if t is not a
// view.
//
// It also returns K for a struct that has kube.View as a named field, or embeds
// it twice. Such a struct is a mistake, and treating it as a view lets New
// report that.
func KindType(t reflect.Type) reflect.Type {
	if t.Kind() != reflect.Struct {
		return nil
	}

	for f := range t.Fields() {
		member := withoutPointer(f.Type)
		// A named field counts only if it is empty, as kube.View is.
		mayMark := f.Anonymous || member.Size() == 0
		if mayMark && Is(reflect.New(member).Interface()) {
			// Descend to the Marker itself. Calling the promoted method could go
			// through an embedded pointer that is nil.
			return KindType(member)
		}
	}

	if marker, is := reflect.New(t).Interface().(marked); is {
		return marker.kindType()
	}
	return nil
}

// Apply returns a masked copy of an object with the decoded view attached,
// which Kept retrieves. The copy shares no memory with the object.
//
// Apply reports no errors. If the masked bytes cannot be decoded, for example
// because a field has the wrong type, no view is attached. If the object cannot
// even be masked, Apply returns object.Clone(). A reader that then finds no
// view calls Decode, and gets the error from there.
func (p *Plan) Apply(object *wire.Object) *wire.Object {
	masked, err := object.Masked(p.mask)
	if err != nil {
		return object.Clone()
	}

	value := p.decodeNew(masked)
	if value == nil {
		return masked
	}

	if p.hasQuantity {
		value = withQuantity{Value: value, plan: p}
	}
	masked.SetView(value)
	return masked
}

// withQuantity wraps a view that contains a resource.Quantity. Methods such as
// String write to a Quantity. So comparing the view would race with its
// readers, and could find a difference between two equal quantities of which
// only one has been printed. comparableView uses the plan to decode a private
// copy instead.
type withQuantity struct {
	Value any // exported, because dedup.Share skips unexported fields
	plan  *Plan
}

// decodeNew returns a pointer to a new view, or nil after an error.
func (p *Plan) decodeNew(object *wire.Object) any {
	value := reflect.New(p.viewType).Interface()
	if p.Decode(object, value) != nil {
		return nil
	}
	return value
}

// Decode decodes a whole or masked object into a pointer to a zero view. It
// fails if the bytes do not fit the view, or if they are protobuf and
// p.ReadsProtobuf is false.
func (p *Plan) Decode(object *wire.Object, into any) error {
	if object.Encoding() == wire.JSON {
		return jsondecode.Object(object, into)
	}
	if !p.ReadsProtobuf {
		return errNoProtobuf
	}

	// Only the kind's type has the numbers of the fields, so decode into that and copy.
	// Stored views share their equal strings, so one string must not hold others.
	raw := object.AppendBytes(nil)
	decoder := p.zeroObjects.Get().(protobuf.Message)
	if err := protobuf.PlanFor(p.kindType).Decode(raw, decoder, new(chunk.Separate())); err != nil {
		// The value may be partly filled, so it does not go back to the pool.
		return err
	}
	whole := reflect.ValueOf(decoder).Elem()
	p.copy(reflect.ValueOf(into).Elem(), whole)

	// The view now shares slices and maps with whole. Clear whole before it is
	// reused, so that the next Unmarshal does not write to them.
	whole.SetZero()
	p.zeroObjects.Put(decoder)
	return nil
}

// Kept returns the view that Apply attached to an object. All readers share it.
// The result is nil if object is nil, or has no view of type T.
func Kept[T any](object *wire.Object) *T {
	kept, _ := KeptValue(object).(*T)
	return kept
}

// KeptValue is like Kept for a view of any type.
func KeptValue(object *wire.Object) any {
	if object == nil {
		return nil
	}
	value := object.View()
	if q, hasQuantity := value.(withQuantity); hasQuantity {
		return q.Value
	}
	return value
}

// Unchanged reports whether two versions of an object have equal views. It is
// false if either version is nil or has no view.
func Unchanged(old, updated *wire.Object) bool {
	if old == nil || updated == nil {
		return false
	}
	before := comparableView(old)
	after := comparableView(updated)
	return before != nil && reflect.DeepEqual(before, after)
}

// comparableView returns the view of an object in a form that no reader writes
// to, or nil.
func comparableView(object *wire.Object) any {
	if q, hasQuantity := object.View().(withQuantity); hasQuantity {
		return q.plan.decodeNew(object)
	}
	return object.View()
}

// Generation returns metadata.generation of the view that pointer points to, and
// whether the view has that field.
func Generation(pointer any) (generation int64, exists bool) {
	if !Is(pointer) {
		return 0, false
	}

	value := reflect.ValueOf(pointer).Elem()
	for _, name := range []string{"metadata", "generation"} {
		if value.Kind() != reflect.Struct {
			return 0, false
		}
		f, exists := findField(fieldsOf(value.Type()), name)
		if !exists {
			return 0, false
		}
		value = value.FieldByIndex(f.index)
	}

	if !value.CanInt() {
		return 0, false
	}
	return value.Int(), true
}
