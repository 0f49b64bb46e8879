// Package jsondecode decodes JSON with the result of apimachinery's decoder, in about
// half the time.
//
// It uses json/v2, which is stricter than apimachinery: it refuses invalid UTF-8, for
// example. Whatever it refuses is decoded again by apimachinery, so errors are the
// same too. A type for which the two could both succeed and still differ never gets to
// json/v2: see isPlain.
package jsondecode

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// repeatedNames makes json/v2 merge the values of a repeated name as apimachinery does.
// To refuse them, it would keep a table of all names, which for a large managedFields
// takes several times the memory of the input.
var repeatedNames = jsonv2.JoinOptions(
	jsontext.AllowDuplicateNames(true), jsonv1.MergeWithLegacySemantics(true))

// Object is Unmarshal for a stored object in JSON.
func Object(object *wire.Object, into any) (err error) {
	switch into.(type) {
	case *map[string]any, *metav1.PartialObjectMetadata:
		// No code of the user gets these bytes, so they need no copy.
		object.WithBytes(func(raw []byte) { err = Unmarshal(raw, into) })
		return err
	}

	// The UnmarshalJSON of a field may keep or change its input, so each call gets a copy.
	return Unmarshal(object.AppendBytes(nil), into)
}

// Unmarshal is like that of k8s.io/apimachinery/pkg/util/json: names are matched with
// their case, and integers in a map[string]any become int64. into must be a non-nil
// pointer to a zero value. If the input is unusual, the UnmarshalJSON methods within the
// value may be called twice.
func Unmarshal(data []byte, into any) error {
	if unmarshalQuickly(data, into) {
		return nil
	}

	reflect.ValueOf(into).Elem().SetZero()
	return json.Unmarshal(data, into)
}

// unmarshalQuickly returns false if apimachinery must decide, and into may then be
// partly filled.
func unmarshalQuickly(data []byte, into any) bool {
	if tree, isTree := into.(*map[string]any); isTree {
		*tree = readTree(data)
		return *tree != nil
	}
	return isPlain(reflect.TypeOf(into).Elem()) && jsonv2.Unmarshal(data, into, repeatedNames) == nil
}
