package listwatch

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/informer/reflector/restore"
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/internal/writes"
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

// Client returns the client that has made the Source.
func (s *Source) Client() *kube.Client { return s.client }

// Writes returns the hub that has the writes of the Source's client.
func (s *Source) Writes() *writes.Hub { return s.connection.Writes }

// Restores returns the notifier that the informers of the Source's client share.
func (s *Source) Restores() *restore.Notifier { return s.connection.Restores }
