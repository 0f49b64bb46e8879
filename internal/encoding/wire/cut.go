package wire

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file removes metadata.managedFields from an object without decoding it.
// A scan collects a list of edits, which are in order and do not overlap, and
// appendEdited then applies them in one pass.
//
// In JSON, one edit cuts out the member. In protobuf, a message is preceded by
// its length, which takes a second edit. For 100 bytes of metadata, of which
// the last 60 are managedFields:
//
//	before   tag 100 <40 bytes> <60 bytes> …
//	edits    {1, 2, 40}, {42, 102, cut}
//	after    tag 40 <40 bytes> …

// byteEdit replaces the bytes [start, end) of an object by the varint of length,
// or removes them if length is cut.
type byteEdit struct{ start, end, length int }

// cut is the length of an edit that removes bytes.
const cut = -1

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
		if e.length != cut {
			dst = protowire.AppendVarint(dst, uint64(e.length))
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
		if e.length != cut {
			at += protowire.SizeVarint(uint64(e.length))
		}
	}
	return at
}

// beginMetadataLengthEdit adds the edit for the length of meta, which is the
// current field of object. It starts with the old length, which removeRange
// reduces.
func (m *scannedMeta) beginMetadataLengthEdit(object, meta *messageReader) {
	if m.cutting {
		_, _, tagSize := protowire.ConsumeTag(object.data[object.start:])
		lengthAt := object.base + object.start + tagSize
		m.lengthEdit = len(m.edits)
		m.edits = append(m.edits, byteEdit{start: lengthAt, end: meta.base, length: len(meta.data)})
	}
}

// dropUnusedLengthEdit drops the edit of the length if nothing was removed.
func (m *scannedMeta) dropUnusedLengthEdit() {
	if m.cutting && len(m.edits) == m.lengthEdit+1 {
		m.edits = m.edits[:m.lengthEdit]
	}
}

// removeRange removes [start, end) from the current metadata field. Adjacent
// entries become one edit.
func (m *scannedMeta) removeRange(start, end int) {
	m.edits[m.lengthEdit].length -= end - start
	if last := len(m.edits) - 1; last > m.lengthEdit && m.edits[last].end == start {
		m.edits[last].end = end
		return
	}
	m.edits = append(m.edits, byteEdit{start: start, end: end, length: cut})
}

// cutManagedFields consumes a metadata object, and adds the edits that remove
// its managedFields to f. They are relative to start, where the whole object
// begins. One comma must go with the member:
//
//	{"name":"a","managedFields":[]}    {"managedFields":[],"name":"a"}
//	           ^^^^^^^^^^^^^^^^^^^      ^^^^^^^^^^^^^^^^^^^
func (s *scanner) cutManagedFields(f *frame, start int) {
	s.enterObjectOrArray()
	kept := false // an earlier member stays
	for at := atStart; ; at = afterValue {
		s.skipSpace()
		from := s.pos // the comma, or the first key
		key, ok := s.nextMember(at)
		if !ok {
			return
		}

		if s.keyText(key) != "managedFields" {
			s.skipValue()
			kept = true
			continue
		}

		// If no member stays before this one, cut from its opening quote through
		// the comma after it.
		if !kept {
			from = key.start - 1
		}
		s.skipValue()
		to := s.pos
		if !kept && s.seekToken() == ',' {
			to = s.pos + 1
		}

		// Adjacent cuts become one edit.
		if last := len(f.edits) - 1; last >= 0 && f.edits[last].end == from-start {
			f.edits[last].end = to - start
		} else {
			f.edits = append(f.edits, byteEdit{start: from - start, end: to - start, length: cut})
		}
	}
}

// WithoutManagedFields returns a copy of o without metadata.managedFields, as a
// reader returns it. It returns o if that fails.
func (o *Object) WithoutManagedFields() *Object {
	var edited *Object
	var err error
	if o.encoding == Protobuf {
		r := reader{encoding: Protobuf, frame: frame{object: o.AppendBytes(nil)}}
		edited, err = r.readObject()
	} else {
		// In JSON, the field is found while a frame is scanned, so wrap the
		// object in a list.
		list := append(o.AppendBytes([]byte(`{"items":[`)), "]}"...)
		r := NewListReader(bytes.NewReader(list), JSON, Options{MaxObject: len(list)})
		edited, err = r.Next()
	}

	if err != nil {
		return o
	}
	return edited.Clone()
}
