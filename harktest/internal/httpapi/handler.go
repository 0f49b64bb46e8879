package httpapi

import (
	"net/http"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/version"

	"github.com/gocampus/hark/harktest/internal/fault"
	"github.com/gocampus/hark/harktest/internal/service"
)

// Options configures a Handler.
type Options struct {
	// BookmarkInterval is the time between bookmarks on a quiet watch. It must be
	// positive.
	BookmarkInterval time.Duration
	// WatchTimeout ends a watch that asked for no timeout. It must be positive.
	WatchTimeout time.Duration
	// WatchLag is the maximum number of unread events of a watch; 0 means as many as
	// the history keeps.
	WatchLag int

	// NoCompression turns off the compression of lists.
	NoCompression bool
	// NoStreamingLists refuses sendInitialEvents, as servers before 1.32 did.
	NoStreamingLists bool
	// NoAggregatedDiscovery answers discovery by group and version only.
	NoAggregatedDiscovery bool

	// Token is the bearer token that requests must carry; "" for none.
	Token string
	// Version is the response to /version.
	Version version.Info

	// Faults holds the faults to inject. It may be nil.
	Faults *fault.Set
	// Record, if set, is called when a request arrives. It returns a function that
	// is called when the response begins, and again with ended set when the
	// request is complete. code is the response's status code, or 0 if there was
	// no response. All calls come from the goroutine that serves the request.
	Record func(r *http.Request, info RequestInfo) func(code int, ended bool)
}

// Handler serves the Kubernetes API from a service.Service, which holds the
// objects. It is safe for concurrent use.
type Handler struct {
	service *service.Service
	options Options

	mu sync.Mutex // guards closing
	// closing is the channel that the open watches wait on. CloseWatches closes
	// it, and makes a new one for later watches.
	closing chan struct{}
}

// New returns a Handler that serves the objects of s.
func New(s *service.Service, o Options) *Handler {
	return &Handler{service: s, options: o, closing: make(chan struct{})}
}

// CloseWatches ends all open watches, as a server does at their timeout.
func (h *Handler) CloseWatches() {
	h.mu.Lock()
	closing := h.closing
	h.closing = make(chan struct{})
	h.mu.Unlock()
	close(closing)
}

// watchesClosed returns a channel that is closed when the current watches must
// end.
func (h *Handler) watchesClosed() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closing
}

// ServeHTTP records a request, checks that it is allowed, and serves it with
// the injected faults that match it.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	info := InfoOf(r)
	recorder := &statusRecorder{ResponseWriter: w, onStatus: func(int, bool) {}}
	if h.options.Record != nil {
		recorder.onStatus = h.options.Record(r, info)
	}

	// The call is deferred because faults abort a request by panicking.
	defer recorder.end()

	if err := h.checkAccess(r); err != nil {
		h.writeError(recorder, r, err)
		return
	}
	h.serveWithFaults(recorder, r, info)
}

// statusRecorder is a ResponseWriter that reports the progress of a response to
// the function that Options.Record returned.
type statusRecorder struct {
	http.ResponseWriter
	onStatus func(code int, ended bool)

	code  int  // 0 until the header is written
	ended bool // the request is complete
}

// end records that the request is complete.
func (w *statusRecorder) end() {
	w.ended = true
	w.onStatus(w.code, w.ended)
}

// WriteHeader implements http.ResponseWriter.
func (w *statusRecorder) WriteHeader(code int) {
	w.code = code
	w.onStatus(w.code, w.ended)
	w.ResponseWriter.WriteHeader(code)
}

// Write implements http.ResponseWriter.
func (w *statusRecorder) Write(data []byte) (int, error) {
	if w.code == 0 {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(data)
}

// Unwrap lets http.ResponseController reach the connection.
func (w *statusRecorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }
