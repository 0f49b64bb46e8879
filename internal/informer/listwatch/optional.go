package listwatch

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// GuessKind returns a kind that the server has not confirmed. A Source with SourceOptions.Optional replaces it.
func GuessKind(gvk schema.GroupVersionKind) kube.Kind {
	resource, singular := meta.UnsafeGuessKindToResource(gvk)
	return kube.Kind{GVK: gvk, GVR: resource, Singular: singular.Resource, Namespaced: true, Watchable: true}
}

// GuessResource is like GuessKind for a type of which only resource and group are known. The version may be "".
func GuessResource(gvr schema.GroupVersionResource) kube.Kind {
	return kube.Kind{GVK: gvr.GroupVersion().WithKind(""), GVR: gvr, Namespaced: true, Watchable: true}
}

// discoverKind asks the server for the optional kind.
func (s *Source) discoverKind(ctx context.Context) (kube.Kind, error) {
	known := s.Kind()
	if known.GVK.Kind == "" {
		return s.resolveResource(ctx, known.GVR)
	}
	kind, err := s.client.DiscoverKind(ctx, known.GVK)
	if _, isMissing := errors.AsType[*kube.NoKindError](err); isMissing && s.options.AnyVersion {
		if other, found := s.findOtherVersion(ctx, known); found {
			return other, nil
		}
	}
	return kind, err
}

// resolveResource finds the kind of GuessResource. The kinds of a group that does not answer are not missing.
func (s *Source) resolveResource(ctx context.Context, gvr schema.GroupVersionResource) (kube.Kind, error) {
	name := gvr.GroupResource().String()
	if gvr.Version != "" {
		name = gvr.Resource + "." + gvr.Version + "." + gvr.Group
	}
	kind, err := s.client.Resolve(ctx, name)
	missing, isMissing := errors.AsType[*kube.NoKindError](err)
	if !isMissing {
		return kind, err
	}
	failed, _ := discovery.GroupDiscoveryFailedErrorGroups(missing.Err)
	for version, reason := range failed {
		if version.Group == gvr.Group {
			return kind, &watch.Error{Type: watch.ErrorUnavailable, Code: 503, Message: "discover " + version.String() + ": " + reason.Error()}
		}
	}
	return kind, err
}

// openOptional opens a request for a kind that may come and go. It asks for the kind first, unless the last request
// has found that. A server answers 403 for a missing kind too, if the user has no rights for it.
func (s *Source) openOptional(ctx context.Context, r connection.Request, parameters url.Values) (*responseBody, error) {
	if !s.confirmed.Load() {
		kind, err := s.discoverKind(ctx)
		if missing, ok := errors.AsType[*kube.NoKindError](err); ok {
			return nil, &watch.Error{Type: watch.ErrorNotFound, Message: r.String() + ": " + missing.Error(), Err: missing}
		}
		if failure, ok := errors.AsType[*watch.Error](err); ok && failure.Type == watch.ErrorForbidden {
			marked := *failure
			marked.Err = errors.Join(protocol.ErrDiscovery, failure.Err)
			return nil, &marked
		}
		if err != nil {
			return nil, err
		}
		s.kind.Store(&kind)
		s.confirmed.Store(true)
	}
	b, err := s.openWithPlainFallback(ctx, r, s.Kind(), parameters)
	if code := statusCode(err); code == 403 || code == 404 {
		s.confirmed.Store(false)
	}
	return b, err
}

// The pauses of AwaitKind. The server may serve a kind a moment after the change of its definition.
const (
	firstKindPause = 100 * time.Millisecond
	// maxKindPause applies if the definitions cannot be watched, and to kinds without one.
	maxKindPause = 15 * time.Second
)

// AwaitKind asks the server for a missing kind until it has it. It asks at once when a definition of the kind's
// group changes, if it may watch these. It returns only the cause of ctx as an error.
func AwaitKind(ctx context.Context, client *kube.Client, gvk schema.GroupVersionKind) (kube.Kind, error) {
	return awaitKind(ctx, client, gvk.Group, func(ctx context.Context) (kube.Kind, error) { return client.DiscoverKind(ctx, gvk) })
}

func awaitKind(ctx context.Context, client *kube.Client, group string, discover func(context.Context) (kube.Kind, error)) (kube.Kind, error) {
	changed := make(chan struct{}, 1)
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if strings.Contains(group, ".") {
		watching.Go(func() { watchDefinitions(ctx, client, group, changed) })
	}
	pause := time.Second
	for {
		select {
		case <-changed:
			pause = firstKindPause
		case <-time.After(pause):
			pause = min(2*pause, maxKindPause)
		case <-ctx.Done():
			return kube.Kind{}, context.Cause(ctx)
		}
		if kind, err := discover(ctx); err == nil {
			return kind, nil
		}
	}
}

// watchDefinitions signals each definition of a group and each change of one, until ctx ends or the server refuses.
// The name of a definition is not known before the kind is, so it watches the metadata of all.
func watchDefinitions(ctx context.Context, client *kube.Client, group string, changed chan<- struct{}) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	sink := &definitionSink{end: end, found: func(o *wire.Object) {
		if _, of, _ := strings.Cut(o.Key().Name, "."); of == group {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	}}
	definitions := New(client, definitionKind, kube.SourceOptions{MetadataOnly: true, DropManagedFields: true})
	_ = reflector.New(definitions, sink, reflector.Options{OnStatus: sink.stopOnPermanentFailure}).Run(ctx) // AwaitKind also polls
}
