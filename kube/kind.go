package kube

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/view"
)

// Kind is one kind of object, as a server serves it. Kinds are comparable.
type Kind struct {
	GVR schema.GroupVersionResource
	GVK schema.GroupVersionKind
	// Singular is the resource's name for one object: "pod".
	Singular string
	// Namespaced is false for a cluster-scoped kind.
	Namespaced bool
	// Protobuf is true for built-in kinds, which can be read in protobuf.
	Protobuf bool
	// Watchable is true if the kind can be listed and watched. Kinds such as
	// tokenreviews can only be created.
	Watchable bool
}

// String returns the resource as kubectl names it: "pods", "deployments.apps".
func (k Kind) String() string { return k.GVR.GroupResource().String() }

// newKind converts an entry of the server's discovery.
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

// singularName returns a resource's singular name. Some aggregated servers
// leave it out.
func singularName(resource *metav1.APIResource) string {
	return cmp.Or(resource.SingularName, strings.ToLower(resource.Kind))
}

// hasProtobuf reports whether client-go has a generated type that decodes the
// kind from protobuf.
func hasProtobuf(gvk schema.GroupVersionKind) bool {
	object, err := scheme.Scheme.New(gvk)
	return err == nil && protobuf.PlanFor(reflect.TypeOf(object).Elem()).IsObject()
}

// NoKindError is returned if the server does not have a kind. Its text is that
// of kubectl.
type NoKindError struct {
	// Resource, Group and Version are what was asked for. Group and Version may be "".
	Resource, Group, Version string
	// Served is another version in which the server has the kind, or "".
	Served string
	// Err names the API groups that did not answer and may have the kind. It is
	// nil if all answered.
	Err error
}

// Error implements error.
func (e *NoKindError) Error() string {
	text := fmt.Sprintf("the server doesn't have a resource type %q", e.Resource)
	switch {
	case e.Group != "" && e.Version != "":
		text += fmt.Sprintf(" in group %q and version %q", e.Group, e.Version)
	case e.Group != "":
		text += fmt.Sprintf(" in group %q", e.Group)
	case e.Version != "":
		text += fmt.Sprintf(" in version %q", e.Version)
	}

	if e.Served != "" {
		text += fmt.Sprintf(", but in version %q", e.Served)
	}
	if e.Err != nil {
		text += "; " + e.Err.Error()
	}
	return text
}

// Unwrap returns Err.
func (e *NoKindError) Unwrap() error { return e.Err }

// Resolve returns the kind with a name that kubectl accepts: "pods", "po", "Pod",
// "deployments.apps", "deployments.v1.apps", "widgets.example.com".
//
// The Client asks the server for all its kinds once, and keeps the result. For
// an unknown name it asks again, if the result is older than
// Options.RediscoverInterval. The error is a *NoKindError, the reason why
// discovery has failed, or the cause of ctx.
func (c *Client) Resolve(ctx context.Context, arg string) (Kind, error) {
	return c.discovery.findKind(ctx, func(result *discoveryResult) (Kind, error) {
		if kind, ok := result.resolveResourceOrKind(arg); ok {
			return kind, nil
		}
		return Kind{}, result.missingKindError(arg)
	})
}

// KindOf returns the kind of an API type such as appsv1.Deployment. The type
// must be in the client's scheme. It returns the errors of Resolve, and an
// error for an unknown type.
func KindOf[T any](ctx context.Context, c *Client) (Kind, error) {
	gvk, err := c.GVKFor(new(T))
	if err != nil {
		return Kind{}, err
	}
	return c.KindFor(ctx, gvk)
}

// GVKFor returns the kind that the client's scheme has for the type of object,
// which is a pointer to an API type or a View. It does not contact the server.
// It returns an error if the scheme does not have the type.
func (c *Client) GVKFor(object any) (schema.GroupVersionKind, error) {
	if t := reflect.TypeOf(object); isPointerToPointer(t) {
		err := fmt.Errorf("kube: the type argument %s is a pointer: remove the *", t.Elem())
		return schema.GroupVersionKind{}, err
	}

	if view.Is(object) {
		// A view is not in the scheme, so look up the K of its View[K] instead.
		viewType := reflect.Indirect(reflect.ValueOf(object)).Type()
		object = reflect.New(view.KindType(viewType)).Interface()
	}

	known, ok := object.(runtime.Object)
	if !ok {
		return schema.GroupVersionKind{}, fmt.Errorf("kube: %T is not an API type; %s", object, adviceOnGVK)
	}

	kinds, _, err := c.connection().Scheme.ObjectKinds(known)
	if err != nil {
		err = fmt.Errorf("kube: the kind of %T is not known; add it to kube.Options.Scheme, or %s: %w",
			object, adviceOnGVK, err)
		return schema.GroupVersionKind{}, err
	}

	// A type may be registered under several kinds. Take the first.
	return kinds[0], nil
}

const adviceOnGVK = "name its kind with Options.GVK for a controller, " +
	"with OfKind for a watch, or in the call of informer.Select"

func isPointerToPointer(t reflect.Type) bool {
	return t != nil && t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Pointer
}

// KindFor returns the kind with a GroupVersionKind. It returns the errors of
// Resolve.
//
// A stable built-in kind, such as Pod, needs no request. For another kind,
// KindFor asks the server for that group and version alone, unless the Client
// has already discovered all kinds. It falls back on the discovery of all kinds
// if that finds nothing, or if gvk has no version.
func (c *Client) KindFor(ctx context.Context, gvk schema.GroupVersionKind) (Kind, error) {
	if kind, ok := lookupBuiltInKind(gvk); ok {
		return kind, nil
	}
	if kind, ok := c.discovery.discoverKindInGroup(ctx, gvk); ok {
		return kind, nil
	}

	// Only now use the discovery of all groups, some of which may be slow.
	return c.discovery.findKind(ctx, func(result *discoveryResult) (Kind, error) {
		if kind, ok := result.kindOf(gvk.GroupKind(), gvk.Version); ok {
			return kind, nil
		}
		return Kind{}, &NoKindError{
			Resource: gvk.Kind,
			Group:    gvk.Group,
			Version:  gvk.Version,
			Err:      result.failedGroupsError(),
		}
	})
}

// DiscoverKind is like KindFor, but always asks the server, by one request for
// the group and version. So it notices a CRD that was just added or removed.
func (c *Client) DiscoverKind(ctx context.Context, gvk schema.GroupVersionKind) (Kind, error) {
	return c.discovery.discoverKind(ctx, gvk)
}
