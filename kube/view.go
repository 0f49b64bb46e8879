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
// A field has the type that it has in K, or a smaller one of the same shape: a
// struct with fewer fields or with some keys of a map, a string for a named
// string type, or a value for a pointer. A wrong name or type is an error at
// the start. For a kind without a Go type, K is unstructured.Unstructured, and
// the fields are checked against the server's OpenAPI schema.
type View[K any] struct {
	marker[K]
}

// marker makes the embedded field of View private. No code names that field: the
// package view finds it by reflection, to learn K.
type marker[K any] = view.Marker[K]
