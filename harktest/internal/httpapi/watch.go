package httpapi

import (
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metainternal "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"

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
