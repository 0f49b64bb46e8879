package wire

import (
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
