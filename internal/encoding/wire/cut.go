package wire

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file removes metadata.managedFields from an object without decoding it,
// because that field is large and few controllers read it. A scan collects a
// list of edits, which are in order and do not overlap, and appendEdited then
// applies them in one pass.
//
// In JSON, one edit cuts out the member. In protobuf, the metadata is preceded
// by its length, which a second edit must correct. For 100 bytes of metadata,
// of which the last 60 are managedFields:
//
//	before   tag 100 <40 bytes> <60 bytes> …
//	edits    {1, 2, 40}, {42, 102, noLength}
//	after    tag 40 <40 bytes> …

// byteEdit replaces the bytes [start, end) of an object. If newLength is
// noLength, the bytes are simply removed. Otherwise they are the length of a
// protobuf message, and the varint of newLength takes their place.
type byteEdit struct{ start, end, newLength int }

// noLength is the newLength of an edit that only removes bytes.
const noLength = -1

// resetEdits empties edits for reuse. It drops a large slice, so that one
// unusual object does not hold memory for the rest of the stream.
func resetEdits(edits []byteEdit) []byteEdit {
	const maxReused = 256
	if cap(edits) > maxReused {
		return nil
	}
	return edits[:0]
}

// appendEdited applies the edits to raw and appends the result to dst.
func appendEdited(dst, raw []byte, edits []byteEdit) []byte {
	pos := 0
	for _, e := range edits {
		dst = append(dst, raw[pos:e.start]...)
		if e.newLength != noLength {
			dst = protowire.AppendVarint(dst, uint64(e.newLength))
		}
		pos = e.end
	}
	return append(dst, raw[pos:]...)
}

// positionAfterEdits returns the position that the byte at pos has after the edits.
func positionAfterEdits(edits []byteEdit, pos int) int {
	at := pos
	for _, e := range edits {
		if e.end > pos {
			break
		}
		at -= e.end - e.start
		if e.newLength != noLength {
			at += protowire.SizeVarint(uint64(e.newLength))
		}
	}
	return at
}

// beginMetadataLengthEdit adds the edit that corrects the length of meta, which
// is the current field of object. The edit is added before any managedFields
// are found, because edits must be in order. It starts with the old length,
// which removeRange reduces. Nothing happens unless m.cutsManagedFields is set.
func (m *scannedMeta) beginMetadataLengthEdit(object, meta *messageReader) {
	if m.cutsManagedFields {
		_, _, tagSize := protowire.ConsumeTag(object.data[object.start:])
		lengthAt := object.base + object.start + tagSize
		m.lengthEdit = len(m.edits)
		edit := byteEdit{start: lengthAt, end: meta.base, newLength: len(meta.data)}
		m.edits = append(m.edits, edit)
	}
}

// dropUnusedLengthEdit is called at the end of a metadata field. It drops the
// edit of beginMetadataLengthEdit if nothing was removed, so that an object
// without managedFields need not be copied.
func (m *scannedMeta) dropUnusedLengthEdit() {
	if m.cutsManagedFields && len(m.edits) == m.lengthEdit+1 {
		m.edits = m.edits[:m.lengthEdit]
	}
}

// removeRange adds the edit that removes [start, end) from the current metadata
// field, and reduces the length of that field. Each entry of managedFields is a
// protobuf field of its own, and adjacent ones become one edit.
func (m *scannedMeta) removeRange(start, end int) {
	m.edits[m.lengthEdit].newLength -= end - start
	if last := len(m.edits) - 1; last > m.lengthEdit && m.edits[last].end == start {
		m.edits[last].end = end
		return
	}
	m.edits = append(m.edits, byteEdit{start: start, end: end, newLength: noLength})
}

// cutManagedFields consumes the JSON object of the metadata, and adds the edits
// that remove its managedFields to f, the list item or watch event that is
// being read. The positions in the edits count from start, where the whole
// object begins. One comma must be removed along with the member:
//
//	{"name":"a","managedFields":[]}    {"managedFields":[],"name":"a"}
//	           ^^^^^^^^^^^^^^^^^^^      ^^^^^^^^^^^^^^^^^^^
func (s *scanner) cutManagedFields(f *frame, start int) {
	s.enterObjectOrArray()
	hasKeptMember := false
	for at := atStart; ; at = afterValue {
		s.skipSpace()
		from := s.pos // the comma, or the first key
		key, ok := s.nextMember(at)
		if !ok {
			return
		}

		if s.keyText(key) != "managedFields" {
			s.skipValue()
			hasKeptMember = true
			continue
		}

		// If no member stays before this one, cut from its opening quote through
		// the comma after it.
		if !hasKeptMember {
			from = key.start - 1
		}
		s.skipValue()
		to := s.pos
		if !hasKeptMember && s.seekToken() == ',' {
			to = s.pos + 1
		}

		// Adjacent cuts become one edit.
		if last := len(f.edits) - 1; last >= 0 && f.edits[last].end == from-start {
			f.edits[last].end = to - start
		} else {
			edit := byteEdit{start: from - start, end: to - start, newLength: noLength}
			f.edits = append(f.edits, edit)
		}
	}
}

// WithoutManagedFields returns a copy of o without metadata.managedFields, as a
// ListReader or WatchReader would return it. The copy has no view and none of
// the marks, such as that of MarkSecret. If the bytes cannot be read,
// WithoutManagedFields returns o itself.
func (o *Object) WithoutManagedFields() (edited *Object) {
	if o.encoding == Protobuf {
		o.WithBytes(func(raw []byte) { edited = new(Cutter).cut(raw, o).Clone() })
		return edited
	}

	// For JSON, only the readers of lists and watches look for the field.
	// So wrap the object in a list, and read it from there.
	list := append(o.AppendBytes([]byte(`{"items":[`)), "]}"...)
	edited, err := NewListReader(bytes.NewReader(list), JSON, Options{MaxObject: len(list)}).Next()
	if err != nil {
		return o
	}
	return edited.Clone()
}

// Cutter removes managedFields from one object after another, and reuses its memory.
// The zero value is ready to use. It is not safe for concurrent use.
type Cutter struct{ reader reader }

// Cut is like Object.WithoutManagedFields, but its result may be borrowed: it is valid
// only until the next call, and only as long as o is.
func (c *Cutter) Cut(o *Object) *Object {
	if o.encoding != Protobuf || o.patched || o.long != nil {
		return o.WithoutManagedFields()
	}
	return c.cut(unsafeBytes(o.data), o)
}

// cut returns a borrowed object for raw, the protobuf of o, or else o itself.
func (c *Cutter) cut(raw []byte, o *Object) *Object {
	c.reader.clearFrame()
	c.reader.encoding = Protobuf
	c.reader.frame.object = raw
	edited, err := c.reader.readObject()
	if err != nil {
		return o
	}
	return edited
}
