package wire

import (
	"fmt"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers from the generated.proto files of k8s.io/apimachinery. Every
// built-in kind has its ObjectMeta in field 1.
const (
	objectMetadata = 1

	metaName                = 1
	metaNamespace           = 3
	metaUID                 = 5
	metaResourceVersion     = 6
	metaDeletionTimestamp   = 9
	metaDeletionGracePeriod = 10
	metaLabels              = 11
	metaAnnotations         = 12
	metaOwnerReferences     = 13
	metaFinalizers          = 14
	metaManagedFields       = 17

	entryKey   = 1
	entryValue = 2

	ownerKind       = 1
	ownerName       = 3
	ownerUID        = 4
	ownerAPIVersion = 5
	ownerController = 6
)

// messageReader reads the fields of one protobuf message:
//
//	for m.next() {
//		switch m.num { … }
//	}
//	return m.err
type messageReader struct {
	data []byte
	base int // offset of data[0] in the current object
	pos  int // where the next field starts
	err  error

	// The current field.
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

// expectType fails unless the current field has the wire type typ.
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

// readString stores the current field, a string, in dst.
func (m *messageReader) readString(dst *string, name string) {
	if m.expectType(protowire.BytesType, name) {
		*dst = unsafeString(m.body)
	}
}

// nestedMessage returns the message inside the current field.
func (m *messageReader) nestedMessage(name string) messageReader {
	if !m.expectType(protowire.BytesType, name) {
		return messageReader{err: m.err}
	}
	return messageReader{data: m.body, base: m.base + m.pos - len(m.body)}
}

// unsafeString returns b as a string without a copy. b must not change while the
// string is in use. An Object's bytes are immutable, and borrowed strings are
// valid only until the reader's next call.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// unsafeBytes returns s as bytes without a copy. The caller must not change them.
func unsafeBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// scanProtobuf reads the metadata of a protobuf message. Like the API's
// decoders, it merges repeated metadata fields and does not check UTF-8. Unlike
// them, it refuses varints of more than 64 bits and groups with a wrong end.
func scanProtobuf(raw []byte, m *scannedMeta) error {
	object := messageReader{data: raw}
	for object.next() {
		if object.num != objectMetadata {
			continue
		}

		meta := object.nestedMessage("metadata")
		m.beginMetadataLengthEdit(&object, &meta)
		if err := scanObjectMeta(&meta, m); err != nil {
			return err
		}
		m.dropUnusedLengthEdit()

		m.metadataFields++
		m.end = object.pos
	}
	return object.err
}

// scanObjectMeta reads one metadata field, an ObjectMeta.
func scanObjectMeta(f *messageReader, m *scannedMeta) error {
	for f.next() {
		switch f.num {
		case metaName:
			f.readString(&m.key.Name, "metadata.name")
		case metaNamespace:
			f.readString(&m.key.Namespace, "metadata.namespace")
		case metaUID:
			f.readString(&m.uid, "metadata.uid")
		case metaResourceVersion:
			f.readString(&m.resourceVersion, "metadata.resourceVersion")
		case metaDeletionTimestamp:
			// An empty message is the zero time, which counts as not set.
			m.deleting = f.expectType(protowire.BytesType, "metadata.deletionTimestamp") &&
				len(f.body) > 0
		case metaLabels, metaAnnotations:
			if f.num == m.collected.field {
				f.err = m.collected.scanEntry(f.nestedMessage("a map of the metadata"))
			}
		case metaOwnerReferences:
			owner, controls, err := scanOwner(f.nestedMessage("metadata.ownerReferences"))
			if controls && !m.owned {
				m.owner = owner // the first one, as in metav1.GetControllerOf
				m.owned = true
			}
			f.err = err
		case metaManagedFields:
			if m.cutting && f.typ == protowire.BytesType {
				m.removeRange(f.base+f.start, f.base+f.pos)
			}
		}
	}
	return f.err
}

// scanEntry reads an entry of a map.
func (m *stringMap) scanEntry(f messageReader) error {
	var name, value string
	for f.next() {
		switch f.num {
		case entryKey:
			f.readString(&name, "a map entry's key")
		case entryValue:
			f.readString(&value, "a map entry's value")
		}
	}
	m.entries = appendEntry(m.entries, name, value)
	return f.err
}

// scanOwner reads one owner reference. controls is true for the controlling owner.
func scanOwner(f messageReader) (owner Owner, controls bool, err error) {
	for f.next() {
		switch f.num {
		case ownerAPIVersion:
			f.readString(&owner.APIVersion, "an owner's apiVersion")
		case ownerKind:
			f.readString(&owner.Kind, "an owner's kind")
		case ownerName:
			f.readString(&owner.Name, "an owner's name")
		case ownerUID:
			f.readString(&owner.UID, "an owner's uid")
		case ownerController:
			controls = f.expectType(protowire.VarintType, "an owner's controller") && f.varint != 0
		}
	}
	return owner, controls, f.err
}

// envelopePrefix is the beginning of every protobuf body and object of the API,
// but not of watch frames.
const envelopePrefix = "k8s\x00"

// unwrapEnvelope returns the message in an envelope, which consists of the prefix
// and a runtime.Unknown. If the envelope names a kind, it is stored in kind.
func unwrapEnvelope(f messageReader, kind *string) (object messageReader, err error) {
	if len(f.data) < len(envelopePrefix) || string(f.data[:len(envelopePrefix)]) != envelopePrefix {
		return object, &Error{
			Offset: int64(f.base),
			What:   `protobuf without the prefix "k8s\x00"`,
			Object: true,
		}
	}

	f.pos = len(envelopePrefix)
	for f.next() {
		if f.num == unknownTypeMeta {
			for m := f.nestedMessage("the type of an envelope"); m.next(); {
				if m.num == typeMetaKind {
					m.readString(kind, "typeMeta.kind")
				}
			}
		}
		if f.num == unknownRaw {
			object = f.nestedMessage("the object of an envelope")
		}
	}
	return object, f.err
}
