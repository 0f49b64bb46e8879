package listwatch

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Source lists and watches the objects of one kind. It implements protocol.Source.
type Source struct {
	*Selection
	client *kube.Client
	// connection is a copy of the client's, so that NewUnlimited can replace its
	// rate limiter.
	connection connection.Connection
	// confirmed is set, for an optional kind, from when the server has shown that
	// it has the kind until it refuses a request.
	confirmed  atomic.Bool
	reading    wire.Options
	secrets    bool // the objects are Secrets
	configMaps bool // the objects are ConfigMaps

	// jsonOnly makes requests ask for whole objects in JSON, for example because
	// the server has refused protobuf or metadata.
	jsonOnly atomic.Bool
	// readable is set once an object has been read, which proves that the encoding
	// works.
	readable atomic.Bool
	// fallback is the last fallback to plain requests, or nil. It may have expired.
	fallback atomic.Pointer[fallback]
	// slowDiscoveries counts the discoveries that have exceeded their time limit.
	slowDiscoveries atomic.Int32
	lists, watches  plainRequestFallback
}

var _ protocol.Source = (*Source)(nil)

// New returns the Source of a kind. It sends nothing.
func New(c *kube.Client, kind kube.Kind, o Options) *Source {
	s := &Source{
		Selection:  NewSelection(kind, o),
		client:     c,
		connection: *opaque.Unwrap(c),
		secrets:    kind.GVK.Group == "" && kind.GVK.Kind == "Secret",
		configMaps: kind.GVK.Group == "" && kind.GVK.Kind == "ConfigMap",
		reading:    wire.Options{MaxObject: o.MaxObject, KeepManagedFields: !o.DropManagedFields},
	}
	if kind.Protobuf && !s.options.MetadataOnly {
		s.reading.Kind = kind.GVK.Kind
	}

	// An alpha or beta version may be removed, and only JSON can be decoded across
	// versions.
	version := kind.GVR.Version
	isPrerelease := strings.Contains(version, "alpha") || strings.Contains(version, "beta")
	s.jsonOnly.Store(o.AnyVersion && isPrerelease)
	return s
}

// NewUnlimited is like New, but its lists do not wait for the client's rate limit.
func NewUnlimited(c *kube.Client, kind kube.Kind, o Options) *Source {
	s := New(c, kind, o)
	s.connection.Limiter = flowcontrol.NewFakeAlwaysRateLimiter()
	return s
}

// Within tells a new Source that its informer has only some named namespaces.
// The Source then covers no others, and its name says so. None means no limit.
// Within returns s.
func (s *Source) Within(namespaces []string) *Source {
	s.namespaces = slices.Sorted(slices.Values(namespaces))
	return s
}

// InNamespace implements informer.DivisibleSource.
func (s *Source) InNamespace(namespace string) protocol.Source { return s.inNamespace(namespace) }

// Empty implements informer.DivisibleSource.
func (s *Source) Empty() protocol.Source {
	o := Narrow(s.options, watch.Key{Name: "hark-checks-its-rights"}, "")
	o.Optional = s.options.Optional
	return s.withOptions(o)
}

func (s *Source) inNamespace(namespace string) *Source {
	o := s.options
	o.Namespace = namespace
	return s.withOptions(o)
}

// withOptions returns a Source with other options. The two share their kind, so
// if one discovers another version, both use it.
func (s *Source) withOptions(o Options) *Source {
	narrowed := New(s.client, s.Kind(), o)
	narrowed.kind = s.kind
	return narrowed
}

// resourcePath is the path of a kind's collection.
func resourcePath(kind kube.Kind, namespace string) string {
	segments := []string{"", "apis", kind.GVR.Group, kind.GVR.Version}
	if kind.GVR.Group == "" {
		segments = []string{"", "api", kind.GVR.Version}
	}
	if namespace != "" {
		segments = append(segments, "namespaces", namespace)
	}
	return strings.Join(append(segments, kind.GVR.Resource), "/")
}

// List opens a list, or one page of it. It returns a *watch.Error if the
// request fails, or the cause of ctx.
func (s *Source) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	request := connection.Request{Verb: "list", SkipRateLimit: o.SkipRateLimit}
	b, err := s.openWithVersionFallback(ctx, request, s.listParameters(o))
	if err != nil {
		return nil, err
	}
	return newListStream(b, s.reading), nil
}

// Watch opens a watch. It returns a *watch.Error if the request fails, or the
// cause of ctx.
func (s *Source) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	b, err := s.openWithVersionFallback(ctx, connection.Request{Verb: "watch"}, s.watchParameters(o))
	if err != nil {
		return nil, err
	}
	return newWatchStream(b, s.reading), nil
}

const (
	acceptJSON = wire.ContentTypeJSON
	acceptBoth = wire.ContentTypeProtobuf + "," + wire.ContentTypeJSON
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

// acceptHeader returns the Accept header of a request.
func (s *Source) acceptHeader(kind kube.Kind, verb string) string {
	if s.jsonOnly.Load() {
		return acceptJSON
	}

	whole := acceptJSON
	if kind.Protobuf && !s.options.JSON {
		whole = acceptBoth
	}
	if !s.options.MetadataOnly {
		return whole
	}

	// Ask for the metadata in each media type first, and then for whole objects,
	// in case the server cannot convert them.
	as := metadataKind + "List"
	if verb == "watch" {
		as = metadataKind
	}
	return strings.ReplaceAll(whole+",", ",", ";as="+as+";g=meta.k8s.io;v=v1,") + whole
}

// metadataKind is the kind that objects name under MetadataOnly.
const metadataKind = "PartialObjectMetadata"

// listParameters are the query parameters of a list. The server refuses a
// resourceVersion beside a continue token.
func (s *Source) listParameters(o protocol.ListOptions) url.Values {
	q := s.selectorParameters()
	if o.Limit > 0 {
		q.Set("limit", strconv.FormatInt(o.Limit, 10))
	}

	switch {
	case o.Continue != "":
		q.Set("continue", o.Continue)
	case o.Exact:
		q.Set("resourceVersion", o.ResourceVersion)
		q.Set("resourceVersionMatch", "Exact")
	case o.ResourceVersion != "":
		q.Set("resourceVersion", o.ResourceVersion)

		// Without a limit, NotOlderThan is the default.
		if o.Limit > 0 {
			q.Set("resourceVersionMatch", "NotOlderThan")
		}
	}
	return q
}

// watchParameters are the query parameters of a watch.
func (s *Source) watchParameters(o protocol.WatchOptions) url.Values {
	q := s.selectorParameters()
	q.Set("watch", "1")
	q.Set("allowWatchBookmarks", "true")

	if o.ResourceVersion != "" {
		q.Set("resourceVersion", o.ResourceVersion)
	}
	if o.SendInitialEvents {
		q.Set("sendInitialEvents", "true")
		q.Set("resourceVersionMatch", "NotOlderThan")
	}
	if o.Timeout > 0 {
		// Round up, because 0 would leave the timeout to the server.
		seconds := (o.Timeout + time.Second - 1) / time.Second
		q.Set("timeoutSeconds", strconv.FormatInt(int64(seconds), 10))
	}
	return q
}

func (s *Source) selectorParameters() url.Values {
	q := url.Values{}
	if s.options.LabelSelector != "" {
		q.Set("labelSelector", s.options.LabelSelector)
	}
	if s.options.FieldSelector != "" {
		q.Set("fieldSelector", s.options.FieldSelector)
	}
	return q
}
