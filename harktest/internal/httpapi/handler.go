package httpapi

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/version"

	"github.com/gocampus/hark/harktest/internal/fault"
	"github.com/gocampus/hark/harktest/internal/kind"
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
	// Token is the bearer token that requests must carry; "" for none.
	Token string
	// NoAggregatedDiscovery answers discovery by group and version only.
	NoAggregatedDiscovery bool
	// Version is the response to /version.
	Version version.Info
	// Faults holds the faults to inject. It may be nil.
	Faults *fault.Set
	// Record is called when a request arrives. It returns a function that is
	// called when the response begins, and again with ended set when the request
	// is complete. code is the response's status code, or 0 if there was no
	// response. All calls come from the goroutine that serves the request.
	Record func(r *http.Request, info RequestInfo) func(code int, ended bool)
}

// Handler serves the API. It is safe for concurrent use.
type Handler struct {
	service *service.Service
	options Options

	mu sync.Mutex // guards closing
	// closing is the channel that the open watches wait on. CloseWatches closes
	// it, and makes a new one for later watches.
	closing chan struct{}
}

// New returns a handler over a service.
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

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	info := parseRequestInfo(r, r.URL.Query())
	recorder := &statusRecorder{ResponseWriter: w, onStatus: func(int, bool) {}}
	if h.options.Record != nil {
		recorder.onStatus = h.options.Record(r, info)
	}

	// The call is deferred because faults abort a request by panicking.
	defer func() { recorder.onStatus(recorder.code, true /* ended */) }()

	if err := h.checkAccess(r); err != nil {
		h.writeError(recorder, r, err)
		return
	}
	h.serveWithFaults(recorder, r, info)
}

// statusRecorder notes the status code of a response.
type statusRecorder struct {
	http.ResponseWriter
	code     int
	onStatus func(code int, ended bool)
}

// WriteHeader implements http.ResponseWriter.
func (w *statusRecorder) WriteHeader(code int) {
	w.code = code
	w.onStatus(code, false /* ended */)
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

// serve answers a request that no fault has answered.
func (h *Handler) serve(
	w http.ResponseWriter, r *http.Request, info RequestInfo, effects []appliedFault,
) {
	do := h.serveNonResource
	if info.IsResourceRequest() {
		do = func(w http.ResponseWriter, r *http.Request) error {
			return h.serveResource(w, r, info, effects)
		}
	}
	if err := do(w, r); err != nil {
		h.writeError(w, r, err)
	}
}

// serveResource answers a request for a resource. Like the functions that it
// calls, it writes no response if it returns an error.
func (h *Handler) serveResource(
	w http.ResponseWriter, r *http.Request, info RequestInfo, effects []appliedFault,
) error {
	k := h.service.ServedKind(info.GVR())
	if k == nil || k.Unserved {
		return h.serveUnknownResource(w, r, info)
	}

	t := service.Target{
		Kind:        k,
		Namespace:   info.Namespace,
		Name:        info.Name,
		Subresource: info.Subresource,
		Author:      service.AuthorOf(r.Context()),
	}
	if !pathMatchesScope(k, info) {
		return notFoundError()
	}
	if k.Warning != "" {
		newWarningFunc(w)(k.Warning)
	}
	if !supportsMethod(k, info) {
		return methodNotAllowedError()
	}

	if info.Subresource != "" {
		return h.serveSubresource(w, r, info, t)
	}
	return h.serveMainResource(w, r, info, t, effects)
}

// pathMatchesScope reports whether the path has a namespace if the kind needs
// one. Lists may omit it.
func pathMatchesScope(k *kind.Kind, info RequestInfo) bool {
	if !k.Namespaced {
		return info.Namespace == ""
	}
	return info.Namespace != "" || info.Name == ""
}

// supportsMethod reports whether a path, of one object or of a collection,
// supports the request's method.
func supportsMethod(k *kind.Kind, info RequestInfo) bool {
	switch info.Verb {
	case "create":
		// A POST goes either to a collection, or to a subresource of one object.
		return (info.Name == "") == (info.Subresource == "") &&
			(info.Namespace != "" || !k.Namespaced)
	case "update", "patch":
		return info.Name != ""
	case "deletecollection":
		return info.Namespace != "" || !k.Namespaced
	case "get", "list", "watch", "delete":
		return true
	}
	return false
}

// notFoundError is the API's response to an unknown path below a known group
// and version.
func notFoundError() error {
	return service.GenericStatusError(http.StatusNotFound, "404 page not found")
}

func methodNotAllowedError() error {
	return service.GenericStatusError(http.StatusMethodNotAllowed, "405 method not allowed")
}

// serveUnknownResource answers a request for a resource that is not served. The
// response is a Status if the group is built in, and plain text otherwise.
func (h *Handler) serveUnknownResource(
	w http.ResponseWriter, r *http.Request, info RequestInfo,
) error {
	known := slices.ContainsFunc(h.service.Kinds().All(), func(k *kind.Kind) bool {
		return !k.Custom && !k.Unserved && k.GVK.Group == info.Group
	})
	if known {
		return notFoundError()
	}
	http.NotFound(w, r)
	return nil
}

// serveMainResource answers a request that names no subresource.
func (h *Handler) serveMainResource(
	w http.ResponseWriter,
	r *http.Request,
	info RequestInfo,
	t service.Target,
	effects []appliedFault,
) error {
	if !t.Kind.SupportsVerb(info.Verb) {
		return methodNotAllowedError()
	}

	switch info.Verb {
	case "get":
		return h.serveGet(w, r, t)
	case "list":
		return h.serveList(w, r, t)
	case "watch":
		return h.serveWatch(w, r, info, t, effects)
	case "create":
		return h.serveCreate(w, r, t)
	case "update":
		return h.serveUpdate(w, r, t)
	case "patch":
		return h.servePatch(w, r, t)
	case "delete":
		return h.serveDelete(w, r, t, effects)
	}
	return h.serveDeleteCollection(w, r, t, effects)
}
