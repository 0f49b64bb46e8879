package wire

import (
	"bytes"
	"errors"
	"io"
	"math"
	"strings"
)

// DefaultMaxObject is the default size limit of one object or frame: 16 MiB.
// etcd refuses objects of more than 1.5 MiB by default.
const DefaultMaxObject = 16 << 20

// Options of the readers. The zero value is ready to use.
type Options struct {
	// MaxObject limits the bytes of one object or frame; 0 or less means
	// DefaultMaxObject.
	MaxObject int
	// KeepManagedFields keeps metadata.managedFields; by default they are removed.
	KeepManagedFields bool
	// Kind is the expected kind of a watch. An event that names another kind
	// gives an error. If Kind is empty, all are accepted.
	Kind string
	// FreeIdleBuffer makes a watch wait for events in a small buffer.
	// WatchEvent.More is then false more often.
	FreeIdleBuffer bool
}

func (o Options) maxObjectSize() int {
	if o.MaxObject <= 0 {
		return DefaultMaxObject
	}
	return min(o.MaxObject, math.MaxInt32)
}

// WatchEvent is one frame of a watch stream.
type WatchEvent struct {
	// Type is ADDED, MODIFIED, DELETED, BOOKMARK, ERROR, or an unknown type.
	Type string
	// Object is nil for BOOKMARK and ERROR.
	Object *Object
	// ResourceVersion of a BOOKMARK.
	ResourceVersion string
	// InitialEventsEnd is set on the BOOKMARK at the end of a streaming list.
	InitialEventsEnd bool
	// Status has the bytes of an ERROR's Status, in protobuf with its envelope.
	// They are valid until the next call of Next.
	Status []byte
	// More reports that Next returns the next event without reading from the stream.
	More bool
}

// ListMeta is the metadata of a list.
type ListMeta struct {
	ResourceVersion string `json:"resourceVersion"`
	Continue        string `json:"continue"`
}

// reader is the common part of WatchReader and ListReader.
type reader struct {
	encoding          Encoding
	keepManagedFields bool
	err               error // once set, every call of next returns it

	// The current frame or list item. All of them use the same, borrowed Object.
	frame    frame
	object   Object
	meta     scannedMeta
	identity []byte // reused: see Object
	raw      []byte // reused: the object without managedFields
}

// frame is a frame of a watch or an item of a list. Its bytes are in the
// source's window.
type frame struct {
	eventType string // of a watch
	kind      string // of an event's object, or ""; borrowed
	object    []byte // nil if there is none
	offset    int64  // of object in the stream; without an object, that of the frame

	// The JSON scanner finds these while it looks for the end of the object.
	kindAt         stringSpan
	edits          []byteEdit // these remove managedFields
	metadataFields int        // the number of members "metadata"
}

// frameSource finds the frames of a watch or the items of a list.
type frameSource interface {
	// next reads one frame or item into f.
	next(f *frame) error
	// release frees the buffer. Later calls of next return err.
	release(err error)
}

// next reads the next frame. Before that it frees the last one, because the next
// one may take long to arrive.
func (r *reader) next(from frameSource) error {
	if r.err != nil {
		return r.err
	}

	r.clearFrame()
	err := from.next(&r.frame)
	if err == nil {
		return nil
	}

	// Unless the error concerns only one object, the stream is over.
	if e, ok := errors.AsType[*Error](err); !ok || !e.Object {
		r.err = err
		r.clearFrame()
		from.release(err)
	}
	return err
}

// clearFrame drops all references to the last frame. It keeps the buffers for
// reuse, unless they have grown large.
func (r *reader) clearFrame() {
	r.frame = frame{edits: resetEdits(r.frame.edits)}
	r.object = Object{}
	r.meta = scannedMeta{edits: resetEdits(r.meta.edits)}
	if cap(r.raw)+cap(r.identity) > keepBuffer {
		r.raw = nil
		r.identity = nil
	}
}

// readObject returns the Object of the frame. It is valid until the next call of
// next.
func (r *reader) readObject() (*Object, error) {
	f := &r.frame
	raw := f.object
	var err error
	if r.encoding == Protobuf {
		r.meta.cutting = !r.keepManagedFields
		err = scanProtobuf(raw, &r.meta)
		raw = r.applyEdits(raw, r.meta.edits)
	} else {
		// The frame's scan has already found the edits and checked the grammar.
		// So this one can stop after the metadata, unless that is repeated.
		if !r.keepManagedFields {
			raw = r.applyEdits(raw, f.edits)
		}
		r.meta.truncated = f.metadataFields == 1
		err = scanJSON(raw, &r.meta)
	}

	if err == nil {
		r.object, err = newObject(r.encoding, raw, &r.meta, &r.identity)
	}
	if err != nil {
		// The edits have shifted the offsets, so prefer the error that the
		// original bytes give.
		if _, uncut := NewObject(r.encoding, f.object); uncut != nil {
			err = uncut
		}
		return nil, shiftErrorOffset(err, f.offset)
	}

	r.object.borrowed = true
	return &r.object, nil
}

// applyEdits applies the edits to raw and returns the result. It is valid until
// the next call.
func (r *reader) applyEdits(raw []byte, edits []byteEdit) []byte {
	if len(edits) == 0 {
		return raw
	}
	r.raw = appendEdited(r.raw[:0], raw, edits)
	return r.raw
}

// shiftErrorOffset adds by to the offset of err.
func shiftErrorOffset(err error, by int64) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Offset += by
	}
	return err
}

// ListReader reads the items of a list. It keeps one item in memory. It is for
// one goroutine.
type ListReader struct {
	reader
	items interface {
		frameSource
		// listMeta returns the part of the list's metadata that was read so far.
		listMeta() ListMeta
	}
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
	if !isJSON || list.apiVersion == "" || list.kind == "" {
		return "", ""
	}
	return list.apiVersion, strings.TrimSuffix(list.kind, "List")
}

// notAListError returns the error for a body that holds something other than a
// list.
func notAListError(offset int64, what string) error {
	return &Error{Offset: offset, What: "body is not a list: " + what}
}

// WatchReader reads the events of a watch. It keeps one frame in memory. It is
// for one goroutine.
type WatchReader struct {
	reader
	frames interface {
		frameSource
		// more reports whether next returns without reading from the stream.
		more() bool
	}
	kind string // Options.Kind
}

// NewWatchReader returns a reader for the body of a watch. It may read ahead.
func NewWatchReader(r io.Reader, encoding Encoding, o Options) *WatchReader {
	w := &WatchReader{
		kind:   o.Kind,
		reader: reader{encoding: encoding, keepManagedFields: o.KeepManagedFields},
	}

	window := streamWindow{r: r}
	if o.FreeIdleBuffer {
		window.idle = make([]byte, idleSize)
	}

	if encoding == JSON {
		w.frames = &jsonWatchReader{scanner{src: new(window), limit: o.maxObjectSize()}}
	} else {
		w.frames = &protobufWatchReader{streamWindow: window, limit: o.maxObjectSize()}
	}
	return w
}

// Next returns the next event, or io.EOF if the stream ends between two frames.
// The event's Object is valid until the next call. After an *Error with Object
// set, the next call returns the next event. All other errors are final.
func (r *WatchReader) Next() (WatchEvent, error) {
	if err := r.next(r.frames); err != nil {
		return WatchEvent{}, err
	}

	f := &r.frame
	e := WatchEvent{Type: f.eventType, More: r.frames.more()}
	var err error
	switch {
	case e.Type == "":
		err = &Error{Offset: f.offset, What: "event has no type", Object: true}
	case e.Type == "ERROR":
		e.Status = f.object
	case f.object == nil:
		err = &Error{Offset: f.offset, What: e.Type + " event has no object", Object: true}
	case e.Type == "BOOKMARK":
		err = r.readBookmark(&e)
	case r.kind != "" && f.kind != "" && f.kind != r.kind:
		err = &Error{Offset: f.offset, What: "the event's object is not a " + r.kind, Object: true}
	default:
		e.Object, err = r.readObject()
	}
	if err != nil {
		return WatchEvent{}, err
	}
	return e, nil
}

// initialEventsEnd is the annotation of the bookmark at the end of a streaming list.
const initialEventsEnd = "k8s.io/initial-events-end"

// readBookmark reads a BOOKMARK event.
func (r *WatchReader) readBookmark(e *WatchEvent) error {
	m := scannedMeta{collected: stringMap{field: metaAnnotations}}
	if err := scanMetadata(r.encoding, r.frame.object, &m); err != nil {
		return shiftErrorOffset(err, r.frame.offset)
	}

	e.ResourceVersion = strings.Clone(m.resourceVersion)
	end, _ := m.collected.lookup(initialEventsEnd)
	e.InitialEventsEnd = end == "true"
	return nil
}

// internEventType returns a copy of t. It allocates only for an unknown type.
func internEventType(t string) string {
	for _, known := range &eventTypes {
		if t == known {
			return known
		}
	}
	return strings.Clone(t)
}

var eventTypes = [...]string{"MODIFIED", "ADDED", "DELETED", "BOOKMARK", "ERROR"}

// WithoutManagedFields returns a copy of o without metadata.managedFields, as a
// reader returns it. It returns o if that fails.
func (o *Object) WithoutManagedFields() *Object {
	var cut *Object
	var err error
	if o.encoding == Protobuf {
		r := reader{encoding: Protobuf, frame: frame{object: o.AppendBytes(nil)}}
		cut, err = r.readObject()
	} else {
		// In JSON, the field is found while a frame is scanned, so wrap the
		// object in a list.
		list := append(o.AppendBytes([]byte(`{"items":[`)), "]}"...)
		cut, err = NewListReader(bytes.NewReader(list), JSON, Options{MaxObject: len(list)}).Next()
	}

	if err != nil {
		return o
	}
	return cut.Clone()
}
