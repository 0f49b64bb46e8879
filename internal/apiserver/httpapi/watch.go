package httpapi

import (
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metainternal "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/internal/apiserver/service"
	"github.com/gocampus/hark/internal/support/chans"
)

// serveWatch opens a watch, and streams its events until it ends. An event
// takes this path:
//
//	service.Watch   reads it from the store
//	outbox          holds it back, if a test has asked for late events
//	watchWriter     encodes it and sends it
//
// faults are the faults that a test has injected into this request. watchWriter
// applies them, for example by dropping or corrupting an event.
func (h *Handler) serveWatch(
	w http.ResponseWriter,
	r *http.Request,
	info RequestInfo,
	t service.Target,
	faults []appliedFault,
) error {
	options, err := h.parseWatchOptions(r, t.Name)
	if err != nil {
		return err
	}
	format, err := negotiateWatch(r, t.Kind)
	if err != nil {
		return err
	}

	// A watch needs no body, but net/http notices that a client has disconnected
	// only once the body has been read.
	if err := bufferBody(r); err != nil {
		return nil // the client went away
	}

	streamFaults := newWatchFaults(faults)
	if streamFaults.ignoreVersion && options.SendInitialEvents == nil {
		// A test has injected the fault IgnoreVersion. Without a resourceVersion,
		// the watch begins with all existing objects.
		options.ResourceVersion = ""
	}
	changes, openErr := h.service.Watch(t, options, h.options.WatchLag)
	if openErr != nil && !isSentAsEvent(openErr) {
		return openErr
	}

	// A test may call CloseWatches as soon as its client has the header. The
	// channel is fetched before the header is sent, or this watch could miss the
	// call.
	closed := h.watchesClosed()
	writer := newWatchWriter(
		w, frameEncoder{request: r, kind: t.Kind, format: format}, streamFaults,
	)
	writer.writeHeader()
	if openErr != nil {
		writer.writeError(statusOf(openErr))
		return nil
	}

	timeout := h.options.WatchTimeout
	if options.TimeoutSeconds != nil && *options.TimeoutSeconds > 0 {
		timeout = time.Duration(*options.TimeoutSeconds) * time.Second
	}
	stream := &watchStream{
		changes: changes,
		outbox: outbox{
			faults:   h.options.Faults,
			request:  info.faultRequest(),
			minDelay: eventDelayOf(r.Context()),
		},
		writer:          writer,
		allowsBookmarks: options.AllowWatchBookmarks,
		closed:          closed,
		bookmarks:       time.Tick(h.options.BookmarkInterval),
		deadline:        time.After(timeout),
		removed:         t.Kind.Removed(),
	}
	if timeout > bookmarkLead {
		stream.finalBookmark = time.After(timeout - bookmarkLead)
	}
	stream.run()
	return nil
}

// bookmarkLead is how long before its timeout a watch sends a last bookmark, so
// that the client can resume from a recent resourceVersion.
const bookmarkLead = 2 * time.Second

// parseWatchOptions returns the options of a watch, with their defaults. name
// is the name of an object in the path, to which the watch is then limited. It
// is empty except in the older form of the path, /watch/…/NAME.
func (h *Handler) parseWatchOptions(
	r *http.Request, name string,
) (metainternal.ListOptions, error) {
	o, err := parseListOptions(r)
	if err != nil {
		return o, err
	}
	if h.options.NoStreamingLists && o.SendInitialEvents != nil {
		return o, noStreamingListsError()
	}

	metainternal.SetListOptionsDefaults(&o, !h.options.NoStreamingLists)
	if name != "" {
		o.FieldSelector = fields.OneTermEqualSelector("metadata.name", name)
	}
	return o, nil
}

// noStreamingListsError returns the error with which a server refuses
// sendInitialEvents if the feature is turned off.
func noStreamingListsError() error {
	const detail = "sendInitialEvents is forbidden for watch " +
		"unless the WatchList feature gate is enabled"
	return service.InvalidOptionsError("ListOptions", field.ErrorList{
		field.Forbidden(field.NewPath("sendInitialEvents"), detail),
	})
}

// isSentAsEvent reports whether an error from opening a watch is sent as an
// ERROR event, in a response with the status 200. That applies to a
// resourceVersion that is too old (expired) or that the server has not reached
// yet (a timeout).
func isSentAsEvent(err error) bool {
	return apierrors.IsResourceExpired(err) || apierrors.IsTimeout(err)
}

// watchStream is an open watch. Only the goroutine of its request uses it.
type watchStream struct {
	changes *service.Watch
	outbox  outbox
	writer  *watchWriter

	allowsBookmarks bool // the client asked for bookmarks
	wantsBookmark   bool // a timer fired, and its bookmark is not queued yet

	bookmarks     <-chan time.Time
	finalBookmark <-chan time.Time // nil if the watch is too short for one
	deadline      <-chan time.Time
	closed        <-chan struct{} // closed by CloseWatches

	// removed is closed when the CRD of the watched kind is deleted or changed.
	// wait then sets the field to nil, so that the channel does not fire again.
	removed <-chan struct{}
	// isDraining is set by wait once removed is closed. The watch then sends its
	// remaining events and ends.
	isDraining bool
}

// run sends the initial events, and then each change. It returns at the
// timeout, when the client disconnects or falls too far behind, when the kind
// is removed, or when CloseWatches or a fault ends the watch.
func (s *watchStream) run() {
	// A fault may interrupt the watch even before its first event.
	if !s.writer.applyInterruptFault() {
		return
	}
	if !s.writer.writeInitialEvents(s.changes) {
		return
	}

	for {
		// Poll fails if the client fell too far behind, or if the store was restored
		// from a backup. The watch then just ends, as it does at its timeout.
		//
		// closed is checked after the poll, so that no change is sent that was made
		// after CloseWatches returned.
		batch, err := s.changes.Poll()
		if err != nil || chans.IsClosed(s.closed) {
			return
		}

		// Wake is nil if the store may have more events already. A bookmark is held
		// back until the watch has caught up with them.
		hasReadAll := batch.Wake != nil
		var bookmark uint64 // its resourceVersion, or 0 for no bookmark
		if hasReadAll && s.wantsBookmark {
			// Version is 0 if the client has asked for a resourceVersion that the
			// store has not reached yet. The bookmark is then skipped.
			bookmark = batch.Version
			s.wantsBookmark = false
		}

		s.outbox.add(batch.Events, bookmark)
		due, lifted, ok := s.outbox.sendDue(s.writer)
		if !ok {
			return
		}
		if !hasReadAll {
			continue
		}
		if !s.writer.flush() {
			return
		}

		// The watch of a removed kind ends only here, after one more poll has
		// fetched its last events, and once none of them is still delayed (due is
		// nil).
		if s.isDraining && due == nil {
			return
		}
		if !s.wait(batch.Wake, due, lifted) {
			return
		}
	}
}

// wait blocks until there may be more to send. It returns false if the watch
// must end. If the cause is a bookmark timer or the removal of the kind, wait
// records that in wantsBookmark or isDraining.
//
// changed is closed at the next change in the store. due fires when a delayed
// event is to be sent, and lifted is closed when the test removes the delay.
// Those two come from outbox.sendDue, and may be nil.
func (s *watchStream) wait(
	changed <-chan struct{}, due <-chan time.Time, lifted <-chan struct{},
) bool {
	select {
	case <-changed:
	case <-due:
	case <-lifted:
	case <-s.bookmarks:
		s.wantsBookmark = s.allowsBookmarks
	case <-s.finalBookmark:
		s.wantsBookmark = s.allowsBookmarks
	case <-s.removed:
		s.isDraining = true
		s.removed = nil

	case <-s.closed:
		return false
	case <-s.deadline:
		return false
	case <-s.writer.request.Context().Done():
		return false
	}
	return true
}
