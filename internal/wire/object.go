package wire

import (
	"encoding/binary"
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/internal/key"
)

// Object is one version of one object, as the server sent it. It is immutable. An Object that a
// reader returns is borrowed: it, its key and its strings are valid until the reader's next call.
type Object struct {
	key     key.Key
	uid     string
	version Version

	// The object's bytes are data. If patched is set, data is a patch that makes them from base.
	data, base string
	patched    bool
	encoding   Encoding

	head     uint16 // the first bytes with all of the metadata; 0: unknown
	deleting bool
	borrowed bool // data and the strings are parts of a reader's buffer
}

// NewObject returns an Object with the bytes raw, which the caller must not change any more. The
// object needs a name.
func NewObject(encoding Encoding, raw []byte) (*Object, error) {
	var m scannedMeta
	if err := scanMetadata(encoding, raw, &m); err != nil {
		return nil, err
	}
	o, err := newObject(encoding, raw, &m)
	if err != nil {
		return nil, err
	}
	o.key = o.key.Clone()
	return &o, nil
}

// newObject returns an Object with the bytes raw and the metadata m.
func newObject(encoding Encoding, raw []byte, m *scannedMeta) (Object, error) {
	if m.key.Name == "" {
		return Object{}, &Error{What: "object has no metadata.name", Object: true}
	}
	o := Object{
		key: m.key, uid: m.uid, version: ParseVersion(m.resourceVersion),
		data: unsafeString(raw), encoding: encoding, deleting: m.deleting,
	}
	if end := positionAfterEdits(m.edits, m.end); m.parts == 1 && end <= math.MaxUint16 {
		o.head = uint16(end)
	}
	return o, nil
}

// Clone returns a copy of a borrowed Object, and o itself otherwise.
func (o *Object) Clone() *Object {
	if !o.borrowed {
		return o
	}
	return o.CloneWithKey(o.key.Clone())
}

// CloneWithKey is Clone with an equal key that the copy shares, such as that of the previous
// version.
func (o *Object) CloneWithKey(k key.Key) *Object {
	if !o.borrowed {
		return o
	}
	c := *o
	c.key, c.data, c.borrowed = k, strings.Clone(o.data), false
	c.uid = substringOrClone(c.data, o.uid)
	return &c
}

// substringOrClone returns a copy of s. It is a part of data if data contains s.
func substringOrClone(data, s string) string {
	if at := strings.Index(data, s); at >= 0 {
		return data[at : at+len(s)]
	}
	return strings.Clone(s)
}

// Key returns the object's namespace and name.
func (o *Object) Key() key.Key { return o.key }

// UID returns metadata.uid.
func (o *Object) UID() string { return o.uid }

// Owner returns the controlling owner, or the zero Owner. Its strings may keep the object's bytes
// in memory.
func (o *Object) Owner() Owner {
	var m scannedMeta
	_ = o.scanMetadata(&m) // it succeeded when the object was read
	return m.owner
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
func (o *Object) String() string { return o.key.String() + "@" + o.version.String() }

// Equal reports whether two objects have the same bytes.
func (o *Object) Equal(other *Object) bool {
	if o == other {
		return true
	}
	if o.encoding != other.encoding || o.Size() != other.Size() {
		return false
	}
	if o.patched == other.patched && o.data == other.data && o.base == other.base {
		return true
	}
	if other.patched {
		o, other = other, o // other should be in one piece
	}
	raw := unsafeString(other.prefixBytes(other.Size()))
	for piece := range o.byteChunks {
		if raw[:len(piece)] != piece {
			return false
		}
		raw = raw[len(piece):]
	}
	return true
}

// Size returns the number of the object's bytes. A compacted object takes less memory.
func (o *Object) Size() int {
	if o.patched {
		size, _ := binary.Uvarint(unsafeBytes(o.data))
		return int(size)
	}
	return len(o.data)
}

// unsharedSize returns the number of bytes that the object does not share with others.
func (o *Object) unsharedSize() int { return len(o.data) }

// AppendBytes appends a copy of the object's bytes to dst.
func (o *Object) AppendBytes(dst []byte) []byte { return o.appendPrefix(dst, o.Size()) }

// appendPrefix appends the first n bytes.
func (o *Object) appendPrefix(dst []byte, n int) []byte {
	if o.patched {
		return appendPatched(dst, o.data, o.base, n)
	}
	return append(dst, o.data[:n]...)
}

// byteChunks iterates over the bytes.
func (o *Object) byteChunks(yield func(string) bool) {
	if o.patched {
		eachPatchedChunk(o.data, o.base, yield)
	} else {
		yield(o.data)
	}
}

// Label returns the value of a label, and whether the object has it.
func (o *Object) Label(name string) (string, bool) { return o.findLabelOrAnnotation(metaLabels, name) }

// Annotation returns the value of an annotation, and whether the object has it.
func (o *Object) Annotation(name string) (string, bool) {
	return o.findLabelOrAnnotation(metaAnnotations, name)
}

// findLabelOrAnnotation returns an entry of a map in the metadata. A malformed map has none.
func (o *Object) findLabelOrAnnotation(in protowire.Number, name string) (string, bool) {
	m := scannedMeta{lookup: labelOrAnnotationLookup{in: in, name: name}}
	if o.scanMetadata(&m) != nil {
		return "", false
	}
	return m.lookup.value, m.lookup.ok
}

// scanMetadata reads the metadata into m. The strings in m are parts of the object, or of a copy.
func (o *Object) scanMetadata(m *scannedMeta) error {
	n := int(o.head)
	if m.part = n > 0; !m.part {
		n = o.Size()
	}
	return scanMetadata(o.encoding, o.prefixBytes(n), m)
}

// prefixBytes returns the first n bytes in one piece. They may be a copy.
func (o *Object) prefixBytes(n int) []byte {
	if !o.patched {
		return unsafeBytes(o.data[:n])
	}
	return o.appendPrefix(nil, n)
}
