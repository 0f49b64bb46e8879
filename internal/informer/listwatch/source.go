package listwatch

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/informer/reflector/restore"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Source lists and watches the objects of one kind. Both are GET requests for
// the same collection:
//
//	/api/v1/namespaces/default/pods?limit=500
//	/api/v1/namespaces/default/pods?watch=1&resourceVersion=7
//
// The reflector decides when to send which, through protocol.Source. The Source
// keeps no objects and no resourceVersion. It remembers what it has learned
// about the server: which forms of a request work, and in which version the
// kind is served. It is safe for concurrent use.
type Source struct {
	*Selection
	client *kube.Client
	// connection is a copy of the client's, so that its rate limiter can be
	// replaced.
	connection connection.Connection

	// How objects are read. New sets these fields.
	readOptions     wire.Options
	readsSecrets    bool // the objects are Secrets
	readsConfigMaps bool // the objects are ConfigMaps

	// jsonOnly makes requests ask for whole objects in JSON, for example because
	// the server refused protobuf or metadata. Once set, it stays set.
	jsonOnly atomic.Bool
	// hasReadObject is set by the first object, which proves that the encoding
	// works.
	hasReadObject atomic.Bool

	// fallback is the last decision to leave out optional parameters, or nil: see
	// fallback.go. It may have expired.
	fallback atomic.Pointer[fallback]
	// lists and watches record how the requests with these parameters have fared,
	// which decides when the next fallback is tried.
	lists, watches requestHistory

	// confirmed is used only with Options.Optional. It is set when discovery or a
	// successful request shows that the server has the kind, and cleared by a 403
	// or 404. While it is not set, discovery precedes each request.
	confirmed atomic.Bool
	// slowDiscoveries counts the discoveries that exceeded their time limit,
	// which grows with this number: see limitDiscovery.
	slowDiscoveries atomic.Int32

	// discoveries is shared with the Sources of the kind's other namespaces.
	discoveries *sharedDiscovery
	// outdatedDiscoveries is how many of those had begun when the last request of
	// this Source returned.
	outdatedDiscoveries atomic.Int64
}

var _ protocol.Source = (*Source)(nil)

// New returns the Source of a kind. It sends nothing.
func New(c *kube.Client, kind kube.Kind, o Options) *Source {
	s := &Source{
		Selection:       NewSelection(kind, o),
		client:          c,
		discoveries:     &sharedDiscovery{lock: make(chan struct{}, 1)},
		connection:      *opaque.Unwrap(c),
		readsSecrets:    kind.GVK.Group == "" && kind.GVK.Kind == "Secret",
		readsConfigMaps: kind.GVK.Group == "" && kind.GVK.Kind == "ConfigMap",
		readOptions:     wire.Options{MaxObject: o.MaxObject, KeepManagedFields: !o.DropManagedFields},
	}

	// Let the reader reject events of another kind. With MetadataOnly it cannot,
	// because the events then name PartialObjectMetadata.
	if kind.Protobuf && !s.options.MetadataOnly {
		s.readOptions.Kind = kind.GVK.Kind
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

// WithOwnLimiter gives the Source of an informer's watch a rate limit of its own,
// unless the client has an explicit RateLimiter, and returns s. Otherwise hundreds
// of watches would wait for each other's lists after a brief fault. It must be
// called before the Source is shared.
func (s *Source) WithOwnLimiter() *Source {
	s.connection.Limiter = connection.NewLimiter(s.connection.Config)
	return s
}

// Within tells a Source that its informer caches only the named namespaces, and
// returns s. That changes the answers of Covers and Name, but not the requests:
// the informer narrows those by InNamespace. An empty slice means no limit.
// Within takes no lock, so it must be called before the Source is shared.
func (s *Source) Within(namespaces []string) *Source {
	s.namespaces = slices.Sorted(slices.Values(namespaces))
	return s
}

// InNamespace returns the same selection in one namespace. It implements
// informer.DivisibleSource.
func (s *Source) InNamespace(namespace string) protocol.Source {
	return s.inNamespace(namespace).WithOwnLimiter()
}

// Empty returns a source that needs the same RBAC permissions, but selects only
// a name that no object is likely to have. An informer that needs no objects at
// the moment watches it, to notice missing permissions all the same. It
// implements informer.DivisibleSource.
func (s *Source) Empty() protocol.Source {
	// RBAC may allow only the name that is selected already, and that has few objects.
	if selector, err := fields.ParseSelector(s.options.FieldSelector); err == nil {
		if _, isNamed := selector.RequiresExactMatch(nameField); isNamed {
			return s.withOptions(s.options)
		}
	}
	o := Narrow(s.options, watch.Key{Name: "hark-checks-its-rights"}, "")

	// Narrow assumes that the kind is known, but here it may still be missing.
	o.Optional = s.options.Optional
	return s.withOptions(o)
}

func (s *Source) inNamespace(namespace string) *Source {
	o := s.options
	o.Namespace = namespace

	narrowed := s.withOptions(o)
	narrowed.discoveries = s.discoveries
	return narrowed
}

// withOptions returns a Source with other options and the same rate limiter.
// The two share their kind, so if one discovers another version, both use it.
func (s *Source) withOptions(o Options) *Source {
	narrowed := New(s.client, s.Kind(), o)
	narrowed.kind = s.kind
	narrowed.connection.Limiter = s.connection.Limiter
	return narrowed
}

// resourcePath returns the path of a kind's collection in a namespace, or in
// all of them for "".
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

// These are the values of connection.Request.Verb. They appear in errors, and
// also tell the functions of this package which type of request they handle.
const (
	verbList   = "list"
	verbWatch  = "watch"
	verbLookup = "look up" // the list of Lookup, which skips the rate limit
)

// List opens a list, or one page of it. It returns a *watcherr.Error if the
// request fails, or the cause of ctx.
func (s *Source) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	request := connection.Request{Verb: verbList, SkipRateLimit: o.VersionOnly, IsRetry: o.IsRetry}
	b, err := s.openWithVersionFallback(ctx, request, s.listParameters(o))
	if err != nil {
		return nil, err
	}
	return newListStream(b, s.readOptions), nil
}

// Watch opens a watch. It returns a *watcherr.Error if the request fails, or the
// cause of ctx.
func (s *Source) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	request := connection.Request{Verb: verbWatch}
	b, err := s.openWithVersionFallback(ctx, request, s.watchParameters(o))
	if err != nil {
		return nil, err
	}
	return newWatchStream(b, s.readOptions), nil
}

// These are the Accept headers for whole objects.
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
	//
	// For JSON alone, the header of a watch becomes
	//
	//	application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json
	as := metadataKind + "List"
	if verb == verbWatch {
		as = metadataKind
	}
	conversion := ";as=" + as + ";g=meta.k8s.io;v=v1"
	metadata := strings.ReplaceAll(whole, ",", conversion+",") + conversion
	return metadata + "," + whole
}

// metadataKind is the kind that objects name under MetadataOnly.
const metadataKind = "PartialObjectMetadata"

// listParameters returns the query parameters of a list. The server refuses a
// resourceVersion beside a continue token.
func (s *Source) listParameters(o protocol.ListOptions) url.Values {
	if s.namespace() == "" && BreaksPages(s.options.FieldSelector) && !o.VersionOnly {
		o.Limit = 0
	}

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

// BreaksPages reports whether kube-apiserver would return wrong pages for a list of all
// namespaces with a field selector. It does so if that selects one namespace. The continue token
// of the first page is then relative to this namespace, but is read as relative to all of them.
// So the later pages silently lack objects, or repeat them.
func BreaksPages(fieldSelector string) bool {
	selector, err := fields.ParseSelector(fieldSelector)
	if err != nil {
		return false
	}
	namespace, _ := selector.RequiresExactMatch(namespaceField)
	return namespace != ""
}

// watchParameters returns the query parameters of a watch.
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

// Client returns the client that was passed to New.
func (s *Source) Client() *kube.Client { return s.client }

// Writes returns the hub that reports the writes of the Source's client, so
// that an informer can show them before its watch delivers them.
func (s *Source) Writes() *writes.Hub { return s.connection.Writes }

// Restores returns the notifier by which the informers of the Source's client
// tell each other that the server was restored from a backup.
func (s *Source) Restores() *restore.Notifier { return s.connection.Restores }
