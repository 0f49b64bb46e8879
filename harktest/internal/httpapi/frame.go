package httpapi

import (
	"encoding/binary"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
)

// frameEncoder encodes the events of one watch.
type frameEncoder struct {
	request *http.Request
	kind    *kind.Kind
	media   responseFormat

	// columnsSent is set after the first event. Only that one has the column
	// definitions of a table.
	columnsSent bool
}

// appendEvent appends the frame of a change.
func (f *frameEncoder) appendEvent(dst []byte, t watch.EventType, v *object.Version) ([]byte, error) {
	body, err := encodeNegotiated(f.request, f.media, f.kind, v, !f.columnsSent)
	if err != nil {
		return dst, err
	}
	f.columnsSent = true
	return f.appendFrame(dst, t, body)
}

// appendFrame appends the frame of an encoded document. In protobuf it begins
// with its length.
func (f *frameEncoder) appendFrame(dst []byte, t watch.EventType, body []byte) ([]byte, error) {
	if f.media.isProtobuf() {
		event := metav1.WatchEvent{Type: string(t), Object: runtime.RawExtension{Raw: body}}
		raw, err := event.Marshal()
		return append(binary.BigEndian.AppendUint32(dst, uint32(len(raw))), raw...), err
	}

	dst = append(append(dst, `{"type":"`...), t...)
	dst = append(append(dst, `","object":`...), body...)
	return append(dst, '}', '\n'), nil
}

// appendBookmark appends a bookmark at a version; end marks the end of the
// initial events (KEP-3157).
func (f *frameEncoder) appendBookmark(dst []byte, version uint64, end bool) ([]byte, error) {
	obj := f.kind.New()
	m := obj.(metav1.Object) // every registered kind has metadata
	m.SetResourceVersion(formatResourceVersion(version))
	if end {
		m.SetAnnotations(map[string]string{metav1.InitialEventsAnnotationKey: "true"})
	}
	return f.appendEvent(dst, watch.Bookmark, object.New(f.kind, obj))
}

// appendError appends an ERROR event.
func (f *frameEncoder) appendError(dst []byte, status *metav1.Status) ([]byte, error) {
	body, err := encodeObject(statusKind, status, f.media.isProtobuf())
	if err != nil {
		return dst, err
	}
	return f.appendFrame(dst, watch.Error, body)
}
