package wire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/watch"
)

// Owner is a controlling owner reference.
type Owner struct{ APIVersion, Kind, Name, UID string }

// scannedMeta receives the metadata that a scan reads. Its strings are slices of
// the scanned bytes.
type scannedMeta struct {
	key             watch.Key
	uid             string
	resourceVersion string
	deleting        bool
	owner           Owner // the first controlling owner
	owned           bool  // owner is set (protobuf only)

	// truncated is set by the caller to end a scan of JSON after the first
	// metadata field. The bytes after that may be missing.
	truncated bool

	// metadataFields counts the metadata fields, of which an object may have
	// several. end is the position after the last one.
	metadataFields int
	end            int

	// cutting is set by the caller to have a scan of protobuf collect the edits
	// that remove managedFields: see cut.go.
	cutting bool
	edits   []byteEdit

	// lengthEdit is the index of the edit for the current metadata field's length.
	lengthEdit int

	collected stringMap
}

// stringMap collects the labels or the annotations. The zero stringMap collects
// nothing.
type stringMap struct {
	field   protowire.Number // set by the caller: metaLabels or metaAnnotations
	entries []byte           // see stringEntries
}

func (m *stringMap) lookup(name string) (string, bool) {
	return stringEntries(unsafeString(m.entries)).lookup(name)
}

// scanMetadata reads the metadata of an object into m. The metadata of the flat
// form is protobuf.
func scanMetadata(encoding Encoding, raw []byte, m *scannedMeta) error {
	if encoding == JSON {
		return scanJSON(raw, m)
	}
	return scanProtobuf(raw, m)
}
