// Package wire reads objects from the bytes of a list or watch without decoding
// them, and stores them compactly. A cache needs little more than the name and
// version of most objects, and their bytes take far less memory than decoded Go
// values do. So the package scans only the metadata, and can remove
// metadata.managedFields. It reads protobuf and JSON. Package codec decodes an
// object when somebody reads it.
//
// Malformed input yields an *Error with its position. It never causes a panic,
// and a wrong length in the input cannot cause a large allocation, because
// buffers grow only as bytes arrive. An object that is larger than
// Options.MaxObject, or is JSON nested deeper than 10,000 levels, is skipped
// with an error.
//
// A reader returns a borrowed Object, as bufio.Scanner.Bytes returns borrowed
// bytes: it is valid until the reader's next call. To keep it, copy it with
// Object.Clone, or pass it to a Compactor, which stores only its differences
// from a similar object.
//
// Unusual input, such as a repeated field, a null, or a name with the wrong
// capitalization, is read as the API's decoders read it. scanJSON and
// scanProtobuf name the few exceptions.
//
// The package has three parts:
//
//   - ListReader and WatchReader split a stream into objects (list.go, watch.go).
//   - Two scanners read the metadata of an object (json.go, protobuf.go).
//   - Compactor and Mask reduce an Object for storage (compactor.go, mask.go).
//
// Two terms concern large objects:
//
//   - A payload is an object that consists mostly of its user's data, as a ConfigMap
//     with a long file does. Unlike a pod, it is either nearly a copy of another
//     object, or has almost nothing in common with any.
//   - To pin a text is to store it as the uncompressed strings of its decoded value,
//     while that value stays in memory anyway. To unpin it is to compact it again.
//
// See https://kubernetes.io/docs/reference/using-api/api-concepts/, and
// generated.proto in k8s.io/apimachinery/pkg/runtime and
// k8s.io/apimachinery/pkg/apis/meta/v1.
package wire
