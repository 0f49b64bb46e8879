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

// NewListReader returns a reader for the body of a list. It may read ahead.
func NewListReader(r io.Reader, encoding Encoding, o Options) *ListReader {
	l := &ListReader{reader: reader{encoding: encoding, keepManagedFields: o.KeepManagedFields}}
	if encoding == JSON {
		l.items = &jsonListReader{scanner: newStreamScanner(r, o.maxObjectSize())}
	} else {
		l.items = newProtobufListReader(r, o.maxObjectSize())
	}
	return l
}

// Next returns the next item, which is valid until the next call, or io.EOF at the
// end of a complete list. After an *Error with Object set, the next call returns
// the next item. All other errors are final. A body that is not a list is an error.
func (l *ListReader) Next() (*Object, error) {
	if err := l.next(l.items); err != nil {
		return nil, err
	}
	return l.readObject()
}

// Meta returns the metadata of the list. It is complete once Next has returned
// io.EOF.
func (l *ListReader) Meta() ListMeta { return l.items.listMeta() }

// ItemKind returns the kind that a JSON list implies for its items, because those
// of a built-in kind name none. Both results are empty for protobuf, and until the
// list has named both.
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
