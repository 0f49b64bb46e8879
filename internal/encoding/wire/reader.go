package wire

import (
	"errors"
	"math"
)

// DefaultMaxObject is the default size limit of one object or frame: 16 MiB.
// etcd refuses objects of more than 1.5 MiB by default.
const DefaultMaxObject = 16 << 20

// Options configures a ListReader or a WatchReader. The zero value is ready to use.
type Options struct {
	// MaxObject limits the bytes of one object or frame; 0 or less means
	// DefaultMaxObject.
	MaxObject int
	// KeepManagedFields keeps metadata.managedFields; by default they are removed.
	KeepManagedFields bool
	// Kind is the expected kind of a watch. An event that names another kind
	// is an error. If Kind is empty, all are accepted.
	Kind string
	// FreeIdleBuffer makes a watch wait for events in a small buffer.
	// WatchEvent.More is then false more often.
	FreeIdleBuffer bool
}

// maxObjectSize returns the effective MaxObject. An Object keeps its size in an
// int32.
func (o Options) maxObjectSize() int {
	if o.MaxObject <= 0 {
		return DefaultMaxObject
	}
	return min(o.MaxObject, math.MaxInt32)
}

// reader is the common part of WatchReader and ListReader. They read in two
// steps: next has a frameSource find the bytes of one event or item, and
// readObject turns those into an Object. All memory is reused for the next
// frame, which is why that Object is only borrowed.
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
	kindAt         stringSpan // the value of "kind"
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
	raw, err := r.scanObject()
	if err == nil {
		r.object, err = newObject(r.encoding, raw, &r.meta, &r.identity)
	}
	if err != nil {
		// The edits have shifted the offsets, so prefer the error for the
		// original bytes.
		if _, originalErr := NewObject(r.encoding, r.frame.object); originalErr != nil {
			err = originalErr
		}
		return nil, shiftErrorOffset(err, r.frame.offset)
	}

	r.object.borrowed = true
	return &r.object, nil
}

// scanObject reads the metadata of the frame's object into r.meta. It returns the
// object's bytes, without managedFields unless those are to be kept.
func (r *reader) scanObject() ([]byte, error) {
	raw := r.frame.object
	if r.encoding == Protobuf {
		r.meta.cutting = !r.keepManagedFields
		err := scanProtobuf(raw, &r.meta)
		return r.applyEdits(raw, r.meta.edits), err
	}

	// In JSON, the source has already found the edits and checked the grammar.
	// So this scan can stop after the metadata, unless that is repeated.
	if !r.keepManagedFields {
		raw = r.applyEdits(raw, r.frame.edits)
	}
	r.meta.stopsAfterMetadata = r.frame.metadataFields == 1
	return raw, scanJSON(raw, &r.meta)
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
