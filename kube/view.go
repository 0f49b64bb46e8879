package kube

import "github.com/gocampus/hark/internal/encoding/view"

// View lets an informer cache only some fields of the kind whose Go type is K,
// which saves decoding and needless reconciles. Embed it in a struct, which is
// then called a view, and declare the fields that you need, by the JSON names
// of the kind.
//
// Use the view wherever an informer or a controller takes the type of a kind.
// Its informer keeps only these fields and a little metadata. Reads and
// handlers get shared values without decoding: do not modify them, because the
// views of other objects may use the same maps and slices. An update that
// changes none of the view's fields calls no handler and triggers no reconcile.
// See https://github.com/gocampus/hark/blob/main/docs/guide/views.md.
//
// Write with a patch. An Update with the content of a view would erase all other
// fields.
//
// Some changes trigger a reconcile even if the view stays the same:
//
//   - The object becomes terminating.
//   - A child is added to or removed from its owner, which is then reconciled.
//   - The object enters or leaves the result of a List of a kind in hark.Reads.
//   - The object has changed while the watch was disconnected, because a field may
//     have changed and changed back.
//   - The kind is watched with hark.Watch.OnDemand, which sees only metadata.
//
// The server still sends whole objects, unless the view has only fields of the
// metadata. If a controller watches a view both with and without a field selector,
// the view must have the selected field.
//
// A field has the type that it has in K, or a smaller one of the same shape. A
// wrong name or type is an error at the start. The smaller types are:
//
//   - for a struct, or a slice or map of structs, the same with fewer fields;
//   - for a map, such as the labels, a struct with a field for each key that you need;
//   - for a named string or number type, a string, or a number of the same size;
//   - for a pointer, its element type, which is zero if the field is missing.
//
// If the kind has no Go type, or that type has its own UnmarshalJSON, K is
// unstructured.Unstructured. You must then name the kind, with hark.Options.GVK or
// hark.Watch.OfKind, and the fields are checked against the server's OpenAPI schema.
// Each must be able to hold every value that the schema allows, so an int32 does not
// do for an int64, nor a string for an int-or-string. Fields with their own
// UnmarshalJSON are not checked, and neither are parts of the schema that allow
// unknown fields. If the server has no schema for the kind, Hark logs that it could
// not check the view.
type View[K any] struct {
	marker[K]
}

// marker makes the embedded field of View private. No code names that field: the
// package view finds it by reflection, to learn K.
type marker[K any] = view.Marker[K]
