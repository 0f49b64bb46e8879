package listwatch

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// fallback is the decision to leave out the optional parameters of requests. It
// expires, because the failure may be temporary.
type fallback struct {
	until time.Time
	// json says that the requests also ask for whole objects in JSON.
	json bool
}

// plainRequestFallback decides when a Source repeats a failed request without
// its optional parameters. Proxies and aggregated servers refuse these
// parameters with all kinds of errors.
type plainRequestFallback struct {
	worked   atomic.Bool  // a request with the optional parameters has succeeded
	failures atomic.Int32 // since the last success
}

// recordFailure counts a failure, and returns true if the plain request should
// be tried. Most failures are outages, so only every eighth leads to a try,
// beginning with the second, or with the first if a try has helped before.
func (f *plainRequestFallback) recordFailure(err error, helped bool) (tryPlain bool) {
	e, ok := err.(*watch.Error)
	if !ok || e.RetryAfter > 0 || errors.Is(e, syscall.ECONNREFUSED) {
		return false
	}

	switch e.Type {
	case watch.ErrorExpired, watch.ErrorTooLargeVersion, watch.ErrorTooManyRequests,
		watch.ErrorUnauthorized, watch.ErrorNotFound:
		// These errors have causes other than the optional parameters.
		return false
	case watch.ErrorInvalid:
		// The server blames the parameters, so try at the first failure.
		return f.failures.Add(1)%8 == 1
	}

	n := f.failures.Add(1)
	return (n%8 == 2 || helped && n == 1) && !f.worked.Load()
}

// withoutOptionalParameters returns the parameters that every server understands.
func withoutOptionalParameters(parameters url.Values) url.Values {
	plain := maps.Clone(parameters)
	for _, name := range []string{"allowWatchBookmarks", "limit", "resourceVersionMatch"} {
		plain.Del(name)
	}
	return plain
}

// statusCode returns the HTTP code of a failure, or 0.
func statusCode(err error) int {
	if e, ok := err.(*watch.Error); ok {
		return int(e.Code)
	}
	return 0
}

// openWithPlainFallback opens a request with its optional parameters, or
// without them if only that works.
//
// For example, behind a proxy that refuses allowWatchBookmarks:
//
//	full request     fails
//	plain request    works, but perhaps only because an outage has ended
//	full request     fails again, so the parameters are the cause
//
// The plain response is then returned, and requests stay plain for a minute.
func (s *Source) openWithPlainFallback(
	ctx context.Context, r connection.Request, kind kube.Kind, parameters url.Values,
) (*responseBody, error) {
	if wrong := content.IsPathSegmentName(s.namespace()); len(wrong) > 0 {
		return nil, &watch.Error{
			Type:    watch.ErrorInvalid,
			Message: r.String() + ": the namespace " + strings.Join(wrong, ", "),
		}
	}

	// send repeats a request in JSON if the server refuses the media type.
	send := func(parameters url.Values, accept string) (*responseBody, error) {
		target := *s.connection.Base
		target.Path += resourcePath(kind, s.namespace())
		target.RawQuery = parameters.Encode()
		b, err := s.getResponseBody(ctx, r, &target, accept)
		if code := statusCode(err); accept != acceptJSON && (code == 406 || code == 415) {
			s.jsonOnly.Store(true)
			b, err = s.getResponseBody(ctx, r, &target, acceptJSON)
		}
		if err == nil {
			b.source = s
		}
		return b, err
	}

	f, accept := &s.lists, s.acceptHeader(kind, r.Verb)
	if r.Verb == "watch" {
		f = &s.watches
	}

	// Some requests have no plain form. For a streaming list or a later page, the
	// reflector has its own fallback. A list at an exact version would get another
	// state.
	hasNoPlainForm := parameters.Has("sendInitialEvents") ||
		parameters.Has("continue") ||
		parameters.Get("resourceVersionMatch") == "Exact"

	// Keep to a recent fallback.
	last, plainAccept := s.fallback.Load(), accept
	if last != nil && last.json {
		plainAccept = acceptJSON
	}
	if last != nil && time.Now().Before(last.until) && !hasNoPlainForm {
		return send(withoutOptionalParameters(parameters), plainAccept)
	}

	b, err := send(parameters, accept)
	if !hasNoPlainForm && f.recordFailure(err, last != nil) {
		// Until an object has been read, the encoding may be the cause too. But a
		// likely outage is no reason to fetch whole objects instead of metadata.
		outage := statusCode(err) == 0 || statusCode(err) > 500
		if !s.readable.Load() && !(outage && s.options.MetadataOnly) {
			plainAccept = acceptJSON
		}
		plain, plainErr := send(withoutOptionalParameters(parameters), plainAccept)
		if plainErr != nil {
			return nil, cmp.Or(context.Cause(ctx), err)
		}

		// Try the full request again. If it works now, an outage has just ended.
		f.failures.Store(0)
		b, err = send(parameters, accept)
		if err != nil {
			s.fallback.Store(&fallback{time.Now().Add(time.Minute), plainAccept == acceptJSON})
			return plain, nil
		}
		_ = plain.Close()
	}

	if err == nil {
		f.worked.Store(true)
		f.failures.Store(0)
	}
	return b, err
}
