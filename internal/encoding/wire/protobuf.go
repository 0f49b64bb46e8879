package wire

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// messageReader reads the fields of one protobuf message in place, without
// generated code and without copying:
//
//	for m.next() {
//		switch m.num { … }
//	}
//	return m.err
type messageReader struct {
	data []byte
	base int   // offset of data[0] in the stream or object
	pos  int   // where the next field starts
	err  error // once it is set, next returns false

	// These describe the current field, and are set by next.
	num    protowire.Number
	typ    protowire.Type
	start  int    // of its tag
	body   []byte // of a BytesType field
	varint uint64 // of a VarintType field
}

// next moves to the next field. It returns false at the end and after an error.
func (m *messageReader) next() bool {
	if m.err != nil || m.pos >= len(m.data) {
		return false
	}

	m.start = m.pos
	num, typ, n := protowire.ConsumeTag(m.data[m.pos:])
	if n < 0 {
		return m.failMalformed(n)
	}
	m.num = num
	m.typ = typ
	m.pos += n

	switch rest := m.data[m.pos:]; typ {
	case protowire.BytesType:
		m.body, n = protowire.ConsumeBytes(rest)
	case protowire.VarintType:
		m.varint, n = protowire.ConsumeVarint(rest)
	default:
		n = protowire.ConsumeFieldValue(num, typ, rest)
	}
	if n < 0 {
		return m.failMalformed(n)
	}
	m.pos += n
	return true
}

// failMalformed sets err for an error code of protowire, and returns false.
func (m *messageReader) failMalformed(code int) bool {
	m.err = &Error{
		Offset: int64(m.base + m.start),
		What:   "malformed protobuf field",
		Object: true,
		Err:    protowire.ParseError(code),
	}
	return false
}

// expectType sets err and returns false unless the current field has the wire
// type typ. name describes the field in the error.
func (m *messageReader) expectType(typ protowire.Type, name string) bool {
	if m.typ == typ {
		return true
	}
	m.err = &Error{
		Offset: int64(m.base + m.start),
		What:   fmt.Sprintf("%s has protobuf wire type %d instead of %d", name, m.typ, typ),
		Object: true,
	}
	return false
}

// readString stores the current field, a string, in dst. The string points into
// the message. If the field has another wire type, readString sets err, in
// which name describes the field.
func (m *messageReader) readString(dst *string, name string) {
	if m.expectType(protowire.BytesType, name) {
		*dst = unsafeString(m.body)
	}
}

// nestedMessage returns a reader for the message inside the current field. If
// the field has another wire type, it sets err in both m and the result, and
// name describes the field in that error.
//
// Errors that occur while the result is read are not passed on to m, so the
// caller must check the result's err if they matter.
func (m *messageReader) nestedMessage(name string) messageReader {
	if !m.expectType(protowire.BytesType, name) {
		return messageReader{err: m.err}
	}
	return messageReader{data: m.body, base: m.base + m.pos - len(m.body)}
}

// envelopePrefix is the beginning of every protobuf body and object of the API,
// but not of watch frames.
const envelopePrefix = "k8s\x00"

// Field numbers of runtime.Unknown and of its runtime.TypeMeta.
const (
	unknownTypeMeta = 1
	unknownRaw      = 2

	typeMetaKind = 2
)

// unwrapEnvelope returns a reader for the object in an envelope. The API server
// wraps each protobuf object in such an envelope, which consists of
// envelopePrefix and a runtime.Unknown with the object's type and bytes.
//
// If the envelope names a kind, unwrapEnvelope stores it in kind, as a string
// that points into the envelope. If the envelope has no object, the result's
// data is nil.
func unwrapEnvelope(envelope messageReader, kind *string) (object messageReader, err error) {
	if !strings.HasPrefix(unsafeString(envelope.data), envelopePrefix) {
		return object, &Error{
			Offset: int64(envelope.base),
			What:   `protobuf without the prefix "k8s\x00"`,
			Object: true,
		}
	}

	envelope.pos = len(envelopePrefix)
	for envelope.next() {
		switch envelope.num {
		case unknownTypeMeta:
			for m := envelope.nestedMessage("the type of an envelope"); m.next(); {
				if m.num == typeMetaKind {
					m.readString(kind, "typeMeta.kind")
				}
			}
		case unknownRaw:
			object = envelope.nestedMessage("the object of an envelope")
		}
	}
	return object, envelope.err
}
