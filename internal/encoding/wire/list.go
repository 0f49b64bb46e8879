package wire

import (
	"errors"
	"io"
	"strings"
)

// ListReader reads the items of a list response one by one, as they arrive, so
// that the whole list is never in memory. Call Next until it returns io.EOF,
// and then Meta for the resourceVersion and the continue token.
//
// A ListReader is not safe for concurrent use.
type ListReader struct {
	reader
	items itemSource
}

// itemSource is a jsonListReader or a protobufListReader.
type itemSource interface {
	frameSource
	// listMeta returns the part of the list's metadata that was read so far.
	listMeta() ListMeta
}

// ListMeta is the metadata of a list.
type ListMeta struct {
	ResourceVersion string `json:"resourceVersion"`
	Continue        string `json:"continue"`
}

// NewListReader returns a reader for the body of a list response in JSON or
// protobuf. The reader may read more bytes from r than it has returned items
// for.
func NewListReader(r io.Reader, encoding Encoding, o Options) *ListReader {
	l := &ListReader{encoding: encoding, keepManagedFields: o.KeepManagedFields}
	if encoding == JSON {
		l.items = &jsonListReader{scanner: newStreamScanner(r, o.maxObjectSize())}
	} else {
		l.items = newProtobufListReader(r, o.maxObjectSize())
	}
	return l
}

// Next returns the next item, or io.EOF at the end of a complete list. The item
// is borrowed: it is valid only until the next call.
//
// An *Error with Object set concerns only one item, and the next call continues
// with the following one. All other errors are final, such as those for a body
// that is truncated or is not a list.
func (l *ListReader) Next() (*Object, error) {
	if err := l.next(l.items); err != nil {
		return nil, err
	}
	return l.readObject()
}

// Meta returns the metadata of the list. It is complete once Next has returned
// io.EOF.
func (l *ListReader) Meta() ListMeta { return l.items.listMeta() }

// ItemKind returns the apiVersion and kind of the items of a JSON list, such as
// "v1" and "Pod" for a PodList. They are derived from the list, because the
// items of a built-in kind do not name their own. Both results are empty for
// protobuf, and until the reader has seen both the apiVersion and the kind of
// the list.
func (l *ListReader) ItemKind() (apiVersion, kind string) {
	list, isJSON := l.items.(*jsonListReader)
	isNamed := isJSON && list.apiVersion != "" && list.kind != ""
	if !isNamed {
		return "", ""
	}
	return list.apiVersion, strings.TrimSuffix(list.kind, "List")
}

// statusKind is the kind of a metav1.Status, which a server may send instead of
// a list.
const statusKind = "Status"

// notAListError returns the error for a body that holds something other than a
// list.
func notAListError(offset int64, what string) error {
	return &Error{Offset: offset, What: "body is not a list: " + what}
}

// markFinal marks err as an error of the whole list, after which the reader
// cannot continue, and returns it.
func markFinal(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Object = false
	}
	return err
}
