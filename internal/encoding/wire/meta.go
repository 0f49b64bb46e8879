package wire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/watch"
)

// Owner is a controlling owner reference.
type Owner struct{ APIVersion, Kind, Name, UID string }

// scannedMeta holds the options and the results of one call of scanMetadata,
// which reads an object's metadata without decoding the rest. With the zero
// value, a scan reads only the basic fields.
type scannedMeta struct {
	// The caller sets these options.
	stopsAfterMetadata bool // JSON: what follows the first metadata field may be missing
	cutting            bool // protobuf: collect the edits that remove managedFields

	// collected receives the labels or the annotations, if the caller asks.
	collected stringMap

	// The scan sets these results. The strings may point into the scanned bytes.
	key             watch.Key
	uid             string
	resourceVersion string
	deleting        bool       // deletionTimestamp is set
	owner           Owner      // the first controlling owner
	metadataFields  int        // how often the field "metadata" occurs; normally once
	end             int        // the position after the last metadata field
	edits           []byteEdit // only if cutting is set; see cut.go

	// This is the working state of a scan of protobuf.
	owned      bool // owner is set
	lengthEdit int  // the index in edits of the current metadata field's length
}

// stringMap collects the labels or the annotations. The zero stringMap collects
// nothing.
type stringMap struct {
	field   protowire.Number // set by the caller: metaLabels or metaAnnotations
	entries []byte           // see stringEntries
}

func (m *stringMap) lookup(name string) (string, bool) {
	return asEntries(m.entries).lookup(name)
}

// scanMetadata reads the metadata of an object into m. An object in the
// encoding Flat has its metadata in protobuf.
func scanMetadata(encoding Encoding, raw []byte, m *scannedMeta) error {
	if encoding == JSON {
		return scanJSON(raw, m)
	}
	return scanProtobuf(raw, m)
}
