package view

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// Plan says how to fill a view, a struct with only some fields of a kind, from
// an encoded object. It is safe for concurrent use once New has returned.
//
// A plan is made by walking the view's type and the kind's type side by side,
// and matching their fields by JSON name. For a view of a pod with only
// spec.nodeName, the walk yields:
//
//	a path for the JSON mask       "spec", "nodeName"
//	a path for the protobuf mask   2, 10, from the struct tags of corev1.Pod
//	a copyFunc                     view.Spec.NodeName = pod.Spec.NodeName
type Plan struct {
	// ReadsProtobuf is set if the view can be filled from protobuf. That
	// requires that the kind's type has generated code, and a protobuf field
	// number for each field of the view. Otherwise the objects must be
	// requested as JSON.
	ReadsProtobuf bool
	// MetadataOnly is set if the view has no field outside of the metadata.
	MetadataOnly bool
	// NeedsSchema is set if the kind has no Go type, that is, for a
	// kube.View[unstructured.Unstructured]. New can then check only the
	// metadata, and the caller should check the other fields with CheckSchema.
	NeedsSchema bool

	viewType reflect.Type // the user's struct
	kindType reflect.Type // the K of its kube.View[K]

	// mask selects the bytes of an object that the view needs.
	mask *wire.Mask
	// copy fills a view from a value of kindType. It is nil if NeedsSchema is
	// set, because such a view is always decoded directly from JSON.
	copy copyFunc
	// hasQuantity is set if the view contains a resource.Quantity, which needs
	// care when views are compared: see withQuantity.
	hasQuantity bool

	// zeroObjects holds pointers to zero values of kindType. Decode reuses them,
	// because a type such as corev1.Pod is larger than most views.
	zeroObjects sync.Pool
}

var errNoProtobuf = errors.New("this view cannot be decoded from protobuf, only from JSON")

// New returns the plan of a view type. It fails if the type is not a valid
// view, for example because it has a field that the kind lacks, or that has
// another type there. The error then names the field.
func New(viewType reflect.Type) (*Plan, error) {
	if !Is(reflect.New(viewType).Interface()) {
		return nil, fmt.Errorf("view %s: embed kube.View once, without a field name", viewType)
	}
	return newPlan(viewType, KindType(viewType))
}

func newPlan(viewType, kindType reflect.Type) (*Plan, error) {
	_, hasDecoder := reflect.New(kindType).Interface().(protobuf.Message)
	quantity := reflect.TypeFor[resource.Quantity]()
	p := &Plan{
		// These two start out optimistic. planRoot clears them if it finds a
		// field without a protobuf number, or a field outside of the metadata.
		ReadsProtobuf: hasDecoder,
		MetadataOnly:  true,

		NeedsSchema: kindType == reflect.TypeFor[unstructured.Unstructured](),
		viewType:    viewType,
		kindType:    kindType,
		mask:        wire.NewMask(),
		hasQuantity: contains(viewType, quantity, map[reflect.Type]bool{}),
		zeroObjects: sync.Pool{New: func() any { return reflect.New(kindType).Interface() }},
	}

	if err := p.planRoot(); err != nil {
		return nil, fmt.Errorf("view %s of %s: %w", viewType, kindType, err)
	}
	return p, nil
}

// planRoot checks the two types as a whole, and then plans the view's fields.
func (p *Plan) planRoot() error {
	if err := p.checkRootTypes(); err != nil {
		return err
	}

	fields, err := viewFieldsOf(p.viewType)
	if err != nil {
		return err
	}
	for _, f := range fields {
		if f.name == "kind" || f.name == "apiVersion" {
			return fmt.Errorf("%s is the same for all objects: remove the field", f.name)
		}
		if f.name != "metadata" {
			p.MetadataOnly = false
		}
	}

	if p.NeedsSchema {
		return p.planWithoutType(fields)
	}
	p.copy, err = p.planStruct(p.viewType, p.kindType, place{})
	return err
}

// checkRootTypes rejects the types that cannot be a view or its kind, whatever
// their fields are.
func (p *Plan) checkRootTypes() error {
	if p.kindType.Kind() != reflect.Struct {
		return errors.New("the argument of kube.View must be a struct, such as corev1.Pod")
	}
	if KindType(p.kindType) != nil {
		return errors.New("the argument of kube.View is a view itself: " +
			"use the type of a kind, such as corev1.Pod")
	}
	if decodesItself(p.viewType) {
		return errors.New("a view must not have its own UnmarshalJSON")
	}
	if decodesItself(p.kindType) && !p.NeedsSchema {
		return errors.New("a view would skip the UnmarshalJSON of the kind; " +
			"kube.View[unstructured.Unstructured] reads what the server sends")
	}
	return nil
}

// planWithoutType adds the fields of a view to the mask, for a kind that has no
// Go type. It can check the names and types only within the metadata, which is
// the same for all kinds.
func (p *Plan) planWithoutType(fields []field) error {
	for _, f := range fields {
		at := place{}.inside(field{name: f.name})
		if f.name != "metadata" {
			if err := p.keepUnchecked(f.typ, at); err != nil {
				return err
			}
			continue
		}

		// This checks the fields and adds them to the mask. Their copyFunc is not
		// needed, because JSON is decoded directly into the view.
		if _, err := p.planValue(f.typ, reflect.TypeFor[metav1.ObjectMeta](), at); err != nil {
			return err
		}
	}
	return nil
}

// keepUnchecked adds the fields of t, a type in the view, to the mask. There is
// no type to compare them with, so it checks only their tags.
func (p *Plan) keepUnchecked(t reflect.Type, at place) error {
	// Keep the whole value if its fields cannot be listed: a custom decoder may
	// read any of them, and a recursive type has endless paths.
	if decodesItself(t) || slices.Contains(at.types, t) {
		p.keep(at)
		return nil
	}
	at.types = append(slices.Clip(at.types), t)

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return p.keepUnchecked(t.Elem(), at)
	case reflect.Map:
		// A mask has no wildcard for keys, so it keeps the whole map.
		p.keep(at)
		at.isKept = true
		return p.keepUnchecked(t.Elem(), at)
	case reflect.Struct:
		return p.keepUncheckedFields(t, at)
	}
	p.keep(at)
	return nil
}

// keepUncheckedFields is keepUnchecked for a struct.
func (p *Plan) keepUncheckedFields(t reflect.Type, at place) error {
	fields, err := checkedFieldsOf(t)
	if err != nil {
		return err
	}

	// A struct without fields would add nothing to the mask. But it still shows
	// whether the value exists, or how many elements a list has, so the value
	// must be kept.
	if len(fields) == 0 {
		p.keep(at)
	}
	for _, f := range fields {
		if err := p.keepUnchecked(f.typ, at.inside(f)); err != nil {
			return err
		}
	}
	return nil
}

// Keeps reports whether the mask keeps the whole field at a path such as
// "spec.nodeName".
func (p *Plan) Keeps(path string) bool { return p.mask.KeepsJSON(strings.Split(path, ".")...) }

// place is the position of a value inside an object, during a walk over the
// type of a view. The zero place is the object itself. Places are passed by
// value and share their slices, so an append must copy them.
type place struct {
	names   []string           // its path in JSON
	numbers []protowire.Number // its path in protobuf; 0 is a field without a number
	types   []reflect.Type     // the view's types around it, to detect recursion
	// isKept is set inside a value that the mask already keeps as a whole.
	isKept bool
}

// inside returns the place of a field of the value at this place.
func (at place) inside(f field) place {
	at.names = append(slices.Clip(at.names), f.name)
	at.numbers = slices.Concat(at.numbers, f.numbers)
	return at
}

func (at place) String() string { return strings.Join(at.names, ".") }

// keep adds the whole value at a place to the mask. If a field on the way has
// no protobuf number, keep clears ReadsProtobuf, so that the view is read from
// JSON.
func (p *Plan) keep(at place) {
	if at.isKept {
		return
	}

	p.mask.KeepJSON(at.names...)
	if len(at.numbers) == 0 || slices.Contains(at.numbers, 0) {
		p.ReadsProtobuf = false
		return
	}
	p.mask.KeepProtobuf(at.numbers...)
}
