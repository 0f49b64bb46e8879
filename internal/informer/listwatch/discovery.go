package listwatch

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// openWithVersionFallback opens a request. If the server no longer has the
// version of the kind, it looks for another one. With AnyVersion it switches to
// that version, and otherwise names it in the error.
func (s *Source) openWithVersionFallback(
	ctx context.Context, r connection.Request, parameters url.Values,
) (*responseBody, error) {
	r.What = s.String()
	if s.options.Optional {
		return s.openOptional(ctx, r, parameters)
	}

	kind := s.Kind()
	b, err := s.openWithPlainFallback(ctx, r, kind, parameters)
	missing, ok := err.(*watch.Error)
	if !ok || !s.mayBeRemoved(r, missing) {
		return b, err
	}

	// The status code does not tell a removed version from a removed kind or a
	// passing fault, so ask discovery.
	limited, finish := s.limitDiscovery(ctx)
	other, found := s.findOtherVersion(limited, kind)
	if !found {
		missing = s.markIfGone(limited, r, missing)
	}
	finish()

	switch {
	case !found:
		return nil, missing
	case s.options.AnyVersion:
		s.kind.Store(&other)
		return s.openWithPlainFallback(ctx, r, other, parameters)
	}

	why := &kube.NoKindError{
		Resource: kind.GVR.Resource,
		Group:    kind.GVR.Group,
		Version:  kind.GVR.Version,
		Served:   other.GVR.Version,
	}
	missing.Message = r.String() + ": " + why.Error()
	missing.Err = why
	return nil, missing
}

// mayBeRemoved reports whether a request may have failed because its kind or
// version is no longer served. An add-on that is uninstalled takes its Role
// with it, so the server then forbids what has worked before.
func (s *Source) mayBeRemoved(r connection.Request, err *watch.Error) bool {
	group := s.Kind().GVR.Group
	if err.Type == watch.ErrorForbidden && r.Verb == "list" {
		return s.hasWorked() && strings.Contains(group, ".")
	}
	return err.Type == watch.ErrorNotFound && group != ""
}

// hasWorked reports whether the server has ever served the kind to this Source.
func (s *Source) hasWorked() bool { return s.lists.worked.Load() || s.watches.worked.Load() }

// minDiscoveryLimit is the first limit of limitDiscovery.
const minDiscoveryLimit = 5 * time.Second

// limitDiscovery returns the context for a discovery that only explains a failed
// request, and so must not hold up the next try for long. The limit doubles each
// time that it is exceeded, so that a slow server gets to answer in the end.
func (s *Source) limitDiscovery(ctx context.Context) (limited context.Context, finish func()) {
	// If no request has ever worked, another try is unlikely to succeed without
	// the answer.
	if !s.hasWorked() {
		return ctx, func() {}
	}

	limit := minDiscoveryLimit << min(s.slowDiscoveries.Load(), 5)
	limited, cancel := context.WithTimeout(ctx, limit)
	return limited, func() {
		if errors.Is(limited.Err(), context.DeadlineExceeded) {
			s.slowDiscoveries.Add(1)
		}
		cancel()
	}
}

// markIfGone asks discovery for the kind. It returns the failure of a request
// as it is, unless the kind is gone.
func (s *Source) markIfGone(
	ctx context.Context, r connection.Request, failure *watch.Error,
) *watch.Error {
	_, err := s.client.DiscoverKind(ctx, s.Kind().GVK)
	missing, isGone := errors.AsType[*kube.NoKindError](err)
	if !isGone {
		return failure
	}

	gone := kindGoneError(r, missing)
	gone.Code = failure.Code
	return gone
}

// findOtherVersion returns the kind in another version, if the server has one.
func (s *Source) findOtherVersion(ctx context.Context, gone kube.Kind) (kube.Kind, bool) {
	gvk, found := s.connection.Discovery.FindOtherVersion(ctx, gone.GVR)
	if !found {
		return kube.Kind{}, false
	}

	// This sends nothing, because the discovery above has filled the cache.
	kind, err := s.client.KindFor(ctx, gvk)
	return kind, err == nil
}

// IsKindGone reports whether a request has failed because the kind was removed,
// and with it all its objects.
func (s *Source) IsKindGone(ctx context.Context, err error) bool {
	return statusCode(err) == 404 && s.connection.Discovery.IsGone(ctx, s.Kind().GVR, s.Kind().GVK)
}
