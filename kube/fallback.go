package kube

import (
	"errors"
	"maps"
	"net/http"
	"net/url"
	"sync/atomic"
	"syscall"

	"github.com/gocampus/hark/watch"
)

// fallbackState decides when a Source repeats a failed request without its optional parts. Proxies and
// aggregated servers refuse these parts with all kinds of errors.
type fallbackState struct {
	worked   atomic.Bool  // a request with the optional parts has succeeded
	plain    atomic.Bool  // only a request without them has
	failures atomic.Int32 // since the last success
}

// shouldTryPlain counts a failure, and reports whether to try the plain request. Most failures are outages,
// so only every eighth leads to a try, beginning with the second.
func (f *fallbackState) shouldTryPlain(err error) bool {
	e, ok := err.(*watch.Error)
	if !ok || e.RetryAfter > 0 || errors.Is(e, syscall.ECONNREFUSED) {
		return false
	}
	switch e.Type {
	case watch.ErrorExpired, watch.ErrorTooLargeVersion, watch.ErrorTooManyRequests, watch.ErrorUnauthorized, watch.ErrorNotFound:
		return false
	case watch.ErrorInvalid:
		return f.failures.Add(1)%8 == 1
	}
	return f.failures.Add(1)%8 == 2 && !f.worked.Load()
}

// withoutOptionalParameters returns the parameters that every server understands.
func withoutOptionalParameters(parameters url.Values) url.Values {
	plain := maps.Clone(parameters)
	for _, name := range []string{"allowWatchBookmarks", "limit", "resourceVersionMatch", "shardSelector"} {
		plain.Del(name)
	}
	return plain
}

func isEncodingRefused(err error) bool {
	e, ok := err.(*watch.Error)
	return ok && (e.Code == http.StatusNotAcceptable || e.Code == http.StatusUnsupportedMediaType)
}
