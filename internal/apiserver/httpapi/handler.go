package httpapi

import (
	"net/http"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/version"

	"github.com/gocampus/hark/internal/apiserver/fault"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// Options configures a Handler.
type Options struct {
	// BookmarkInterval is the time between the bookmarks of a watch that allows
	// them. It must be positive.
	BookmarkInterval time.Duration
	// WatchTimeout is the time after which a watch ends if its client has asked
	// for no timeout. It must be positive.
	WatchTimeout time.Duration
	// WatchLag is the number of unread changes that a watch may fall behind
	// before the server ends it. 0 means as many as the store keeps.
	WatchLag int

	// NoCompression turns off the compression of lists.
	NoCompression bool
	// NoStreamingLists refuses sendInitialEvents, as servers before 1.32 did.
	NoStreamingLists bool
	// NoAggregatedDiscovery answers discovery by group and version only.
	NoAggregatedDiscovery bool

	// Token is the bearer token that requests must carry, except for /version and
	// the health checks. If it is "", no token is needed.
	Token string
	// Version is the response to /version.
	Version version.Info
	// IsAtLeast138 selects the responses that Kubernetes 1.38 has changed: the Status of a
	// deletion has a resourceVersion, and an unknown path gets a Status.
	IsAtLeast138 bool

	// Faults holds the faults that tests have injected. It must not be nil.
	Faults *fault.Set
	// Record, if set, is called when a request arrives, and returns a function
	// that follows the progress of that request. The function is called with
	// ended set to false when the header of the response is written, and with
	// ended set to true when the request is complete. code is the response's
	// status code. If the request ends without a response, there is only the
	// second call, and code is 0.
	//
	// All calls come from the goroutine that serves the request.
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

// watchesClosed returns a channel that is closed by the next call of
// CloseWatches.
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

	code int // 0 until the header is written
}

// end records that the request is complete.
func (w *statusRecorder) end() {
	w.onStatus(w.code, true /* ended */)
}

// WriteHeader implements http.ResponseWriter.
func (w *statusRecorder) WriteHeader(code int) {
	w.code = code
	w.onStatus(w.code, false /* ended */)
	w.ResponseWriter.WriteHeader(code)
}

// Write implements http.ResponseWriter.
func (w *statusRecorder) Write(data []byte) (int, error) {
	// The underlying writer would send the default header without calling
	// WriteHeader above, so the code would not be recorded.
	if w.code == 0 {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(data)
}

// Unwrap lets http.ResponseController reach the connection.
func (w *statusRecorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }
