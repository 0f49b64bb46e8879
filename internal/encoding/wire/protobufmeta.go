package wire

import (
	"google.golang.org/protobuf/encoding/protowire"
)

// This file reads the metadata of an object in protobuf, and skips everything
// else, so that a store can file the object without decoding it. It works for
// every built-in kind, because all have their ObjectMeta in the same field.
// jsonmeta.go is its counterpart for JSON.

// Field numbers from the generated.proto files of k8s.io/apimachinery.
const (
	// Any object, such as a Pod.
	objectMetadata = 1

	// metav1.ObjectMeta.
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

	// An entry of a map.
	entryKey   = 1
	entryValue = 2

	// metav1.OwnerReference.
	ownerKind       = 1
	ownerName       = 3
	ownerUID        = 4
	ownerAPIVersion = 5
	ownerController = 6
)

// scanProtobuf reads the metadata of a protobuf message into m, and returns an
// *Error if the fields that it reads are malformed.
//
// Like the API's decoders, it merges repeated metadata fields and does not
// check UTF-8. Unlike them, it refuses varints of more than 64 bits, and groups
// whose end tag does not match their start tag.
func scanProtobuf(raw []byte, m *scannedMeta) error {
	object := messageReader{data: raw}
	for object.next() {
		if object.num != objectMetadata {
			continue
		}

		// If managedFields are removed, the length of the metadata changes too.
		// See cut.go for the edits that do both.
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

// scanObjectMeta reads the fields of one ObjectMeta into m. The error of a
// nested message is stored in field.err, which ends the loop.
func scanObjectMeta(field *messageReader, m *scannedMeta) error {
	for field.next() {
		switch field.num {
		case metaName:
			field.readString(&m.key.Name, "metadata.name")
		case metaNamespace:
			field.readString(&m.key.Namespace, "metadata.namespace")
		case metaUID:
			field.readString(&m.uid, "metadata.uid")
		case metaResourceVersion:
			field.readString(&m.resourceVersion, "metadata.resourceVersion")
		case metaDeletionTimestamp:
			// An empty message is the zero time, which counts as not set.
			isMessage := field.expectType(protowire.BytesType, "metadata.deletionTimestamp")
			m.deleting = isMessage && len(field.body) > 0
		case metaLabels, metaAnnotations:
			if field.num == m.collected.field {
				field.err = m.collected.scanEntry(field.nestedMessage("a map of the metadata"))
			}
		case metaOwnerReferences:
			owner, controls, err := scanOwner(field.nestedMessage("metadata.ownerReferences"))
			if controls && !m.hasOwner {
				m.owner = owner // the first one, as in metav1.GetControllerOf
				m.hasOwner = true
			}
			field.err = err
		case metaManagedFields:
			if m.cutsManagedFields && field.typ == protowire.BytesType {
				m.removeRange(field.base+field.start, field.base+field.pos)
			}
		}
	}
	return field.err
}

// scanEntry reads one entry of a map, and adds it to m.
func (m *stringMap) scanEntry(field messageReader) error {
	var name, value string
	for field.next() {
		switch field.num {
		case entryKey:
			field.readString(&name, "a map entry's key")
		case entryValue:
			field.readString(&value, "a map entry's value")
		}
	}
	m.entries = appendEntry(m.entries, name, value)
	return field.err
}

// scanOwner reads one owner reference. controls is true for the controlling owner.
func scanOwner(field messageReader) (owner Owner, controls bool, err error) {
	for field.next() {
		switch field.num {
		case ownerAPIVersion:
			field.readString(&owner.APIVersion, "an owner's apiVersion")
		case ownerKind:
			field.readString(&owner.Kind, "an owner's kind")
		case ownerName:
			field.readString(&owner.Name, "an owner's name")
		case ownerUID:
			field.readString(&owner.UID, "an owner's uid")
		case ownerController:
			isVarint := field.expectType(protowire.VarintType, "an owner's controller")
			controls = isVarint && field.varint != 0
		}
	}
	return owner, controls, field.err
}
