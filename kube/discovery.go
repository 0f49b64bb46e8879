package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/kube/internal/bounded"
	"github.com/gocampus/hark/watch"
)

// discoveryCache has the kinds that the server serves.
type discoveryCache struct {
	config   *rest.Config
	http     *http.Client
	timeout  time.Duration // of one discovery
	interval time.Duration // between discoveries that unknown kinds cause

	// turn is a lock that allows one discovery at a time. It is a channel, so that
	// the wait for it can end with a context.
	turn chan struct{}
	// current is the newest result, or nil before the first full discovery.
	current atomic.Pointer[discoveryResult]
}

// discoveryResult is the result of one discovery. It does not change.
type discoveryResult struct {
	fetched   time.Time
	mapper    meta.RESTMapper
	resources map[schema.GroupVersion][]metav1.APIResource
	// shortNames are in the server's order of groups, as kubectl uses them.
	shortNames []shortName
	// failed has the group versions that did not answer, such as an aggregated API
	// whose server is down. Their resources are those of the previous result.
	failed map[schema.GroupVersion]error
}

type shortName struct {
	name     string
	resource schema.GroupResource
}

func newDiscoveryCache(
	config *rest.Config, client *http.Client, timeout, interval time.Duration,
) *discoveryCache {
	return &discoveryCache{
		config:   config,
		http:     client,
		timeout:  timeout,
		interval: interval,
		turn:     make(chan struct{}, 1),
	}
}

// findKind returns the kind that match finds in the current result. If it finds
// nothing, and the result is older than the interval, it asks the server again.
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

// discoverKindInGroup asks only for the kinds of one group and version, unless
// all kinds are known. Other groups may be slow or broken.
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
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	client, err := c.newDiscoveryClient(limited)
	if err != nil {
		return Kind{}, err
	}

	list, err := client.ServerResourcesForGroupVersion(gvk.GroupVersion().String())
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

// refresh returns a result newer than known. Concurrent callers share one
// discovery.
func (c *discoveryCache) refresh(
	ctx context.Context, known *discoveryResult,
) (*discoveryResult, error) {
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-c.turn }()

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

// maxDiscovery limits the bytes of one discovery. It is enough for 20,000
// custom resources.
const maxDiscovery = 16 << 20

// newDiscoveryClient returns a client whose requests end with the context.
func (c *discoveryCache) newDiscoveryClient(ctx context.Context) (*discovery.DiscoveryClient, error) {
	limited := bounded.Client(c.http, maxDiscovery)
	limited.Transport = contextTransport{ctx, limited.Transport}
	limited.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		if c.http.CheckRedirect(next, via) == nil {
			return nil
		}
		return errors.New(
			"a redirect that is not followed, to " + connection.RedactURL(next.URL.String()),
		)
	}

	client, err := discovery.NewDiscoveryClientForConfigAndClient(c.config, limited)
	if err != nil {
		return nil, fmt.Errorf("kube: %w", err)
	}
	return client, nil
}

// contextTransport ends requests with a context. client-go's discovery takes no
// context before 0.37.
type contextTransport struct {
	ctx  context.Context
	next http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t contextTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.next.RoundTrip(r.WithContext(t.ctx))
}

// hasOtherVersion asks the server, by one small request, whether it has the API
// group of gv in another version.
func (c *discoveryCache) hasOtherVersion(ctx context.Context, gv schema.GroupVersion) bool {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	client, err := c.newDiscoveryClient(ctx)
	if err != nil {
		return false
	}

	var group metav1.APIGroup
	if client.RESTClient().Get().AbsPath("apis", gv.Group).Do(ctx).Into(&group) != nil {
		// The caller already has an error to report.
		return false
	}
	return slices.ContainsFunc(group.Versions, func(v metav1.GroupVersionForDiscovery) bool {
		return v.Version != gv.Version
	})
}

// fetch runs a full discovery. known is the previous result, or nil.
func (c *discoveryCache) fetch(
	ctx context.Context, known *discoveryResult,
) (*discoveryResult, error) {
	limited, cancel := context.WithTimeoutCause(ctx, c.timeout, connection.ErrNoAnswer)
	defer cancel()
	client, err := c.newDiscoveryClient(limited)
	if err != nil {
		return nil, err
	}

	groups, lists, err := discovery.ServerGroupsAndResources(client)
	_, unreachable := errors.AsType[*url.Error](err)
	legacyMayWork := !unreachable && !apierrors.IsUnauthorized(err)
	if len(groups) == 0 && legacyMayWork {
		// A proxy may not understand aggregated discovery.
		client.UseLegacyDiscovery = true
		groups, lists, err = discovery.ServerGroupsAndResources(client)
	}

	// Groups that have failed do not make the others unusable.
	failed, partial := discovery.GroupDiscoveryFailedErrorGroups(err)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case limited.Err() != nil:
		return nil, discoveryRequest.TimeoutError(c.timeout)
	case err != nil && !partial:
		return nil, discoveryError(err)
	case len(groups) == 0:
		return nil, discoveryError(errNoGroups)
	}
	return newDiscoveryResult(groups, lists, failed, known), nil
}

var discoveryRequest = connection.Request{Verb: "discover", What: "what the server serves"}

var errNoGroups = errors.New("the server serves no API group")

func newDiscoveryResult(
	groups []*metav1.APIGroup,
	lists []*metav1.APIResourceList,
	failed map[schema.GroupVersion]error,
	known *discoveryResult,
) *discoveryResult {
	e := &discoveryResult{
		fetched:   time.Now(),
		resources: make(map[schema.GroupVersion][]metav1.APIResource, len(lists)),
		failed:    failed,
	}

	for _, list := range lists {
		if gv, err := schema.ParseGroupVersion(list.GroupVersion); err == nil {
			e.resources[gv] = list.APIResources
		}
	}

	// A group that has not answered keeps the resources that it had before.
	for gv := range failed {
		if known != nil && len(e.resources[gv]) == 0 {
			e.resources[gv] = known.resources[gv]
		}
	}

	e.buildMapper(groups)
	return e
}

// buildMapper builds the mapper and the short names in the server's order of
// groups.
func (e *discoveryResult) buildMapper(groups []*metav1.APIGroup) {
	byGroup := make([]*restmapper.APIGroupResources, 0, len(groups))
	for _, group := range groups {
		g := &restmapper.APIGroupResources{
			Group:              *group,
			VersionedResources: map[string][]metav1.APIResource{},
		}
		for _, version := range group.Versions {
			gv := schema.GroupVersion{Group: group.Name, Version: version.Version}
			if resources, ok := e.resources[gv]; ok {
				g.VersionedResources[version.Version] = resources
				e.addShortNames(gv, resources)
			}
		}
		byGroup = append(byGroup, g)
	}
	e.mapper = restmapper.NewDiscoveryRESTMapper(byGroup)
}

func (e *discoveryResult) addShortNames(gv schema.GroupVersion, resources []metav1.APIResource) {
	for _, resource := range resources {
		for _, name := range resource.ShortNames {
			target := gv.WithResource(resource.Name).GroupResource()
			e.shortNames = append(e.shortNames, shortName{name, target})
		}
	}
}

// expandShortName replaces a short name by the name of the resource.
func (e *discoveryResult) expandShortName(r schema.GroupVersionResource) schema.GroupVersionResource {
	// The real name of a resource takes precedence over another's short name.
	if e.hasName(r) {
		return r
	}

	name := strings.ToLower(r.Resource)
	for _, s := range e.shortNames {
		if s.name == name && (r.Group == "" || strings.HasPrefix(s.resource.Group, r.Group)) {
			return s.resource.WithVersion(r.Version)
		}
	}
	return r
}

// hasName reports whether a resource has r's plural or singular name, in any
// version. An empty group matches all groups.
func (e *discoveryResult) hasName(r schema.GroupVersionResource) bool {
	name := strings.ToLower(r.Resource)
	for gv, resources := range e.resources {
		if r.Group != "" && r.Group != gv.Group {
			continue
		}
		for i := range resources {
			if resources[i].Name == name || singularName(&resources[i]) == name {
				return true
			}
		}
	}
	return false
}

// singularName returns a resource's singular name. Some aggregated servers
// leave it out.
func singularName(resource *metav1.APIResource) string {
	return cmp.Or(resource.SingularName, strings.ToLower(resource.Kind))
}

// kindOf returns a kind, by default in its preferred version. The mapper also
// returns resources that the server does not have, such as that of a list kind.
// For these ok is false.
func (e *discoveryResult) kindOf(kind schema.GroupKind, versions ...string) (Kind, bool) {
	mapping, err := e.mapper.RESTMapping(kind, versions...)
	if err != nil {
		return Kind{}, false
	}

	for _, resource := range e.resources[mapping.Resource.GroupVersion()] {
		if resource.Name == mapping.Resource.Resource {
			return newKind(mapping.Resource.GroupVersion(), &resource), true
		}
	}
	return Kind{}, false
}

func newKind(gv schema.GroupVersion, resource *metav1.APIResource) Kind {
	watchable := slices.Contains(resource.Verbs, "list") &&
		slices.Contains(resource.Verbs, "watch")
	return Kind{
		GVR:        gv.WithResource(resource.Name),
		GVK:        gv.WithKind(resource.Kind),
		Singular:   singularName(resource),
		Namespaced: resource.Namespaced,
		Protobuf:   hasProtobuf(gv.WithKind(resource.Kind)),
		Watchable:  watchable,
	}
}

// failedGroupsError returns an error that names the API groups that did not
// answer, or nil.
func (e *discoveryResult) failedGroupsError() error {
	if len(e.failed) == 0 {
		return nil
	}
	return &discovery.ErrGroupDiscoveryFailed{Groups: maps.Clone(e.failed)}
}

// discoveryError returns the error for a failed discovery.
func discoveryError(err error) *watch.Error {
	if long, ok := errors.AsType[*bounded.TooLongError](err); ok {
		return &watch.Error{
			Type:    watch.ErrorMalformed,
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
