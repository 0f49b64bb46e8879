package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// A Status is an object whose status is to be written.
type Status struct {
	Key watch.Key

	kind   kube.Kind
	goType reflect.Type
	object *unstructured.Unstructured
}

// NewStatus takes the content of an object, to which typed points. The object must
// have been read from the cache or the server.
func NewStatus(typed any, kind kube.Kind) (*Status, error) {
	fields, err := fieldsOf(typed)
	if err != nil {
		return nil, err
	}
	object := &unstructured.Unstructured{Object: fields}
	object.SetGroupVersionKind(kind.GVK)

	// The server keeps the managedFields if a request has none.
	object.SetManagedFields(nil)

	// These two keep the server from writing to a newer object of the same name, and
	// from overwriting another writer's conditions.
	if object.GetUID() == "" || object.GetResourceVersion() == "" {
		return nil, errors.New("the object has no uid or no resourceVersion: pass the one that Reconcile has got")
	}

	key := watch.Key{Namespace: object.GetNamespace(), Name: object.GetName()}
	return &Status{Key: key, kind: kind, goType: reflect.TypeOf(typed).Elem(), object: object}, nil
}

// IsStoredIn reports whether a cached object is the same object, and has the same status.
func (s *Status) IsStoredIn(cached *wire.Object) bool {
	if cached.UID() != string(s.object.GetUID()) {
		return false
	}
	want, _ := s.object.Object["status"].(map[string]any)

	// A custom resource may lack its status, or some fields of it. Once it is decoded,
	// they look just like zero values, but kubectl and other readers see the difference.
	if len(want) > 0 && cached.Encoding() == wire.JSON {
		untyped, err := codec.As[struct {
			Status any `json:"status"`
		}](cached)
		if err != nil || !hasFields(untyped.Status, want) {
			return false
		}
	}

	// Both sides pass through the Go type, so neither the fields that it lacks nor the
	// fractions of a second in a time make a difference.
	typed := reflect.New(s.goType).Interface()
	if err := codec.Decode(s.kind.GVK, cached, typed); err != nil {
		return false
	}
	fields, err := fieldsOf(typed)
	return err == nil && reflect.DeepEqual(fields["status"], s.object.Object["status"])
}

// hasFields reports whether stored has a value wherever want has one, at any depth.
// A null in want needs none, because the server drops it.
func hasFields(stored, want any) bool {
	switch want := want.(type) {
	case nil:
		return true
	case map[string]any:
		fields, _ := stored.(map[string]any)
		for name, field := range want {
			if !hasFields(fields[name], field) {
				return false
			}
		}
	case []any:
		items, _ := stored.([]any)
		if !slices.EqualFunc(items, want, hasFields) {
			return false
		}
	}
	return stored != nil
}

// UpdateStatus replaces the status of exactly the version of the object that s was
// made from, and returns the result.
func (c *Client) UpdateStatus(ctx context.Context, s *Status, manager string) (*wire.Object, error) {
	body, err := json.Marshal(s.object.Object)
	if err != nil {
		return nil, err
	}

	request := endpoint{kind: s.kind, key: s.Key}.locate(c.rest.Put()).SubResource("status")
	request.SetHeader("Content-Type", wire.ContentTypeJSON)
	updated, err := send(ctx, request.Param("fieldManager", manager).Body(body))
	if apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("the object is deleted, or its CRD lacks subresources.status: %w", err)
	}
	return updated, err
}
