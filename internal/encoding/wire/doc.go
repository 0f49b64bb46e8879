// Package wire reads objects from the bytes of a list or watch without decoding
// them. It scans the metadata, and can remove metadata.managedFields. It reads
// protobuf and JSON.
//
// Malformed input yields an *Error with its position. It never causes a panic,
// or an allocation for bytes that have not arrived. Objects larger than
// Options.MaxObject, or nested deeper than 10,000 levels, are skipped with an
// error.
//
// A reader returns a borrowed Object, as bufio.Scanner.Bytes returns borrowed
// bytes: it is valid until the next call. Object.Clone copies it. A Compactor
// stores it as a patch of another object.
//
// Repeated fields, null, and names in another case are read as the API's
// decoders read them.
//
// The package has three parts:
//
//   - ListReader and WatchReader split a stream into objects (list.go, watch.go).
//   - Two scanners read the metadata of an object (json.go, protobuf.go).
//   - Compactor and Mask reduce an Object for storage (compactor.go, mask.go).
//
// See https://kubernetes.io/docs/reference/using-api/api-concepts/, and
// generated.proto in k8s.io/apimachinery/pkg/runtime and
// k8s.io/apimachinery/pkg/apis/meta/v1.
package wire
