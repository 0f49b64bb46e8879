package listwatch

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/kube"
)

// A kind can disappear while it is watched: its CRD is deleted, or an upgrade
// stops serving its version. This file asks the server's discovery API whether
// that is why a request failed.

// openWithVersionFallback opens a request. If the failure suggests that the
// server no longer has the version of the kind, it looks for another version.
// With Options.AnyVersion it repeats the request in that version, and otherwise
// names that version in the error. An optional kind is left to openOptional.
func (s *Source) openWithVersionFallback(
	ctx context.Context, r connection.Request, parameters url.Values,
) (*responseBody, error) {
	defer func() { s.outdatedDiscoveries.Store(s.discoveries.begun.Load()) }()

	r.What = s.String()
	if s.options.Optional {
		return s.openOptional(ctx, r, parameters)
	}

	kind := s.Kind()
	b, err := s.openWithPlainFallback(ctx, r, kind, parameters)
	failure, ok := err.(*watcherr.Error)
	if !ok || !s.mayBeRemoved(r, failure) {
		return b, err
	}

	// The status code does not tell a removed version from a removed kind or a
	// passing fault, so ask discovery.
	other, err := s.discover(ctx, r, func(ctx context.Context) (kube.Kind, error) {
		if other, found := s.findOtherVersion(ctx, kind); found {
			return other, nil
		}
		return s.client.DiscoverKind(ctx, kind.GVK)
	})

	switch missing, isGone := errors.AsType[*kube.NoKindError](err); {
	case isGone:
		gone := kindGoneError(r, missing)
		gone.Code = failure.Code
		return nil, gone
	case err != nil, other.GVR.Version == kind.GVR.Version:
		return nil, failure
	case s.options.AnyVersion:
		s.kind.Store(&other)
		return s.openWithPlainFallback(ctx, r, other, parameters)
	}

	blameVersion(failure, r, kind, other)
	return nil, failure
}

// blameVersion overwrites the message and the cause of failure, to say that the
// server serves the kind in another version.
func blameVersion(failure *watcherr.Error, r connection.Request, wanted, served kube.Kind) {
	cause := &kube.NoKindError{
		Resource: wanted.GVR.Resource,
		Group:    wanted.GVR.Group,
		Version:  wanted.GVR.Version,
		Served:   served.GVR.Version,
	}
	failure.Message = r.String() + ": " + cause.Error()
	failure.Err = cause
}

// mayBeRemoved reports whether a request may have failed because its kind or
// version is no longer served. That usually causes a 404.
func (s *Source) mayBeRemoved(r connection.Request, err *watcherr.Error) bool {
	group := s.Kind().GVR.Group
	// It can also cause a 403. Uninstalling an add-on removes its Role along with
	// its CRD, so the server then forbids a list that has worked before.
	if err.Type == watcherr.Forbidden && r.Verb == verbList {
		mayBeAddOn := strings.Contains(group, ".") // the group of a CRD must contain a dot
		return mayBeAddOn && s.hasWorked()
	}

	// Every server has the core group, whose name is "".
	return err.Type == watcherr.NotFound && group != ""
}

// hasWorked reports whether a list or watch of this Source has ever succeeded.
// Only requests with all their parameters count, not the plain ones of
// fallback.go.
func (s *Source) hasWorked() bool { return s.lists.worked.Load() || s.watches.worked.Load() }

// The limit of limitDiscovery grows from 5 to 160 seconds.
const (
	minDiscoveryLimit     = 5 * time.Second
	maxDiscoveryDoublings = 5
)

// limitDiscovery returns the context for a discovery, which either follows a
// failed request or precedes a request for an optional kind. The caller must
// call finish after the discovery.
//
// Once a request has worked, the next one may work without the answer of
// discovery, and should not wait long for it. The context then has a time
// limit. The limit doubles each time that it is exceeded, up to
// maxDiscoveryDoublings times, so that a slow server gets to answer in the end.
func (s *Source) limitDiscovery(ctx context.Context) (limited context.Context, finish func()) {
	// If no request has worked yet, the next is unlikely to succeed without the
	// answer of discovery, so that answer is worth waiting for.
	if !s.hasWorked() {
		return ctx, func() {}
	}

	limit := minDiscoveryLimit << min(s.slowDiscoveries.Load(), maxDiscoveryDoublings)
	limited, cancel := context.WithTimeout(ctx, limit)
	return limited, func() {
		if errors.Is(limited.Err(), context.DeadlineExceeded) {
			s.slowDiscoveries.Add(1)
		}
		cancel()
	}
}

// sharedDiscovery holds the newest answer of discovery about one kind. A kind is
// missing in all namespaces or in none, so their Sources need not each ask.
type sharedDiscovery struct {
	begun atomic.Int64 // counts the discoveries

	// lock guards the fields below, and is held during a discovery. It is a channel
	// with a buffer of one, so that the wait for it can end with a context.
	lock   chan struct{}
	number int64 // of the discovery that has returned kind and err, or 0
	kind   kube.Kind
	err    error
}

// discover calls ask on behalf of the request r, unless the Source of another
// namespace has an answer that is recent enough. For a retry, that is an answer
// from after the previous try. Any other request needs one from after this call,
// because a new leader must not miss a kind that its predecessor has used.
func (s *Source) discover(
	ctx context.Context, r connection.Request, ask func(context.Context) (kube.Kind, error),
) (kube.Kind, error) {
	shared := s.discoveries
	outdated := shared.begun.Load()
	if r.IsRetry {
		outdated = s.outdatedDiscoveries.Load()
	}

	ctx, finish := s.limitDiscovery(ctx)
	defer finish()
	select {
	case shared.lock <- struct{}{}:
		defer func() { <-shared.lock }()
	case <-ctx.Done():
		return kube.Kind{}, context.Cause(ctx)
	}

	if shared.number > outdated {
		return shared.kind, shared.err
	}

	number := shared.begun.Add(1)
	kind, err := ask(ctx)

	// The end of this caller's context is no answer for the others.
	if ctx.Err() == nil {
		shared.number = number
		shared.kind = kind
		shared.err = err
	}
	return kind, err
}

// findOtherVersion returns the kind in another version than wanted. It returns
// false if the server has none, or if discovery fails.
func (s *Source) findOtherVersion(ctx context.Context, wanted kube.Kind) (kube.Kind, bool) {
	gvk, found := s.connection.Discovery.FindOtherVersion(ctx, wanted.GVR)
	if !found {
		return kube.Kind{}, false
	}

	// This sends nothing, because the discovery above has filled the cache.
	kind, err := s.client.KindFor(ctx, gvk)
	return kind, err == nil
}

// IsKindGone reports whether a request has failed with err because the kind was
// removed, and with it all its objects. A 404 alone does not show that, so
// IsKindGone then asks discovery, which may send requests. err may be nil.
func (s *Source) IsKindGone(ctx context.Context, err error) bool {
	return statusCode(err) == http.StatusNotFound &&
		s.connection.Discovery.IsGone(ctx, s.Kind().GVR, s.Kind().GVK)
}
