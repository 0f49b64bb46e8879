package wire

import (
	"bytes"
	"math"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/watch"
)

// Object is one version of one object, as the server sent it. It holds the
// encoded bytes and the little metadata that a store needs. Other metadata,
// such as the owner, is scanned from the bytes on demand.
//
// An Object that a reader returns is borrowed: it, its key and its strings are
// valid until the reader's next call. Clone and Compactor.Compact return one
// that may be kept. Once it is shared, an Object is immutable and safe for
// concurrent use.
type Object struct {
	// identity is the namespace, the name and the UID in one string. The latter
	// two begin at nameAt and uidAt.
	identity      string
	nameAt, uidAt int32

	version Version

	// The object's bytes, or its patch, are the blocks followed by data.
	// See storage.go.
	blocks *[]*[blockSize]byte // nil for most objects
	data   string

	view    any          // see SetView and NewFlat
	decoded atomic.Value // see Decoded

	// A Compactor sets these.
	labels    *Labels // nil until the object is compacted
	base      *Object // what the patch refers to, if anything
	patched   bool    // blocks and data hold a patch
	deflated  bool    // blocks and data are compressed
	mayBeBase bool    // it may become the base of other objects

	// usedByOthers is set once an object with another key uses this one as a base.
	// That happens after it is published, so only the Compactor may read it.
	usedByOthers bool

	encoding Encoding
	size     int32 // see Size

	// head is the length of a prefix of the bytes that contains all of the
	// metadata, or 0 if that is unknown.
	head uint16

	deleting bool // see Deleting
	secret   bool // see MarkSecret
	text     bool // see MarkText
	masked   bool // see IsMasked
	borrowed bool // data and the strings are slices of a reader's buffer
}

// NewObject returns an Object with the bytes raw, which the caller must not
// change any more. The object needs a name.
func NewObject(encoding Encoding, raw []byte) (*Object, error) {
	var m scannedMeta
	if err := scanMetadata(encoding, raw, &m); err != nil {
		return nil, err
	}

	o, err := newObject(encoding, raw, &m, new([]byte))
	if err != nil {
		return nil, err
	}
	return &o, nil
}

// NewFlat returns an Object in the encoding Flat, which needs no name. Its View is
// what package flat needs to read it. NewFlat panics if the metadata is malformed.
func NewFlat(raw []byte, view any) *Object {
	var m scannedMeta
	if err := scanMetadata(Flat, raw, &m); err != nil {
		panic(err)
	}
	o := assemble(Flat, raw, &m, new([]byte))
	o.view = view
	return &o
}

// newObject is like assemble, but fails if the object has no name.
func newObject(encoding Encoding, raw []byte, m *scannedMeta, identity *[]byte) (Object, error) {
	if m.key.Name == "" {
		return Object{}, &Error{What: "object has no metadata.name", Object: true}
	}
	return assemble(encoding, raw, m, identity), nil
}

// assemble returns an Object with the bytes raw and the metadata m. It
// overwrites the buffer identity, to which the result then refers.
func assemble(encoding Encoding, raw []byte, m *scannedMeta, identity *[]byte) Object {
	nameAt := len(m.key.Namespace)
	uidAt := nameAt + len(m.key.Name)
	if size := uidAt + len(m.uid); cap(*identity) < size {
		*identity = make([]byte, size)
	}
	*identity = append((*identity)[:0], m.key.Namespace...)
	*identity = append(*identity, m.key.Name...)
	*identity = append(*identity, m.uid...)

	o := Object{
		identity: unsafeString(*identity),
		nameAt:   int32(nameAt),
		uidAt:    int32(uidAt),
		version:  ParseVersion(m.resourceVersion),
		data:     unsafeString(raw),
		size:     int32(len(raw)),
		encoding: encoding,
		deleting: m.deleting,
	}

	// The scan may have seen the bytes before managedFields were removed.
	end := positionAfterEdits(m.edits, m.end)

	// A scan of the head stops after the first metadata field in JSON, and would
	// miss a repeated one. With head left at 0, later scans read all bytes.
	if m.metadataFields == 1 && end <= math.MaxUint16 {
		o.head = uint16(end)
	}
	return o
}

// Clone returns a copy of a borrowed Object, and o itself otherwise.
func (o *Object) Clone() *Object {
	if !o.borrowed {
		return o
	}

	c := *o
	c.identity = strings.Clone(o.identity)
	c.data = strings.Clone(o.data)
	c.borrowed = false
	return &c
}

// Decoded returns the place where package decoded finds the Go values of the
// object. It must stay empty while the object is borrowed or is being compacted.
func (o *Object) Decoded() *atomic.Value { return &o.decoded }

// MarkCompact makes a Compactor return the object as it is. Call MarkCompact
// before the object is shared.
//
// There is no flag for that: an object counts as compacted once labels is set.
func (o *Object) MarkCompact() { o.labels = o.Labels() }

// IsCompact reports whether a Compactor would return the object as it is.
func (o *Object) IsCompact() bool { return o.labels != nil || o.Size() > maxCompact }

// MarkSecret marks the object as a Secret. A Compactor then shares its bytes
// only with objects in the same namespace. Call MarkSecret before the object is
// shared.
func (o *Object) MarkSecret() { o.secret = true }

// MarkText marks the object as one that is mostly text, such as a ConfigMap. A
// Compactor then compresses it, and each read takes longer. Call MarkText before
// the object is shared.
func (o *Object) MarkText() { o.text = true }

// IsText reports whether MarkText was called.
func (o *Object) IsText() bool { return o.text }

// Key returns the namespace and name.
func (o *Object) Key() watch.Key {
	return watch.Key{Namespace: o.identity[:o.nameAt], Name: o.identity[o.nameAt:o.uidAt]}
}

// UID returns metadata.uid.
func (o *Object) UID() string { return o.identity[o.uidAt:] }

// HasOtherUID reports whether two states of a key are known to belong to
// different objects. An empty UID proves nothing: a fake clientset, for example,
// drops the UID when a test updates an object with one that it has just built.
func (o *Object) HasOtherUID(other *Object) bool {
	return o.UID() != other.UID() && o.UID() != "" && other.UID() != ""
}

// Owner returns the controlling owner, or the zero Owner.
func (o *Object) Owner() (owner Owner) {
	o.withMetadata(func(raw []byte) {
		var m scannedMeta
		_ = o.scanMetadata(raw, &m) // it succeeded when the object was read

		// The strings point into raw, which is valid only during this call.
		owner = Owner{
			APIVersion: strings.Clone(m.owner.APIVersion),
			Kind:       strings.Clone(m.owner.Kind),
			Name:       strings.Clone(m.owner.Name),
			UID:        strings.Clone(m.owner.UID),
		}
	})
	return owner
}

// ResourceVersion returns metadata.resourceVersion.
func (o *Object) ResourceVersion() string { return o.version.String() }

// Version returns metadata.resourceVersion, parsed.
func (o *Object) Version() Version { return o.version }

// Deleting reports whether metadata.deletionTimestamp is set.
func (o *Object) Deleting() bool { return o.deleting }

// Encoding returns the encoding of the bytes.
func (o *Object) Encoding() Encoding { return o.encoding }

// String returns the key and the version, and no content, which may be secret.
func (o *Object) String() string { return o.Key().String() + "@" + o.version.String() }

// Equal reports whether two objects have the same bytes.
func (o *Object) Equal(other *Object) (equal bool) {
	if o == other {
		return true
	}

	// Compare the cheap fields first, because the bytes may have to be expanded.
	mayBeEqual := o.encoding == other.encoding && o.size == other.size && o.version == other.version
	if !mayBeEqual {
		return false
	}

	o.withBytes(func(a []byte) {
		other.withBytes(func(b []byte) { equal = bytes.Equal(a, b) })
	})
	return equal
}

// Labels returns the object's labels. For a compacted object it reads no bytes.
func (o *Object) Labels() *Labels {
	if o.labels != nil {
		return o.labels
	}
	return &Labels{entries: stringEntries(unsafeString(o.appendEntries(nil, metaLabels)))}
}

// Label returns the value of a label, and whether the object has it.
func (o *Object) Label(name string) (string, bool) { return o.Labels().Lookup(name) }

// Annotation returns the value of an annotation, and whether the object has it.
func (o *Object) Annotation(name string) (string, bool) {
	value, ok := asEntries(o.appendEntries(nil, metaAnnotations)).lookup(name)

	// Without the copy, the value would keep all annotations in memory.
	return strings.Clone(value), ok
}

// appendEntries appends the labels or annotations to an empty buffer. A
// malformed map has no entries.
func (o *Object) appendEntries(empty []byte, field protowire.Number) []byte {
	m := scannedMeta{collected: stringMap{field: field, entries: empty}}
	o.withMetadata(func(raw []byte) {
		if o.scanMetadata(raw, &m) != nil {
			m.collected.entries = empty
		}
	})
	return m.collected.entries
}

// scanMetadata reads the metadata from the object's bytes. The strings in m are
// slices of raw.
func (o *Object) scanMetadata(raw []byte, m *scannedMeta) error {
	m.stopsAfterMetadata = o.head > 0
	if m.stopsAfterMetadata {
		raw = raw[:o.head]
	}
	return scanMetadata(o.encoding, raw, m)
}
