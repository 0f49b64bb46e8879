package httpapi

import (
	"encoding/binary"
	"net/http"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// frameEncoder encodes the events of one watch for watchWriter. A frame is one
// event on the wire. In JSON it is a line:
//
//	{"type":"ADDED","object":{…}}
//
// In protobuf it is a metav1.WatchEvent, preceded by its length in four bytes.
// Each method appends a frame to dst and returns the extended slice.
type frameEncoder struct {
	request *http.Request // the watch; its parameters say what a table includes
	kind    *kind.Kind    // the watched kind
	// format is the negotiated format of the response. It stays the same, except
	// that appendEvent sets omitColumns after the first event.
	format responseFormat
}

// appendEvent appends an event that carries v, which is one version of an
// object of the watched kind.
func (f *frameEncoder) appendEvent(
	dst []byte, t watch.EventType, v *object.Version,
) ([]byte, error) {
	body, err := encodeNegotiated(f.request, f.format, f.kind, v)
	if err != nil {
		return dst, err
	}

	// Only the first event contains the column definitions of a table.
	f.format.omitColumns = true
	return f.appendFrame(dst, t, body)
}

// appendFrame appends an event whose object is already encoded.
func (f *frameEncoder) appendFrame(dst []byte, t watch.EventType, body []byte) ([]byte, error) {
	if f.format.isProtobuf() {
		event := metav1.WatchEvent{Type: string(t), Object: runtime.RawExtension{Raw: body}}
		raw, err := event.Marshal()
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(raw)))
		return append(dst, raw...), err
	}

	dst = append(dst, `{"type":"`...)
	dst = append(dst, t...)
	dst = append(dst, `","object":`...)
	dst = append(dst, body...)
	return append(dst, '}', '\n'), nil
}

// appendBookmark appends a BOOKMARK event. Its object is empty, except for the
// resourceVersion and the annotations, which may be nil.
func (f *frameEncoder) appendBookmark(
	dst []byte, version uint64, annotations map[string]string,
) ([]byte, error) {
	obj := f.kind.New()
	meta := obj.(metav1.Object) // every registered kind has metadata
	meta.SetResourceVersion(strconv.FormatUint(version, 10))
	if annotations != nil {
		meta.SetAnnotations(annotations)
	}
	return f.appendEvent(dst, watch.Bookmark, object.New(f.kind, obj))
}

// appendError appends an ERROR event.
func (f *frameEncoder) appendError(dst []byte, status *metav1.Status) ([]byte, error) {
	body, err := encodeObject(statusKind, status, f.format.encoding)
	if err != nil {
		return dst, err
	}
	return f.appendFrame(dst, watch.Error, body)
}
