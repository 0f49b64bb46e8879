package httpapi

import (
	"errors"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/internal/apiserver/service"
)

// watchWriter writes the events of one watch to its response. It encodes each
// event as a frame (see frameEncoder) and collects the frames in a buffer,
// which it writes when the buffer is full or when flush is called. Only the
// goroutine that serves the request uses it.
//
// The methods that return a bool return false if the watch must end, because
// the client has disconnected, an event could not be encoded, or a fault that a
// test injected has interrupted the watch. The methods that carry out such
// faults are in watchfaults.go.
type watchWriter struct {
	frameEncoder
	response http.ResponseWriter
	control  *http.ResponseController // flushes response
	faults   watchFaults

	// buffer holds the frames that are not written to response yet.
	buffer []byte
	// eventCount is the number of events that writeEvent has handled. An event
	// counts once even if a fault dropped or repeated it, and bookmarks do not
	// count. A fault begins when eventCount reaches its AfterEvents.
	eventCount int
}

// watchBufferSize is the size in bytes at which the buffer counts as full.
const watchBufferSize = 64 << 10

func newWatchWriter(w http.ResponseWriter, encoder frameEncoder, faults watchFaults) *watchWriter {
	return &watchWriter{
		frameEncoder: encoder,
		response:     w,
		control:      http.NewResponseController(w),
		faults:       faults,
	}
}

// writeHeader sends the header at once, so that the client need not wait for the
// first event. It ignores a broken connection, which the next flush will notice.
func (w *watchWriter) writeHeader() {
	w.response.Header().Set("Content-Type", w.format.watchContentType())
	w.response.Header().Set("Cache-Control", "no-cache, private")
	w.response.WriteHeader(http.StatusOK)
	_ = w.control.Flush()
}

// writeInitialEvents writes an ADDED event for each existing object, if the
// watch is to begin with those. For a streaming list (KEP-3157), it then writes
// the bookmark that marks their end. Faults can suppress either part.
func (w *watchWriter) writeInitialEvents(changes *service.Watch) bool {
	records, version, needsBookmark := changes.InitialObjects()
	if !w.faults.noInitial {
		for _, record := range records {
			if !w.writeEvent(service.Event{Type: watch.Added, Version: record.Value}) {
				return false
			}
		}
	}

	isSuppressed := w.faults.noInitialEnd || w.faults.noBookmarks
	if !needsBookmark || isSuppressed {
		return true
	}
	return w.writeAnnotatedBookmark(version, map[string]string{
		metav1.InitialEventsAnnotationKey: "true",
	})
}

func (w *watchWriter) writeEvents(events []service.Event) bool {
	for _, e := range events {
		if !w.writeEvent(e) {
			return false
		}
	}
	return true
}

// writeEvent writes one event. Faults may drop, repeat or corrupt it, or
// interrupt the watch after it.
func (w *watchWriter) writeEvent(e service.Event) bool {
	for _, sent := range w.faults.applyToEvent(w.eventCount, e) {
		start := len(w.buffer)
		extended, err := w.appendEvent(w.buffer, sent.Type, sent.Version)
		if err != nil {
			w.reportEncodingError(err)
			return false
		}

		w.buffer = extended
		w.applyCorruptionFault(start)
		if !w.writeBufferIfFull() {
			return false
		}
	}

	w.eventCount++
	return w.applyInterruptFault()
}

// writeBookmark writes an ordinary bookmark, unless a fault suppresses it.
func (w *watchWriter) writeBookmark(version uint64) bool {
	if w.faults.noBookmarks {
		return true
	}
	return w.writeAnnotatedBookmark(version, nil)
}

// writeAnnotatedBookmark writes a bookmark whose object has the given
// annotations, which may be nil. The caller has checked that no fault
// suppresses it.
func (w *watchWriter) writeAnnotatedBookmark(version uint64, annotations map[string]string) bool {
	var err error
	w.buffer, err = w.appendBookmark(w.buffer, version, annotations)
	if err != nil {
		w.reportEncodingError(err)
		return false
	}
	return w.writeBufferIfFull()
}

// writeError sends an ERROR event. The caller must then end the watch.
func (w *watchWriter) writeError(status *metav1.Status) {
	var err error
	w.buffer, err = w.appendError(w.buffer, status)
	if err != nil {
		w.reportEncodingError(err)
		return
	}
	if w.writeBufferIfFull() {
		w.flush()
	}
}

// reportEncodingError sends an ERROR event in place of a frame that could not
// be encoded. If that event cannot be encoded either, it is left out.
func (w *watchWriter) reportEncodingError(cause error) {
	if extended, err := w.appendError(w.buffer, statusOf(cause)); err == nil {
		w.buffer = extended
	}
	w.flush()
}

func (w *watchWriter) writeBufferIfFull() bool {
	if len(w.buffer) < watchBufferSize {
		return true
	}
	return w.writeBuffer()
}

// writeBuffer empties the buffer into the response, without flushing it.
func (w *watchWriter) writeBuffer() bool {
	_, err := w.response.Write(w.buffer)
	w.buffer = w.buffer[:0]
	return err == nil
}

// flush writes the buffered frames and flushes the connection. The connection
// is flushed even if the buffer is empty, because it may still hold what
// writeBufferIfFull wrote. A ResponseWriter that cannot flush is no reason to
// end the watch.
func (w *watchWriter) flush() bool {
	if len(w.buffer) > 0 && !w.writeBuffer() {
		return false
	}
	err := w.control.Flush()
	return err == nil || errors.Is(err, http.ErrNotSupported)
}
