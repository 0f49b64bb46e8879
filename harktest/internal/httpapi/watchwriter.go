package httpapi

import (
	"errors"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/service"
)

// watchWriter writes the events of one watch. Its methods return false when the
// watch is over.
type watchWriter struct {
	frameEncoder
	w       http.ResponseWriter
	control *http.ResponseController
	effects watchFaults
	outbox  outbox

	// buffer holds the frames that have not been written to w yet.
	buffer []byte
	seen   int // number of events so far, for Fault.AfterEvents
}

// writeAbove is the number of buffered bytes above which events are written.
const writeAbove = 64 << 10

// writeHeader sends the header at once, so that the client need not wait for
// the first event.
func (s *watchWriter) writeHeader() {
	s.w.Header().Set("Content-Type", s.media.watchContentType())
	s.w.Header().Set("Cache-Control", "no-cache, private")
	s.w.WriteHeader(http.StatusOK)
	_ = s.control.Flush()
}

// writeInitialEvents writes the existing objects and, for a streaming list, the
// bookmark that ends them.
func (s *watchWriter) writeInitialEvents(changes *service.Watch) bool {
	records, version, marksEnd := changes.InitialObjects()
	if !s.effects.noInitial {
		for _, record := range records {
			if !s.writeEvent(service.Event{Type: watch.Added, Version: record.Value}) {
				return false
			}
		}
	}

	if !marksEnd || s.effects.noInitialEnd || s.effects.noBookmarks {
		return true
	}
	const endsInitialEvents = true
	frame, err := s.appendBookmark(s.buffer, version, endsInitialEvents)
	s.buffer = frame
	return s.writeBufferIfLarge(err)
}

func (s *watchWriter) writeEvents(events []service.Event) bool {
	for _, e := range events {
		if !s.writeEvent(e) {
			return false
		}
	}
	return true
}

// writeEvent writes one event, with the changes that faults make.
func (s *watchWriter) writeEvent(e service.Event) bool {
	for _, copied := range s.effects.eventsToSend(s.seen, e) {
		start := len(s.buffer)
		frame, err := s.appendEvent(s.buffer, copied.Type, copied.Version)
		if err != nil {
			return s.writeBufferIfLarge(err)
		}
		s.buffer = frame
		s.applyCorruptionFault(start)
		if !s.writeBufferIfLarge(nil) {
			return false
		}
	}

	s.seen++
	return s.applyInterruptFault()
}

func (s *watchWriter) writeBookmark(version uint64) bool {
	if s.effects.noBookmarks {
		return true
	}
	const endsInitialEvents = false
	frame, err := s.appendBookmark(s.buffer, version, endsInitialEvents)
	s.buffer = frame
	return s.writeBufferIfLarge(err)
}

func (s *watchWriter) writeError(status *metav1.Status) {
	frame, err := s.appendError(s.buffer, status)
	s.buffer = frame
	if s.writeBufferIfLarge(err) {
		s.flush()
	}
}

// writeBufferIfLarge writes the buffer if it is large. err is the result of
// encoding the last frame. If it is not nil, the watch ends with an error
// event.
func (s *watchWriter) writeBufferIfLarge(err error) bool {
	if err != nil {
		if frame, failed := s.appendError(s.buffer, statusOf(err)); failed == nil {
			s.buffer = frame
		}
		s.flush()
		return false
	}

	if len(s.buffer) < writeAbove {
		return true
	}
	return s.writeBuffer()
}

func (s *watchWriter) writeBuffer() bool {
	if len(s.buffer) == 0 {
		return true
	}
	_, err := s.w.Write(s.buffer)
	s.buffer = s.buffer[:0]
	return err == nil
}

// flush writes the buffered frames, if any, and flushes the connection.
func (s *watchWriter) flush() bool {
	if len(s.buffer) == 0 {
		return true
	}
	if !s.writeBuffer() {
		return false
	}
	err := s.control.Flush()
	return err == nil || errors.Is(err, http.ErrNotSupported)
}
