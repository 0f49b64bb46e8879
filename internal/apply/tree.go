package apply

import (
	"encoding"
	"encoding/base64"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// This file turns a Go value into the tree that encoding and decoding its JSON would
// yield. A call that changes nothing spends most of its time here, so plain types take a
// shortcut that copies no strings. All others do pass through JSON.

// fieldsOf returns the JSON of an object as a new tree, in which integers are exact. The
// one difference is that a nil []byte in a map is empty, and not null.
func fieldsOf(object any) (map[string]any, error) {
	if untyped, ok := object.(interface{ UnstructuredContent() map[string]any }); ok && !isNil(object) {
		object = untyped.UnstructuredContent()
	}

	tree, err := treeOf(reflect.ValueOf(object), 0)
	fields, isObject := tree.(map[string]any)
	switch {
	case err != nil:
		return nil, err
	case tree == nil:
		return nil, errors.New("the argument is nil")
	case !isObject:
		return nil, errors.New("the JSON of the argument is not an object")
	}
	return fields, nil
}

func isNil(pointer any) bool {
	v := reflect.ValueOf(pointer)
	return v.Kind() == reflect.Pointer && v.IsNil()
}

// maxPlainDepth is the depth from which package json takes over, because it detects cycles.
const maxPlainDepth = 200

func treeOf(v reflect.Value, depth int) (any, error) {
	if !v.IsValid() {
		return nil, nil
	}
	if depth > maxPlainDepth {
		return treeByJSON(v)
	}
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		return treeOf(v.Elem(), depth+1)
	}

	plan := planOf(v.Type())
	switch kind := v.Kind(); {
	case !plan.isPlain, kind == reflect.String && !utf8.ValidString(v.String()):
		return treeByJSON(v)
	case kind == reflect.String:
		return v.String(), nil
	case kind == reflect.Bool:
		return v.Bool(), nil
	case v.CanInt():
		return v.Int(), nil
	case kind == reflect.Struct:
		return structTree(v, plan.fields, depth)
	case v.IsNil():
		return nil, nil
	case kind == reflect.Map:
		return mapTree(v, depth)
	case v.Type() == bytesType:
		return base64.StdEncoding.EncodeToString(v.Bytes()), nil
	default:
		return listTree(v, depth)
	}
}

func treeByJSON(v reflect.Value) (tree any, err error) {
	if v.CanAddr() {
		v = v.Addr() // for the methods of the pointer
	}
	text, err := json.Marshal(v.Interface())
	if err != nil {
		return nil, err
	}
	err = utiljson.Unmarshal(text, &tree)
	return tree, err
}

func structTree(v reflect.Value, plans []fieldPlan, depth int) (any, error) {
	fields := map[string]any{}
	for _, plan := range plans {
		field := v.FieldByIndex(plan.index)
		if plan.omits(field) {
			continue
		}
		var err error
		fields[plan.name], err = treeOf(field, depth+1)
		if err != nil {
			return nil, err
		}
	}
	return fields, nil
}

func mapTree(v reflect.Value, depth int) (any, error) {
	fields := make(map[string]any, v.Len())
	for i := v.MapRange(); i.Next(); {
		name, field := i.Key().String(), i.Value()
		if !utf8.ValidString(name) {
			return treeByJSON(v)
		}
		if field.Kind() == reflect.Interface {
			field = field.Elem()
		}

		tree, err := treeOf(field, depth+1)
		if err != nil {
			return nil, err
		}
		if tree == nil && field.IsValid() && field.Type() == bytesType {
			tree = ""
		}
		fields[name] = tree
	}
	return fields, nil
}

func listTree(v reflect.Value, depth int) (any, error) {
	items := make([]any, v.Len())
	for i := range items {
		var err error
		items[i], err = treeOf(v.Index(i), depth+1)
		if err != nil {
			return nil, err
		}
	}
	return items, nil
}

// A typePlan says how to convert the values of a type.
type typePlan struct {
	isPlain bool
	fields  []fieldPlan // of a plain struct
}

// A fieldPlan is a member of the JSON of a struct.
type fieldPlan struct {
	name                  string
	index                 []int
	omitsEmpty, omitsZero bool
}

// omits reports whether the JSON leaves a value of the field out.
func (p fieldPlan) omits(v reflect.Value) bool {
	isEmpty := false
	switch v.Kind() {
	case reflect.Map, reflect.Slice, reflect.Array:
		isEmpty = v.Len() == 0
	case reflect.Struct:
	default:
		isEmpty = v.IsZero()
	}
	return p.omitsEmpty && isEmpty || p.omitsZero && isZero(v)
}

func isZero(v reflect.Value) bool {
	if v.Kind() != reflect.Pointer {
		pointer := reflect.New(v.Type())
		pointer.Elem().Set(v)
		if judge, ok := reflect.TypeAssert[interface{ IsZero() bool }](pointer); ok {
			return judge.IsZero()
		}
	} else if judge, ok := reflect.TypeAssert[interface{ IsZero() bool }](v); ok && !v.IsNil() {
		return judge.IsZero()
	}
	return v.IsZero()
}

var (
	bytesType = reflect.TypeFor[[]byte]()

	marshalers = []reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[jsonv2.MarshalerTo](),
		reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextAppender](),
	}

	// plainTag matches the tags of which fieldPlan knows all options.
	plainTag = regexp.MustCompile(`^[\w$.-]*(,omitempty|,omitzero|,inline)*$`)

	// plans holds the results of planOf by their reflect.Type.
	plans sync.Map
)

func planOf(t reflect.Type) *typePlan {
	if plan, isKnown := plans.Load(t); isKnown {
		return plan.(*typePlan)
	}

	plan := new(typePlan)
	switch t.Kind() {
	case reflect.String:
		plan.isPlain = t != reflect.TypeFor[json.Number]()
	case reflect.Bool, reflect.Int, reflect.Int32, reflect.Int64:
		plan.isPlain = true
	case reflect.Slice:
		plan.isPlain = t == bytesType || t.Elem().Kind() != reflect.Uint8
	case reflect.Map:
		plan.isPlain = t.Key().Kind() == reflect.String && planOf(t.Key()).isPlain
	case reflect.Struct:
		plan.fields, plan.isPlain = fieldPlansOf(t)
	}
	if slices.ContainsFunc(marshalers, reflect.PointerTo(t).Implements) {
		plan = new(typePlan)
	}

	plans.Store(t, plan)
	return plan
}

// fieldPlansOf returns the members of a struct, if they follow the usual conventions.
func fieldPlansOf(t reflect.Type) (fields []fieldPlan, isPlain bool) {
	for field := range t.Fields() {
		tag := field.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case tag == "-", !field.IsExported() && !field.Anonymous:
			continue
		case !plainTag.MatchString(tag), !field.IsExported(), name == "" && !field.Anonymous:
			return nil, false
		case name != "":
			omitsEmpty, omitsZero := strings.Contains(options, "omitempty"), strings.Contains(options, "omitzero")
			fields = append(fields, fieldPlan{name, field.Index, omitsEmpty, omitsZero})
			continue
		case field.Type.Kind() != reflect.Struct || !planOf(field.Type).isPlain:
			return nil, false
		}

		for _, embedded := range planOf(field.Type).fields {
			embedded.index = slices.Concat(field.Index, embedded.index)
			fields = append(fields, embedded)
		}
	}

	// Package json has rules for fields of the same name.
	slices.SortFunc(fields, func(a, b fieldPlan) int { return strings.Compare(a.name, b.name) })
	count := len(fields)
	fields = slices.CompactFunc(fields, func(a, b fieldPlan) bool { return a.name == b.name })
	return fields, len(fields) == count
}
