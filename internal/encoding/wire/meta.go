package wire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gocampus/hark/watch"
)

// Owner identifies the controlling owner of an object: the entry of
// metadata.ownerReferences that has controller set to true.
type Owner struct{ APIVersion, Kind, Name, UID string }

// scannedMeta holds the options and the results of one call of scanMetadata,
// which reads an object's metadata without decoding the rest. With the zero
// value, a scan goes through all the bytes, and collects neither labels,
// annotations nor edits.
type scannedMeta struct {
	// stopsAfterMetadata is an option for JSON. It ends the scan after the first
	// field "metadata", so the bytes after that may be missing.
	stopsAfterMetadata bool

	// cutsManagedFields is an option for protobuf. It makes the scan collect the
	// edits that would remove managedFields. The scan itself changes no bytes.
	cutsManagedFields bool

	// collected receives the labels or the annotations, if the caller has set
	// collected.field.
	collected stringMap

	// The scan sets these results. The strings may point into the scanned bytes.
	key             watch.Key
	uid             string
	resourceVersion string
	deleting        bool       // deletionTimestamp is set
	owner           Owner      // the first controlling owner
	metadataFields  int        // how often the field "metadata" occurs; normally once
	end             int        // the position after the last metadata field
	edits           []byteEdit // only if cutsManagedFields is set; see cut.go

	// This is the working state of a scan of protobuf.
	hasOwner   bool // owner is set, so later controlling owners are ignored
	lengthEdit int  // the index in edits of the current metadata field's length
}

// stringMap collects the labels or the annotations. The zero stringMap collects
// nothing. A scan of JSON also identifies the two maps by their protobuf numbers.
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
