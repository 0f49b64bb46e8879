package wire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/internal/key"
)

// Owner is a controlling owner reference.
type Owner struct{ APIVersion, Kind, Name, UID string }

// scannedMeta receives the metadata that a scan reads. Its strings are slices of the scanned bytes.
type scannedMeta struct {
	key             key.Key
	uid             string
	resourceVersion string
	deleting        bool
	owner           Owner      // the controlling owner
	owned           bool       // it was found
	truncated       bool       // input: the bytes end after the metadata
	metadataFields  int        // number of metadata fields; protobuf allows several
	end             int        // the end of the last one
	cutting         bool       // input: find managedFields (protobuf only)
	edits           []byteEdit // the edits that remove them
	length          int        // the edit of the current metadata field's length
	collected       stringMap
}

// stringMap collects the labels or the annotations. The zero stringMap collects nothing.
type stringMap struct {
	field   protowire.Number // input: metaLabels or metaAnnotations
	entries []byte           // see stringEntries
}

func (m *stringMap) lookup(name string) (string, bool) {
	return stringEntries(unsafeString(m.entries)).lookup(name)
}

func scanMetadata(encoding Encoding, raw []byte, m *scannedMeta) error {
	if encoding == JSON {
		return scanJSON(raw, m)
	}
	return scanProtobuf(raw, m)
}
