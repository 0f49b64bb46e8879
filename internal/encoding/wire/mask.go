package wire

import (
	"bytes"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Mask selects some fields of objects, so that an informer need store only
// those that a program reads. Object.Masked applies it without decoding. For
// example, after KeepJSON("spec", "nodeName"):
//
//	object   {"metadata":{"name":"a"},"spec":{"nodeName":"n","priority":1}}
//	masked   {"metadata":{"name":"a"},"spec":{"nodeName":"n"}}
//
// JSON names its fields and protobuf numbers them, so a Mask holds a selection
// for each. Make one with NewMask. It is safe for concurrent use after the last
// call of a Keep method.
type Mask struct {
	json     fieldTree[string]
	protobuf fieldTree[protowire.Number]
}

// fieldTree holds the selected fields of a message, or of each element of a
// list. It maps each selected field to the selection within that field. A field
// that is missing from the map is not selected, whereas a field with a nil tree
// is selected with all that it contains.
type fieldTree[K comparable] map[K]fieldTree[K]

// add selects the whole value at the end of a path, which must not be empty.
func (t fieldTree[K]) add(path []K) {
	inner, exists := t[path[0]]
	switch {
	case len(path) == 1:
		t[path[0]] = nil
	case !exists:
		t[path[0]] = fieldTree[K]{}
		t[path[0]].add(path[1:])
	case inner != nil:
		// If inner is nil, a shorter path already selects the whole value.
		inner.add(path[1:])
	}
}

// NewMask returns a mask that selects the metadata which informers and
// controllers need of every object. The caller adds its own fields with the
// Keep methods.
func NewMask() *Mask {
	m := &Mask{json: fieldTree[string]{}, protobuf: fieldTree[protowire.Number]{}}
	required := map[string]protowire.Number{
		"name":                       metaName,
		"namespace":                  metaNamespace,
		"uid":                        metaUID,
		"resourceVersion":            metaResourceVersion,
		"deletionTimestamp":          metaDeletionTimestamp,
		"deletionGracePeriodSeconds": metaDeletionGracePeriod,
		"labels":                     metaLabels,
		"ownerReferences":            metaOwnerReferences,
		"finalizers":                 metaFinalizers,
	}
	for name, number := range required {
		m.KeepJSON("metadata", name)
		m.KeepProtobuf(objectMetadata, number)
	}
	return m
}

// KeepJSON selects the value at the end of a path of member names. Arrays add
// nothing to a path: "spec", "containers", "image" selects the image of every
// container.
func (m *Mask) KeepJSON(path ...string) { m.json.add(path) }

// KeepsJSON reports whether the mask selects the whole value at the end of a path.
func (m *Mask) KeepsJSON(path ...string) bool {
	fields := m.json
	for _, name := range path {
		// A nil tree ends the path either way: the field is missing from the mask,
		// or is selected with all that it contains.
		inner, isSelected := fields[name]
		if inner == nil {
			return isSelected
		}
		fields = inner
	}
	return false
}

// KeepProtobuf is like KeepJSON for field numbers. All fields but the last one
// must be messages.
func (m *Mask) KeepProtobuf(path ...protowire.Number) { m.protobuf.add(path) }

// Masked returns a new object with only the fields that a mask selects. It
// shares no memory with o, which must be in JSON or protobuf. It keeps the mark
// of MarkSecret, but not that of MarkText. Masked returns an *Error if it finds
// the bytes malformed.
func (o *Object) Masked(m *Mask) (*Object, error) {
	work := scratchPool.Get().(*scratch)
	defer work.release()

	var err error
	o.WithBytes(func(raw []byte) {
		work.window, err = m.appendSelected(work.window[:0], o.encoding, raw)
	})
	if err != nil {
		return nil, err
	}

	// The buffer goes back to the pool, so the object needs a copy.
	masked, err := NewObject(o.encoding, bytes.Clone(work.window))
	if err != nil {
		return nil, err
	}
	masked.secret = o.secret
	masked.masked = true
	return masked, nil
}

// IsMasked reports whether the object comes from Masked, and so lacks fields
// that the server has.
func (o *Object) IsMasked() bool { return o.masked }

// SetView attaches a view to a masked object. A view is the Go struct into
// which package view has decoded the object's fields. Call SetView before the
// object is shared.
func (o *Object) SetView(view any) { o.view = view }

// View returns the view that was passed to SetView or NewFlat, or nil.
func (o *Object) View() any { return o.view }

// appendSelected appends the selected fields of the object raw to dst.
func (m *Mask) appendSelected(dst []byte, encoding Encoding, raw []byte) ([]byte, error) {
	if encoding == Protobuf {
		return appendMaskedProtobuf(dst, messageReader{data: raw}, m.protobuf)
	}

	s := scanner{buf: raw}
	s.skipSpace()
	dst = s.appendMasked(dst, m.json)
	return dst, s.err
}

// appendMaskedProtobuf appends the selected fields of a message to dst.
func appendMaskedProtobuf(
	dst []byte, message messageReader, fields fieldTree[protowire.Number],
) ([]byte, error) {
	for message.next() {
		inner, isSelected := fields[message.num]
		if !isSelected {
			continue
		}
		if inner == nil {
			dst = append(dst, message.data[message.start:message.pos]...)
			continue
		}

		// Only a part of this field is selected. Its new length is known only
		// after it has been written, and is then inserted before it.
		dst = protowire.AppendTag(dst, message.num, protowire.BytesType)
		begin := len(dst)
		var err error
		dst, err = appendMaskedProtobuf(dst, message.nestedMessage("a message"), inner)
		if err != nil {
			return dst, err
		}
		var length [binary.MaxVarintLen64]byte
		prefix := protowire.AppendVarint(length[:0], uint64(len(dst)-begin))
		dst = slices.Insert(dst, begin, prefix...)
	}
	return dst, message.err
}

// appendMasked consumes the current value, and appends its selected members. It
// appends the whole value if fields is nil, or if it is a scalar such as null.
func (s *scanner) appendMasked(dst []byte, fields fieldTree[string]) []byte {
	switch first := s.peek(); {
	case fields != nil && first == '{':
		return s.appendMaskedObject(dst, fields)
	case fields != nil && first == '[':
		return s.appendMaskedArray(dst, fields)
	}

	begin := s.pos
	s.skipValue()
	return append(dst, s.buf[begin:s.pos]...)
}

// appendMaskedObject consumes a JSON object, and appends its selected members.
func (s *scanner) appendMaskedObject(dst []byte, fields fieldTree[string]) []byte {
	if !s.enterObjectOrArray() {
		return dst
	}

	dst = append(dst, '{')
	begin := len(dst)
	for key, ok := s.nextMember(atStart); ok; key, ok = s.nextMember(afterValue) {
		inner, isSelected := fields[s.keyText(key)]
		if !isSelected {
			s.skipValue()
			continue
		}

		if len(dst) > begin {
			dst = append(dst, ',')
		}
		dst = append(dst, '"')
		dst = append(dst, s.rawText(key)...)
		dst = append(dst, '"', ':')
		dst = s.appendMasked(dst, inner)
	}
	return append(dst, '}')
}

// appendMaskedArray consumes a JSON array, and appends all its elements, each
// with the selected members.
func (s *scanner) appendMaskedArray(dst []byte, fields fieldTree[string]) []byte {
	if !s.enterObjectOrArray() {
		return dst
	}

	dst = append(dst, '[')
	begin := len(dst)
	for ok := s.nextElement(atStart); ok; ok = s.nextElement(afterValue) {
		if len(dst) > begin {
			dst = append(dst, ',')
		}
		dst = s.appendMasked(dst, fields)
	}
	return append(dst, ']')
}
