package httpapi

import (
	"errors"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metainternal "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/chans"
)

// serveWatch opens a watch, and streams its events until it ends.
func (h *Handler) serveWatch(
	w http.ResponseWriter,
	r *http.Request,
	info RequestInfo,
	t service.Target,
	effects []appliedFault,
) error {
	o, err := parseListOptions(r)
	if err == nil {
		err = h.refuseStreamingList(o)
	}
	metainternal.SetListOptionsDefaults(&o, !h.options.NoStreamingLists)
	if err != nil {
		return err
	}
	m, err := negotiateStream(r, t.Kind)
	if err != nil {
		return err
	}

	// Only the older form of the path, /watch/…/NAME, has a name.
	if t.Name != "" {
		o.FieldSelector = fields.OneTermEqualSelector("metadata.name", t.Name)
	}

	// A watch needs no body, but an unread one would hide that the client has
	// disconnected.
	if bufferBody(r) != nil {
		return nil
	}

	faults := newWatchFaults(effects)
	if faults.ignoreVersion && o.SendInitialEvents == nil {
		o.ResourceVersion = ""
	}
	changes, err := h.service.Watch(t, o, h.options.WatchLag)
	if err != nil && !isSentAsEvent(err) {
		return err
	}

	s := &watchWriter{
		frameEncoder: frameEncoder{request: r, kind: t.Kind, media: m},
		w:            w,
		control:      http.NewResponseController(w),
		effects:      faults,
		outbox: outbox{
			faults:   h.options.Faults,
			request:  info.faultRequest(),
			minDelay: eventDelayOf(r.Context()),
		},
	}
	s.writeHeader()
	if err != nil {
		s.writeError(statusOf(err))
		return nil
	}
	h.streamEvents(r, t.Kind, changes, o, s)
	return nil
}

// isSentAsEvent reports whether an error is sent as a watch event, as errors
// about the resourceVersion are.
func isSentAsEvent(err error) bool {
	return apierrors.IsResourceExpired(err) || apierrors.IsTimeout(err)
}

// refuseStreamingList answers as a server without the feature does.
func (h *Handler) refuseStreamingList(o metainternal.ListOptions) error {
	if !h.options.NoStreamingLists || o.SendInitialEvents == nil {
		return nil
	}
	optionsKind := metav1.SchemeGroupVersion.WithKind("ListOptions").GroupKind()
	return apierrors.NewInvalid(optionsKind, "", field.ErrorList{
		field.Forbidden(
			field.NewPath("sendInitialEvents"),
			"sendInitialEvents is forbidden for watch unless the WatchList feature gate is enabled"),
	})
}

// streamEvents sends the events of a watch until it ends.
func (h *Handler) streamEvents(
	r *http.Request,
	k *kind.Kind,
	changes *service.Watch,
	o metainternal.ListOptions,
	s *watchWriter,
) {
	ends := h.watchesClosed()
	clock := newWatchTimers(&h.options, o)
	defer clock.stop()

	if !s.applyInterruptFault() || !s.writeInitialEvents(changes) {
		return
	}

	wantsBookmark := false
	isRemoved := false
	removed := k.Removed()
	for {
		batch, err := changes.Poll()
		if err != nil || chans.IsClosed(ends) {
			return
		}

		// A bookmark is held back until the watch has caught up with the store.
		hasReadAll := batch.Wake != nil
		var bookmark uint64
		if hasReadAll && wantsBookmark {
			bookmark = batch.Version // 0 while the watch is at a future version
		}

		s.outbox.add(batch.Events, bookmark)
		due, lifted, ok := s.outbox.sendDue(s)
		if !ok {
			return
		}
		if !hasReadAll {
			continue
		}

		// The watch of a removed kind ends once no delayed events are left.
		isComplete := isRemoved && due == nil
		if !s.flush() || isComplete {
			return
		}

		wantsBookmark = false
		select {
		case <-batch.Wake:
		case <-due:
		case <-lifted:
		case <-clock.bookmarks.C:
			wantsBookmark = o.AllowWatchBookmarks
		case <-clock.finalBookmark.C:
			wantsBookmark = o.AllowWatchBookmarks
		case <-removed:
			// Go round once more to send the remaining events. The closed channel
			// must not wake the loop again.
			isRemoved = true
			removed = nil
		case <-ends:
			return
		case <-clock.deadline.C:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// watchTimers says when a watch sends bookmarks and when it ends.
type watchTimers struct {
	bookmarks     *time.Ticker
	finalBookmark *time.Timer // the last bookmark, shortly before the end
	deadline      *time.Timer
}

// bookmarkLead is how long before its timeout a watch sends a last bookmark.
const bookmarkLead = 2 * time.Second

func newWatchTimers(options *Options, o metainternal.ListOptions) watchTimers {
	timeout := options.WatchTimeout
	if o.TimeoutSeconds != nil && *o.TimeoutSeconds > 0 {
		timeout = time.Duration(*o.TimeoutSeconds) * time.Second
	}

	c := watchTimers{
		bookmarks:     time.NewTicker(options.BookmarkInterval),
		finalBookmark: time.NewTimer(timeout - bookmarkLead),
		deadline:      time.NewTimer(timeout),
	}
	if timeout <= bookmarkLead {
		c.finalBookmark.Stop()
	}
	return c
}

func (c watchTimers) stop() {
	c.bookmarks.Stop()
	c.finalBookmark.Stop()
	c.deadline.Stop()
}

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
