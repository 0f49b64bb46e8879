package listwatch

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
)

// An optional kind (Options.Optional) is one whose CRD may not be installed.
// Its Source can start with a guess at the kind, which it replaces when the
// server's discovery API confirms that the kind exists.

// GuessKind returns a kind that the server has not confirmed, with a resource
// name that is derived from the name of the kind. A Source with
// Options.Optional replaces it by the answer of discovery.
//
// The guess is namespaced, because a Selection would otherwise ignore the
// namespaces that the caller has asked for. It is watchable, because the caller
// means to watch it.
func GuessKind(gvk schema.GroupVersionKind) kube.Kind {
	resource, singular := meta.UnsafeGuessKindToResource(gvk)
	return kube.Kind{
		GVK:        gvk,
		GVR:        resource,
		Singular:   singular.Resource,
		Namespaced: true,
		Watchable:  true,
	}
}

// GuessResource is like GuessKind for a type of which only resource and group
// are known. The version may be "". The name of the kind stays empty, which
// tells discoverKind to search by resource.
func GuessResource(gvr schema.GroupVersionResource) kube.Kind {
	return kube.Kind{
		GVK:        gvr.GroupVersion().WithKind(""),
		GVR:        gvr,
		Namespaced: true,
		Watchable:  true,
	}
}

// discoverKind asks the server's discovery API for the optional kind. The error
// is a *kube.NoKindError if the server does not have it.
func (s *Source) discoverKind(ctx context.Context) (kube.Kind, error) {
	known := s.Kind()
	if known.GVK.Kind == "" {
		return s.resolveResource(ctx, known.GVR)
	}

	// DiscoverKind looks only at one version, so a kind that it misses may be
	// installed in another. With AnyVersion, that one will do.
	kind, err := s.client.DiscoverKind(ctx, known.GVK)
	if _, isMissing := errors.AsType[*kube.NoKindError](err); isMissing && s.options.AnyVersion {
		if other, found := s.findOtherVersion(ctx, known); found {
			return other, nil
		}
	}
	return kind, err
}

// resolveResource finds the kind for a result of GuessResource. If the
// discovery of its API group fails, the error says that the kind is
// unavailable, not that it is missing.
func (s *Source) resolveResource(
	ctx context.Context, gvr schema.GroupVersionResource,
) (kube.Kind, error) {
	name := gvr.GroupResource().String()
	if gvr.Version != "" {
		name = gvr.Resource + "." + gvr.Version + "." + gvr.Group
	}

	kind, err := s.client.Resolve(ctx, name)
	missing, isMissing := errors.AsType[*kube.NoKindError](err)
	if !isMissing {
		return kind, err
	}

	// A resource also seems to be missing if its group did not answer, for
	// example because an aggregated server is down. With a 503, the reflector
	// does not conclude that the kind was removed.
	failed, _ := discovery.GroupDiscoveryFailedErrorGroups(missing.Err)
	for version, reason := range failed {
		if version.Group == gvr.Group {
			return kind, &watcherr.Error{
				Type:    watcherr.Unavailable,
				Code:    http.StatusServiceUnavailable,
				Message: "discover " + version.String() + ": " + reason.Error(),
			}
		}
	}
	return kind, err
}

// openOptional opens a request for a kind whose CRD may not be installed.
// Discovery precedes the request until the kind is confirmed, and again after
// each 403 or 404. A 403 counts because without RBAC permission, the server
// gives that answer for a missing kind too.
func (s *Source) openOptional(
	ctx context.Context, r connection.Request, parameters url.Values,
) (*responseBody, error) {
	// If discovery says that the kind is gone, there is nothing to request. If
	// discovery itself fails, a kind that has worked before is probably still
	// there, so the request is sent anyway. A kind that has never worked may
	// still be a guess, with a wrong path, so no request is sent for it.
	discoveryErr := s.confirmKind(ctx, r)
	if errors.Is(discoveryErr, protocol.ErrKindGone) {
		return nil, discoveryErr
	}
	if discoveryErr != nil && !s.hasWorked() {
		return nil, discoveryErr
	}

	b, err := s.openWithPlainFallback(ctx, r, s.Kind(), parameters)
	if code := statusCode(err); code == http.StatusForbidden || code == http.StatusNotFound {
		// The kind may have been removed, so the next request asks discovery first.
		s.confirmed.Store(false)

		// If discovery has failed too, report that. The status code alone does not
		// tell a missing kind from a missing permission.
		return nil, cmp.Or(discoveryErr, err)
	}

	// A successful request confirms the kind, even if discovery has failed.
	if err == nil {
		s.confirmed.Store(true)
	}
	return b, err
}

// confirmKind asks discovery for the optional kind, unless it is confirmed
// already, and makes the answer the Source's kind. The error wraps
// protocol.ErrKindGone if the server lacks the kind, and protocol.ErrDiscovery
// if it forbids the question.
func (s *Source) confirmKind(ctx context.Context, r connection.Request) error {
	if s.confirmed.Load() {
		return nil
	}

	kind, err := s.discover(ctx, r, s.discoverKind)
	if missing, ok := errors.AsType[*kube.NoKindError](err); ok {
		return kindGoneError(r, missing)
	}
	if failure, ok := errors.AsType[*watcherr.Error](err); ok && failure.Type == watcherr.Forbidden {
		// Let the reflector tell a forbidden discovery from a forbidden list.
		marked := *failure
		marked.Err = errors.Join(protocol.ErrDiscovery, failure.Err)
		return &marked
	}
	if err != nil {
		return err
	}

	s.kind.Store(&kind)
	s.confirmed.Store(true)
	return nil
}

// kindGoneError returns the error of a request for a kind that discovery lacks.
func kindGoneError(r connection.Request, missing *kube.NoKindError) *watcherr.Error {
	return &watcherr.Error{
		Type:    watcherr.NotFound,
		Message: r.String() + ": " + missing.Error(),
		Err:     errors.Join(missing, protocol.ErrKindGone),
	}
}
