package listwatch

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/kube"
)

// Some proxies and aggregated servers refuse optional parameters such as
// allowWatchBookmarks, with all kinds of errors. This file falls back from such
// a full request to a plain one, which lacks them. It takes three requests to
// tell this from an outage:
//
//	full request     fails
//	plain request    works, but perhaps only because an outage has ended
//	full request     fails again, so the parameters are the cause
//
// The plain response is then used, and requests stay plain for
// fallbackDuration. Most failures are outages, so only some of them lead to the
// second request: see requestHistory.recordFailure.

// fallback is the decision to leave out the optional parameters of requests. It
// expires, because the failure may be temporary.
type fallback struct {
	until time.Time // when it expires
	// json says that the requests also ask for whole objects in JSON.
	json bool
}

// isActive reports whether the fallback has not expired. f may be nil.
func (f *fallback) isActive() bool { return f != nil && time.Now().Before(f.until) }

// fallbackDuration is the time after which a fallback expires.
const fallbackDuration = time.Minute

// openWithPlainFallback opens a request. While a fallback is active, it sends
// the plain form if there is one. Otherwise it sends the full form, and after
// some of its failures tries whether the plain form works.
func (s *Source) openWithPlainFallback(
	ctx context.Context, r connection.Request, kind kube.Kind, parameters url.Values,
) (*responseBody, error) {
	if err := s.validateNamespace(r); err != nil {
		return nil, err
	}

	last := s.fallback.Load()
	full := requestForm{kind: kind, parameters: parameters, accept: s.acceptHeader(kind, r.Verb)}
	if last.isActive() && full.canBePlain() {
		return s.openForm(ctx, r, full.plain(last))
	}

	history := s.historyOf(r)
	b, err := s.openForm(ctx, r, full)
	if err == nil {
		history.recordSuccess()
		return b, nil
	}
	if !full.canBePlain() {
		return nil, err
	}
	if tryPlain := history.recordFailure(err, last); !tryPlain {
		return nil, err
	}

	plain := full.plain(last)
	if s.suspectsEncoding(err) {
		plain.accept = acceptJSON
	}
	return s.tryPlainThenFull(ctx, r, plain, full, err)
}

// tryPlainThenFull sends the second and third of the three requests, after the
// first failed with firstErr. It starts a fallback if only the plain one works.
func (s *Source) tryPlainThenFull(
	ctx context.Context, r connection.Request, plain, full requestForm, firstErr error,
) (*responseBody, error) {
	plainBody, err := s.openForm(ctx, r, plain)
	if err != nil {
		// The parameters were not the cause, so report the failure of the request
		// that the caller asked for.
		return nil, cmp.Or(context.Cause(ctx), firstErr)
	}

	// The server answers, so count anew. When a fallback has expired, the first
	// failure then leads to another plain request.
	history := s.historyOf(r)
	history.failures.Store(0)
	fullBody, err := s.openForm(ctx, r, full)
	if err != nil {
		s.fallback.Store(&fallback{
			until: time.Now().Add(fallbackDuration),
			json:  plain.accept == acceptJSON,
		})
		return plainBody, nil
	}

	// Both work, so an outage has just ended.
	_ = plainBody.Close()
	history.recordSuccess()
	return fullBody, nil
}

// suspectsEncoding reports whether the plain request after err should also ask
// for whole objects in JSON. Until an object has been read, the server may have
// failed because of the Accept header rather than the parameters.
func (s *Source) suspectsEncoding(err error) bool {
	// Whole objects are much larger than their metadata. So do not switch to them
	// after an error that looks like an outage: no response, or a code above 500.
	code := statusCode(err)
	isLikelyOutage := code == 0 || code > http.StatusInternalServerError
	if isLikelyOutage && s.options.MetadataOnly {
		return false
	}
	return !s.hasReadObject.Load()
}

// requestForm is one way to send a list or watch.
type requestForm struct {
	kind       kube.Kind
	parameters url.Values
	accept     string // the Accept header
}

// canBePlain reports whether the request has a plain form. A streaming list and
// a page after the first have none, because the reflector has its own fallbacks
// for them. A list at an exact version has none, because it would return
// another state without resourceVersionMatch.
func (f requestForm) canBePlain() bool {
	return !f.parameters.Has("sendInitialEvents") &&
		!f.parameters.Has("continue") &&
		f.parameters.Get("resourceVersionMatch") != "Exact"
}

// plain returns the request without its optional parameters. last is the
// previous fallback, or nil. If that one asked for JSON, so does the result.
func (f requestForm) plain(last *fallback) requestForm {
	f.parameters = maps.Clone(f.parameters)
	for _, name := range []string{"allowWatchBookmarks", "limit", "resourceVersionMatch"} {
		f.parameters.Del(name)
	}

	if last != nil && last.json {
		f.accept = acceptJSON
	}
	return f
}

// requestHistory records how the full requests of one verb fared, and decides
// when a plain one is worth a try.
type requestHistory struct {
	worked   atomic.Bool  // a request with the optional parameters has succeeded
	failures atomic.Int32 // those that recordFailure has counted since a success
}

// historyOf returns the history for the verb of a request. A lookup is a list.
func (s *Source) historyOf(r connection.Request) *requestHistory {
	if r.Verb == verbWatch {
		return &s.watches
	}
	return &s.lists
}

func (h *requestHistory) recordSuccess() {
	h.worked.Store(true)
	h.failures.Store(0)
}

// failuresPerTry is the number of failures from one try of a plain request to
// the next. Most failures are outages, in which a try only adds load.
const failuresPerTry = 8

// recordFailure returns true if the plain request should be tried after the
// full one has failed with err. It counts only failures for which the optional
// parameters may be to blame. last is the previous fallback, or nil.
func (h *requestHistory) recordFailure(err error, last *fallback) (tryPlain bool) {
	// The parameters are not to blame if the context has ended, if the server asks
	// for a pause, or if it never got the request.
	e, ok := err.(*watcherr.Error)
	if !ok || e.RetryAfter > 0 || neterr.IsRefused(e) {
		return false
	}

	switch e.Type {
	case watcherr.Expired, watcherr.TooLargeVersion, watcherr.TooManyRequests,
		watcherr.Unauthorized, watcherr.NotFound:
		// These errors have causes other than the optional parameters.
		return false
	case watcherr.Invalid:
		// The server blames the parameters, so try at the first failure.
		n := h.failures.Add(1)
		return n%failuresPerTry == 1
	}

	// Any other error may be an outage, and probably is one if the full request
	// has worked before. If it has not, try at the second failure, and also at
	// the first if a fallback has helped before.
	n := h.failures.Add(1)
	isDue := n%failuresPerTry == 2 || (n == 1 && last != nil)
	return isDue && !h.worked.Load()
}

// statusCode returns the HTTP code of a failure, or 0.
func statusCode(err error) int {
	if e, ok := err.(*watcherr.Error); ok {
		return int(e.Code)
	}
	return 0
}
