package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/kube/internal/bounded"
)

// discoveryCache asks the API server which kinds it serves, for a Client. It is
// safe for concurrent use.
//
// A full discovery covers all API groups and can be slow, so its result is
// kept. It is repeated only if the result is older than interval and there is a
// reason to doubt it: it lacks a kind that is asked for, or the server no
// longer finds a kind that it lists. A question about a single group takes one
// small request, whose response is not kept.
type discoveryCache struct {
	config   *rest.Config
	http     *http.Client
	timeout  time.Duration // of one discovery
	interval time.Duration // between discoveries that unknown kinds cause

	// refreshLock allows one full discovery at a time. It is a channel with a
	// buffer of one, so that the wait for it can end with a context.
	refreshLock chan struct{}
	// current is the newest result, or nil before the first full discovery.
	current atomic.Pointer[discoveryResult]
}

func newDiscoveryCache(
	config *rest.Config, client *http.Client, timeout, interval time.Duration,
) *discoveryCache {
	// Discoveries have time limits, so they must not queue behind other requests.
	config = rest.CopyConfig(config)
	config.RateLimiter = nil

	return &discoveryCache{
		config:      config,
		http:        client,
		timeout:     timeout,
		interval:    interval,
		refreshLock: make(chan struct{}, 1),
	}
}

// findKind returns the kind that match finds in the result of a full discovery.
// match returns an error if it finds nothing. findKind tries the kept result
// first. It asks the server if there is none yet, or if match fails on a result
// that is older than the interval.
func (c *discoveryCache) findKind(
	ctx context.Context, match func(*discoveryResult) (Kind, error),
) (Kind, error) {
	known := c.current.Load()
	if known != nil {
		kind, err := match(known)
		if err == nil || time.Since(known.fetched) < c.interval {
			return kind, err
		}
	}

	fresh, err := c.refresh(ctx, known)
	if err != nil {
		return Kind{}, err
	}
	return match(fresh)
}

// refresh returns a result newer than known, which is the one that the caller
// has seen, or nil. Concurrent callers share one discovery if it succeeds.
func (c *discoveryCache) refresh(
	ctx context.Context, known *discoveryResult,
) (*discoveryResult, error) {
	select {
	case c.refreshLock <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-c.refreshLock }()

	// Another caller may have run a discovery while this one was waiting.
	if current := c.current.Load(); current != known {
		return current, nil
	}

	fresh, err := c.fetch(ctx, known)
	if err != nil {
		return nil, err
	}
	c.current.Store(fresh)
	return fresh, nil
}

// fetch runs a full discovery. known is the previous result, or nil.
func (c *discoveryCache) fetch(
	ctx context.Context, known *discoveryResult,
) (*discoveryResult, error) {
	timeoutCtx, cancel := context.WithTimeoutCause(ctx, c.timeout, connection.ErrNoAnswer)
	defer cancel()
	client, err := c.newDiscoveryClient()
	if err != nil {
		return nil, err
	}

	groups, lists, err := discovery.ServerGroupsAndResourcesWithContext(timeoutCtx, client)

	// A proxy may not understand aggregated discovery, so try the older form,
	// with a request for each group. That is pointless if the server cannot be
	// reached or refuses the credentials.
	_, unreachable := errors.AsType[*url.Error](err)
	legacyMayWork := !unreachable && !apierrors.IsUnauthorized(err)
	if len(groups) == 0 && legacyMayWork {
		client.UseLegacyDiscovery = true
		groups, lists, err = discovery.ServerGroupsAndResourcesWithContext(timeoutCtx, client)
	}

	// Groups that have failed do not make the others unusable.
	failed, partial := discovery.GroupDiscoveryFailedErrorGroups(err)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case timeoutCtx.Err() != nil:
		return nil, discoveryRequest.TimeoutError(c.timeout)
	case err != nil && !partial:
		return nil, discoveryError(err)
	case len(groups) == 0:
		return nil, discoveryError(errNoGroups)
	}
	return newDiscoveryResult(groups, lists, failed, known), nil
}

// discoverKindInGroup tries to avoid a full discovery, in which other groups may
// be slow or broken, by asking for one group and version. It returns false if
// that does not find the kind. It does not try if gvk has no version, or if a
// full discovery is cached and can answer without a request.
func (c *discoveryCache) discoverKindInGroup(
	ctx context.Context, gvk schema.GroupVersionKind,
) (Kind, bool) {
	if gvk.Version == "" || c.current.Load() != nil {
		return Kind{}, false
	}

	// The error is dropped, because the caller then runs a full discovery, and
	// reports the error of that.
	kind, err := c.discoverKind(ctx, gvk)
	return kind, err == nil
}

// discoverKind asks for the kinds of one group and version, and keeps nothing.
func (c *discoveryCache) discoverKind(
	ctx context.Context, gvk schema.GroupVersionKind,
) (Kind, error) {
	timeoutCtx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	client, err := c.newDiscoveryClient()
	if err != nil {
		return Kind{}, err
	}

	list, err := client.ServerResourcesForGroupVersionWithContext(timeoutCtx, gvk.GroupVersion().String())
	missing := &NoKindError{Resource: gvk.Kind, Group: gvk.Group, Version: gvk.Version}
	switch {
	case ctx.Err() != nil:
		return Kind{}, context.Cause(ctx)
	case apierrors.IsNotFound(err):
		return Kind{}, missing
	case err != nil:
		return Kind{}, discoveryError(err)
	}

	for _, resource := range list.APIResources {
		// A subresource, such as "pods/status", may have the same kind.
		if resource.Kind == gvk.Kind && !strings.Contains(resource.Name, "/") {
			return newKind(gvk.GroupVersion(), &resource), nil
		}
	}
	return Kind{}, missing
}

// FindOtherVersion returns the kind of a resource that the server now serves in
// another version. It implements connection.Discovery.
func (c *discoveryCache) FindOtherVersion(
	ctx context.Context, gone schema.GroupVersionResource,
) (schema.GroupVersionKind, bool) {
	// One small request can rule out another version without a full discovery.
	if !c.hasOtherVersion(ctx, gone.GroupVersion()) {
		return schema.GroupVersionKind{}, false
	}

	// A result that still has the old version counts as a miss, so that findKind
	// asks the server again.
	kind, err := c.findKind(ctx, func(result *discoveryResult) (Kind, error) {
		hasSameName := func(r metav1.APIResource) bool { return r.Name == gone.Resource }
		kind, ok := result.resolveResourceOrKind(gone.GroupResource().String())
		if !ok || slices.ContainsFunc(result.resources[gone.GroupVersion()], hasSameName) {
			return Kind{}, &NoKindError{Resource: gone.Resource, Group: gone.Group}
		}
		return kind, nil
	})
	return kind.GVK, err == nil
}

// hasOtherVersion asks the server, by one small request, whether it has the API
// group of gv in another version. It returns false if the request fails.
func (c *discoveryCache) hasOtherVersion(ctx context.Context, gv schema.GroupVersion) bool {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	client, err := c.newDiscoveryClient()
	if err != nil {
		return false
	}

	var group metav1.APIGroup
	if client.RESTClient().Get().AbsPath("apis", gv.Group).Do(ctx).Into(&group) != nil {
		// This request only tries to explain a "not found" that an informer has
		// got, and the informer reports that error.
		return false
	}
	return slices.ContainsFunc(group.Versions, func(v metav1.GroupVersionForDiscovery) bool {
		return v.Version != gv.Version
	})
}

// IsGone returns true if the server has a kind in no version, and false if in
// doubt. It first runs a full discovery, unless the kept result is newer than
// the interval. It implements connection.Discovery.
func (c *discoveryCache) IsGone(
	ctx context.Context, gvr schema.GroupVersionResource, gvk schema.GroupVersionKind,
) bool {
	if _, stable := lookupBuiltInKind(gvk); stable {
		return false
	}

	result := c.current.Load()
	if result == nil || time.Since(result.fetched) >= c.interval {
		fresh, err := c.refresh(ctx, result)
		if err != nil {
			return false
		}
		result = fresh
	}

	// A group that has not answered may still have the kind.
	for failed := range result.failed {
		if failed.Group == gvr.Group {
			return false
		}
	}
	return !result.hasName(gvr)
}

// maxDiscoveryBytes limits the total size of the responses in one discovery. It
// is enough for 20,000 custom resources.
const maxDiscoveryBytes = 16 << 20

// newDiscoveryClient returns a client for one discovery.
func (c *discoveryCache) newDiscoveryClient() (*discovery.DiscoveryClient, error) {
	limited := bounded.Client(c.http, maxDiscoveryBytes)

	// The Client's CheckRedirect refuses a redirect to another host by passing it
	// on as the response. Turn that into an error that names the target.
	limited.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		if c.http.CheckRedirect(next, via) == nil {
			return nil
		}
		target := connection.RedactURL(next.URL.String())
		return errors.New("a redirect that is not followed, to " + target)
	}

	client, err := discovery.NewDiscoveryClientForConfigAndClient(c.config, limited)
	if err != nil {
		return nil, fmt.Errorf("kube: %w", err)
	}
	return client, nil
}

// discoveryRequest names a discovery in errors.
var discoveryRequest = connection.Request{Verb: "discover", What: "what the server serves"}

var errNoGroups = errors.New("the server serves no API group")

// discoveryError returns the error for a failed discovery.
func discoveryError(err error) *watcherr.Error {
	if long, ok := errors.AsType[*bounded.TooLongError](err); ok {
		return &watcherr.Error{
			Type:    watcherr.Malformed,
			Message: discoveryRequest.String() + ": " + long.Error() + "; is this an API server?",
			Err:     long,
		}
	}

	// errors.AsType cannot be used here, because APIStatus is not an error type.
	var api apierrors.APIStatus
	if !errors.As(err, &api) {
		return discoveryRequest.TransportError(err)
	}

	refused := discoveryRequest.StatusError(api.Status())
	refused.Err = err
	return refused
}
