package kube

import (
	"cmp"
	"context"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// SourceOptions select the objects of a Source. The zero value selects all objects of the
// kind.
type SourceOptions struct {
	// Namespace; "" means all. It is ignored for cluster-scoped kinds.
	Namespace string
	// LabelSelector and FieldSelector in the API's text form; "" selects all.
	LabelSelector string
	FieldSelector string
	// DropManagedFields removes metadata.managedFields, often half of an object. Do not set it
	// if you use client-go's Extract functions: the next Apply would erase fields.
	DropManagedFields bool
	// MaxObject limits the bytes of one object; 0 means 16 MiB.
	MaxObject int
	// AnyVersion continues with another version of the kind if the server removes
	// this one. Objects that do not change keep the form of the old version. So only JSON can
	// be decoded, and a kind in an alpha or beta version is read in JSON.
	AnyVersion bool
	// JSON asks for JSON instead of protobuf. Go types without generated code need it for
	// built-in kinds. Custom resources are always in JSON.
	JSON bool
	// MetadataOnly asks for objects as metav1.PartialObjectMetadata. A server that cannot
	// do that sends whole objects.
	MetadataOnly bool
}

// For returns o with the wire format for objects that are decoded into t, which is not a pointer
// type. Generated API types get protobuf, and metav1.PartialObjectMetadata gets only metadata. All
// other types, such as unstructured.Unstructured, get JSON, which has all fields of the server.
func (o SourceOptions) For(t reflect.Type) SourceOptions {
	o.JSON = o.JSON || !hasOwnUnmarshal(t)
	o.MetadataOnly = o.MetadataOnly || t == reflect.TypeFor[metav1.PartialObjectMetadata]()
	return o
}

// Source lists and watches the objects of one kind. It implements watch.Source.
type Source struct {
	client         *Client
	kind           atomic.Pointer[Kind] // its version changes with AnyVersion
	namespace      string
	options        SourceOptions
	reading        wire.Options
	secrets        bool // the objects are Secrets
	selection      parsedSelectors
	jsonOnly       atomic.Bool              // the server refused protobuf or metadata only
	readable       atomic.Bool              // an object was read, so the encoding works
	fallback       atomic.Pointer[fallback] // the last one, or nil
	lists, watches plainRequestFallback
}

var _ watch.Source = (*Source)(nil)

// Source returns the Source of a kind. It sends nothing.
func (c *Client) Source(kind Kind, o SourceOptions) *Source {
	s := &Source{
		client:    c,
		options:   o,
		selection: parseSelection(o),
		secrets:   kind.GVK.Group == "" && kind.GVK.Kind == "Secret",
		reading:   wire.Options{MaxObject: o.MaxObject, KeepManagedFields: !o.DropManagedFields},
	}
	if kind.Protobuf && !o.MetadataOnly {
		s.reading.Kind = kind.GVK.Kind
	}
	if kind.Namespaced {
		s.namespace = o.Namespace
	}
	s.kind.Store(&kind)
	s.jsonOnly.Store(o.AnyVersion && (strings.Contains(kind.GVR.Version, "alpha") || strings.Contains(kind.GVR.Version, "beta")))
	return s
}

// Kind returns the kind that is read.
func (s *Source) Kind() Kind { return *s.kind.Load() }

// resourcePath is the path of a kind's collection.
func resourcePath(kind Kind, namespace string) string {
	segments := []string{"", "apis", kind.GVR.Group, kind.GVR.Version}
	if kind.GVR.Group == "" {
		segments = []string{"", "api", kind.GVR.Version}
	}
	if namespace != "" {
		segments = append(segments, "namespaces", namespace)
	}
	return strings.Join(append(segments, kind.GVR.Resource), "/")
}

// String returns the selection in words: `pods in namespace "default"`.
func (s *Source) String() string {
	kind := s.Kind()
	switch {
	case s.namespace != "":
		return kind.String() + " in namespace " + strconv.Quote(s.namespace)
	case kind.Namespaced:
		return kind.String() + " in all namespaces"
	}
	return kind.String()
}

// List opens a list, or one page of it. It returns a *watch.Error if the request fails, or the
// cause of ctx.
func (s *Source) List(ctx context.Context, o watch.ListOptions) (watch.ListStream, error) {
	b, err := s.openWithVersionFallback(ctx, "list", s.listParameters(o))
	if err != nil {
		return nil, err
	}
	if s.partition() == nil {
		return newListStream(b, s.reading), nil
	}
	return partitionFilteredList{newListStream(b, s.reading), s.partition()}, nil
}

// Watch opens a watch. It returns a *watch.Error if the request fails, or the cause of ctx.
func (s *Source) Watch(ctx context.Context, o watch.WatchOptions) (watch.Stream, error) {
	b, err := s.openWithVersionFallback(ctx, "watch", s.watchParameters(o))
	if err != nil {
		return nil, err
	}
	if s.partition() == nil {
		return newWatchStream(b, s.reading), nil
	}
	return &partitionFilteredWatch{newWatchStream(b, s.reading), s.partition(), o.SendInitialEvents}, nil
}

// partition returns the part of the namespaces that is read, or nil for all.
func (s *Source) partition() *namespaceHashRange {
	if !s.Kind().Namespaced {
		return nil
	}
	return s.client.partition
}

const (
	acceptJSON = wire.ContentTypeJSON
	acceptBoth = wire.ContentTypeProtobuf + "," + wire.ContentTypeJSON
)

// openWithVersionFallback opens a request. If the server does not have the version of the kind, open
// looks for another version.
func (s *Source) openWithVersionFallback(ctx context.Context, verb string, parameters url.Values) (*responseBody, error) {
	r := requestInfo{verb, s.String()}
	kind := s.Kind()
	b, err := s.openWithPlainFallback(ctx, r, kind, parameters)
	missing, ok := err.(*watch.Error)
	if !ok || missing.Type != watch.ErrorNotFound || kind.GVR.Group == "" {
		return b, err
	}
	other, found := s.client.findOtherServedVersion(ctx, kind)
	switch {
	case !found:
		return nil, err
	case s.options.AnyVersion:
		s.kind.Store(&other)
		return s.openWithPlainFallback(ctx, r, other, parameters)
	}
	why := &NoKindError{Resource: kind.GVR.Resource, Group: kind.GVR.Group, Version: kind.GVR.Version, Served: other.GVR.Version}
	missing.Message, missing.Err = r.String()+": "+why.Error(), why
	return nil, missing
}

// openWithPlainFallback opens a request with its optional parts, or without them if only that works.
func (s *Source) openWithPlainFallback(ctx context.Context, r requestInfo, kind Kind, parameters url.Values) (*responseBody, error) {
	if wrong := content.IsPathSegmentName(s.namespace); len(wrong) > 0 {
		return nil, &watch.Error{
			Type:    watch.ErrorInvalid,
			Message: r.String() + ": the namespace " + strings.Join(wrong, ", "),
		}
	}
	send := func(parameters url.Values, accept string) (*responseBody, error) {
		target := *s.client.base
		target.Path += resourcePath(kind, s.namespace)
		target.RawQuery = parameters.Encode()
		b, err := s.client.getResponseBody(ctx, r, &target, accept)
		if code := statusCode(err); accept != acceptJSON && (code == 406 || code == 415) {
			s.jsonOnly.Store(true)
			b, err = s.client.getResponseBody(ctx, r, &target, acceptJSON)
		}
		if err == nil {
			b.source = s
		}
		return b, err
	}
	f, accept := &s.lists, s.acceptHeader(kind, r.verb)
	if r.verb == "watch" {
		f = &s.watches
	}
	partial := parameters.Has("sendInitialEvents") || parameters.Has("continue") // the reflector falls back
	last, plainAccept := s.fallback.Load(), accept
	if last != nil && last.json {
		plainAccept = acceptJSON
	}
	if last != nil && time.Now().Before(last.until) && !partial {
		return send(withoutOptionalParameters(parameters), plainAccept)
	}
	b, err := send(parameters, accept)
	if !partial && f.shouldTryPlain(err, last != nil) {
		outage := statusCode(err) == 0 || statusCode(err) > 500
		if !s.readable.Load() && !(outage && s.options.MetadataOnly) {
			plainAccept = acceptJSON
		}
		plain, plainErr := send(withoutOptionalParameters(parameters), plainAccept)
		if plainErr != nil {
			return nil, cmp.Or(context.Cause(ctx), err)
		}
		f.failures.Store(0)
		if b, err = send(parameters, accept); err != nil { // else an outage has just ended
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
func (s *Source) acceptHeader(kind Kind, verb string) string {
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
	as := metadataKind + "List"
	if verb == "watch" {
		as = metadataKind
	}
	return strings.ReplaceAll(whole+",", ",", ";as="+as+";g=meta.k8s.io;v=v1,") + whole
}

// metadataKind is the kind that objects name under MetadataOnly.
const metadataKind = "PartialObjectMetadata"

// listParameters are the query parameters of a list. The server refuses a resourceVersion
// beside a continue token.
func (s *Source) listParameters(o watch.ListOptions) url.Values {
	q := s.selectorParameters()
	if o.Limit > 0 {
		q.Set("limit", strconv.FormatInt(o.Limit, 10))
	}
	switch {
	case o.Continue != "":
		q.Set("continue", o.Continue)
	case o.ResourceVersion != "":
		q.Set("resourceVersion", o.ResourceVersion)
		if o.Limit > 0 { // without a limit it is the default
			q.Set("resourceVersionMatch", "NotOlderThan")
		}
	}
	return q
}

// watchParameters are the query parameters of a watch.
func (s *Source) watchParameters(o watch.WatchOptions) url.Values {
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
		seconds := (o.Timeout + time.Second - 1) / time.Second // 0 would be the server's choice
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
	if partition := s.partition(); partition != nil {
		q.Set("shardSelector", partition.selector())
	}
	return q
}
