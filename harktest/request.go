package harktest

import (
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/apiserver/httpapi"
)

// Request describes an HTTP request that the server received. A test gets these
// from [Server.Requests], to check what its clients sent.
type Request struct {
	// Method, Path, Query and UserAgent are as the client sent them.
	Method    string
	Path      string
	Query     url.Values
	UserAgent string

	// Verb is get, list, watch, create, update, patch, delete or deletecollection.
	Verb string
	// Group, Version, Resource, Namespace, Name and Subresource come from the path.
	// Resource is empty for discovery and similar requests.
	Group       string
	Version     string
	Resource    string
	Namespace   string
	Name        string
	Subresource string

	// Code is the HTTP status, or 0 if none has been sent yet.
	Code int
	// Start is the time at which the request arrived.
	Start time.Time
	// Ended is true once the response is complete. An open watch has not ended.
	Ended bool
	// Duration is the time that the request took. It is final once Ended is true.
	Duration time.Duration
}

// requestLog keeps the last requests for Server.Requests. It is safe for
// concurrent use.
type requestLog struct {
	limit int // Options.RequestLimit

	mu   sync.Mutex // guards list and the requests in it
	list []*Request // oldest first; only the last limit are shown
}

// recordRequest records a new request. It returns a function that records the
// status code, and whether the response is complete. That function may be
// called more than once. recordRequest is the hook httpapi.Options.Record.
func (l *requestLog) recordRequest(
	r *http.Request, info httpapi.RequestInfo,
) func(code int, ended bool) {
	request := &Request{
		Method:      r.Method,
		Path:        r.URL.Path,
		Query:       r.URL.Query(),
		UserAgent:   r.UserAgent(),
		Verb:        info.Verb,
		Group:       info.Group,
		Version:     info.Version,
		Resource:    info.Resource,
		Namespace:   info.Namespace,
		Name:        info.Name,
		Subresource: info.Subresource,
		Start:       time.Now(),
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	// The list is trimmed only at twice its limit, so that an addition is cheap on
	// average.
	if len(l.list) >= 2*l.limit {
		l.list = slices.Delete(l.list, 0, len(l.list)-l.limit)
	}
	l.list = append(l.list, request)

	return func(code int, ended bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		request.Code = code
		request.Ended = ended
		request.Duration = time.Since(request.Start)
	}
}

// Requests returns the last requests, at most Options.RequestLimit, in the order
// in which they arrived. A client may see its response a moment before Ended is
// set here.
func (s *Server) Requests() []Request {
	l := &s.requests
	l.mu.Lock()
	defer l.mu.Unlock()

	last := l.list[max(0, len(l.list)-l.limit):]
	requests := make([]Request, len(last))
	for i, r := range last {
		requests[i] = *r
	}
	return requests
}

// ForgetRequests empties the list of requests.
func (s *Server) ForgetRequests() {
	l := &s.requests
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = nil
}
