package listwatch

import (
	"errors"
	"maps"
	"net/url"
	"sync/atomic"
	"syscall"
	"time"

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
