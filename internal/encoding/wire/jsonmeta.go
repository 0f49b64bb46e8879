package wire

import "google.golang.org/protobuf/encoding/protowire"

// This file reads the metadata of an object in JSON, and skips everything else,
// so that a store can file the object without decoding it. protobufmeta.go is
// its counterpart for protobuf.
//
// The methods of scanner leave their errors in s.err. Where they have a
// parameter called name, it describes the value in such an error.

// scanJSON reads the metadata of one JSON object into m, and returns an *Error
// if the text is malformed or a field that it reads has the wrong type.
//
// It handles repeated members and null as decoding into a Go struct does. The
// exception is ownerReferences: if that member is repeated, scanJSON uses only
// its last occurrence.
func scanJSON(raw []byte, m *scannedMeta) error {
	s := scanner{buf: raw}
	if s.seekToken() != '{' {
		s.failUnexpected("an object")
		return s.err
	}

	s.enterObjectOrArray()
	for key, ok := s.nextMember(atStart); ok; key, ok = s.nextMember(afterValue) {
		if s.keyText(key) != "metadata" {
			s.skipValue()
			continue
		}

		s.scanMetadata(m)
		m.metadataFields++
		m.end = s.pos
		if m.stopsAfterMetadata {
			return s.err
		}
	}

	if s.err == nil {
		s.expectEnd()
	}
	return s.err
}

// scanMetadata consumes the value of "metadata" and reads it into m.
func (s *scanner) scanMetadata(m *scannedMeta) {
	if !s.enterObject("metadata") {
		return
	}

	for key, ok := s.nextMember(atStart); ok; key, ok = s.nextMember(afterValue) {
		switch s.keyText(key) {
		case "name":
			s.readString(&m.key.Name, "metadata.name")
		case "namespace":
			s.readString(&m.key.Namespace, "metadata.namespace")
		case "uid":
			s.readString(&m.uid, "metadata.uid")
		case "resourceVersion":
			s.readString(&m.resourceVersion, "metadata.resourceVersion")
		case "deletionTimestamp":
			var timestamp string
			s.readString(&timestamp, "metadata.deletionTimestamp")
			m.deleting = timestamp != ""
		case "labels":
			s.scanStringMap(&m.collected, metaLabels)
		case "annotations":
			s.scanStringMap(&m.collected, metaAnnotations)
		case "ownerReferences":
			s.scanControllerRef(&m.owner)
		default:
			s.skipValue()
		}
	}
}

// scanStringMap consumes the labels or the annotations. field says which of the
// two it is, by its protobuf number. The entries are collected if m asks for
// that field, and skipped otherwise.
func (s *scanner) scanStringMap(m *stringMap, field protowire.Number) {
	if m.field != field {
		s.skipValue()
		return
	}

	if s.peek() == 'n' {
		m.entries = m.entries[:0] // null clears the map
	}
	if !s.enterObject("a map of the metadata") {
		return
	}

	for key, ok := s.nextMember(atStart); ok; key, ok = s.nextMember(afterValue) {
		if first := s.peek(); first != '"' && first != 'n' {
			// The value is neither a string nor null, so the object cannot be
			// decoded. Skip only this entry, so that a selector on the other
			// labels still finds the object.
			s.skipValue()
			continue
		}

		name := s.unquotedText(key)
		var value string
		s.readString(&value, "a value of the metadata")
		m.entries = appendEntry(m.entries, name, value)
	}
}

// scanControllerRef consumes ownerReferences and stores the first controlling
// owner, or none, in dst.
func (s *scanner) scanControllerRef(dst *Owner) {
	*dst = Owner{}
	if s.consumeNull() || s.err != nil {
		return
	}
	if s.peek() != '[' {
		s.failWrongType("metadata.ownerReferences", "an array")
		return
	}

	s.enterObjectOrArray()
	hasOwner := false
	for ok := s.nextElement(atStart); ok; ok = s.nextElement(afterValue) {
		if owner, controls := s.scanOwner(); controls && !hasOwner {
			*dst = owner
			hasOwner = true
		}
	}
}

// scanOwner consumes one owner reference. controls is true for the controlling
// owner.
func (s *scanner) scanOwner() (owner Owner, controls bool) {
	if !s.enterObject("an owner reference") {
		return owner, false
	}
	for key, ok := s.nextMember(atStart); ok; key, ok = s.nextMember(afterValue) {
		switch s.keyText(key) {
		case "apiVersion":
			s.readString(&owner.APIVersion, "an owner's apiVersion")
		case "kind":
			s.readString(&owner.Kind, "an owner's kind")
		case "name":
			s.readString(&owner.Name, "an owner's name")
		case "uid":
			s.readString(&owner.UID, "an owner's uid")
		case "controller":
			s.readBool(&controls, "an owner's controller")
		default:
			s.skipValue()
		}
	}
	return owner, controls
}

// enterObject enters the current value and returns true if it is an object. It
// consumes a null, and fails for any other value. It returns false in both
// cases.
func (s *scanner) enterObject(name string) bool {
	if s.consumeNull() || s.err != nil {
		return false
	}
	if s.peek() != '{' {
		return s.failWrongType(name, "an object")
	}
	return s.enterObjectOrArray()
}

// readString consumes a string and stores it. null does not change dst.
func (s *scanner) readString(dst *string, name string) {
	if s.consumeNull() || s.err != nil {
		return
	}

	if s.peek() != '"' {
		s.failWrongType(name, "a string")
	} else if text, ok := s.scanString(); ok {
		*dst = s.unquotedText(text)
	}
}

// readBool consumes a boolean and stores it; null counts as false.
func (s *scanner) readBool(dst *bool, name string) {
	switch s.peek() {
	case 't':
		*dst = s.scanLiteral("true")
	case 'f':
		s.scanLiteral("false")
		*dst = false
	case 'n':
		s.scanLiteral("null")
		*dst = false
	default:
		s.failWrongType(name, "a boolean")
	}
}

// consumeNull consumes the current value if it is null.
func (s *scanner) consumeNull() bool {
	return s.err == nil && s.peek() == 'n' && s.scanLiteral("null")
}

// expectEnd fails unless only white space follows.
func (s *scanner) expectEnd() {
	for ; s.pos < len(s.buf); s.pos++ {
		switch s.buf[s.pos] {
		case ' ', '\t', '\n', '\r':
		default:
			s.failUnexpected("the end")
			return
		}
	}
}

// failWrongType fails because the current value has a wrong type.
func (s *scanner) failWrongType(name, want string) bool {
	return s.fail(name+" is not "+want, nil)
}
