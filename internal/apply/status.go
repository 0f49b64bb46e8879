package apply

import (
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// A Status is an object whose status is to be written.
type Status struct {
	Key watch.Key

	kind   kube.Kind
	object metav1.Object
	goType reflect.Type // to which object points
	status any          // the tree of its status
}

// NewStatus takes an object that has been read from the cache or the server. The object
// must not change while the result is in use.
func NewStatus(object metav1.Object, kind kube.Kind) (*Status, error) {
	if isNil(object) {
		return nil, errors.New("the argument is nil")
	}

	// These two keep the server from writing to a newer object of the same name, and
	// from overwriting another writer's conditions.
	if object.GetUID() == "" || object.GetResourceVersion() == "" {
		return nil, errors.New("the object has no uid or no resourceVersion: pass the one that Reconcile has got")
	}

	status, err := statusOf(object)
	return &Status{
		Key:    watch.Key{Namespace: object.GetNamespace(), Name: object.GetName()},
		kind:   kind,
		object: object,
		goType: reflect.TypeOf(object).Elem(),
		status: status,
	}, err
}

// statusOf returns the tree of the status of an object, to which it gets a pointer. Where
// it can, it does not look at the spec, which may be large.
func statusOf(object any) (any, error) {
	if untyped, ok := object.(*unstructured.Unstructured); ok {
		return treeOf(untyped.Object["status"])
	}
	tree, err := treeOf(withOnlyStatus(object))
	if status := fieldOf(tree, "status"); status != (absent{}) {
		return status, err
	}
	return nil, err
}

// withOnlyStatus returns a pointer to a struct that has only the status of an object, with
// the same tag. It returns the object if that has no such field, or encodes itself.
func withOnlyStatus(object any) any {
	switch object.(type) {
	case json.Marshaler, jsonv2.MarshalerTo:
		return object
	}
	v := reflect.ValueOf(object).Elem()
	if v.Kind() != reflect.Struct {
		return object
	}

	for field, value := range v.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name == "status" && field.IsExported() {
			only := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Status", Type: field.Type, Tag: field.Tag}}))
			only.Elem().Field(0).Set(value)
			return only.Interface()
		}
	}
	return object
}

// isStoredIn reports whether a cached object is the same object, and has the same status.
func (s *Status) isStoredIn(cached *wire.Object) bool {
	if cached.UID() != string(s.object.GetUID()) {
		return false
	}

	// A type that decodes itself may need all fields.
	_, decodesItself := s.object.(json.Unmarshaler)
	if cached.Encoding() == wire.JSON && (!decodesItself || s.goType == unstructuredType) {
		var err error
		cached, err = cached.OnlyStatus()
		if err != nil {
			return false
		}
	}

	// A custom resource may lack its status, or some fields of it. Once it is decoded,
	// they look just like zero values, but kubectl and other readers see the difference.
	if want, _ := s.status.(map[string]any); len(want) > 0 && cached.Encoding() == wire.JSON {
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
	stored, err := statusOf(typed)
	return err == nil && reflect.DeepEqual(stored, s.status)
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
// made from, and returns the result. cached is the object in the cache, or nil.
func (c *Client) UpdateStatus(ctx context.Context, s *Status, manager string, cached *wire.Object) (*wire.Object, error) {
	at := endpoint{client: c, kind: s.kind, key: s.Key}
	fields, err := fieldsOf(s.object)
	if err != nil {
		return nil, err
	}
	if err := s.addUnknownFields(ctx, at, fields, cached); err != nil {
		return nil, err
	}
	object := &unstructured.Unstructured{Object: fields}
	object.SetGroupVersionKind(s.kind.GVK)

	// The server keeps the managedFields if a request has none.
	object.SetManagedFields(nil)

	body, err := json.Marshal(object.Object)
	if err != nil {
		return nil, err
	}
	request := at.locate(c.rest.Put()).SubResource("status").SetHeader("Content-Type", wire.ContentTypeJSON)
	updated, err := send(ctx, request.Param("fieldManager", manager).Body(body))
	if apierrors.IsNotFound(err) {
		return nil, s.explainNotFound(ctx, at, err)
	}
	return updated, err
}

// DeletedError is the failure to write the status of an object that no longer exists.
type DeletedError struct {
	UID     string // of that object
	refusal error
}

func (e *DeletedError) Error() string { return "the object has been deleted: " + e.refusal.Error() }
func (e *DeletedError) Unwrap() error { return e.refusal }

// explainNotFound adds the cause to a refusal, because the server gives the same answer
// for a missing object and for a missing subresource.
func (s *Status) explainNotFound(ctx context.Context, at endpoint, refusal error) error {
	switch current, err := at.fetch(ctx, metadataOnly); {
	case err != nil:
		return fmt.Errorf("the object is deleted, or its CRD lacks subresources.status: %w", refusal)
	case current == nil || current.UID() != string(s.object.GetUID()):
		return &DeletedError{UID: string(s.object.GetUID()), refusal: refusal}
	default:
		return fmt.Errorf("its kind has no status subresource; add subresources.status to the CRD: %w", refusal)
	}
}

// addUnknownFields gives the body of a request the stored values of all top-level fields
// beside the metadata, the spec and the status, because the Go type of a custom resource
// may lack them. The server would keep their values, but would take them from their owners.
func (s *Status) addUnknownFields(ctx context.Context, at endpoint, body map[string]any, stored *wire.Object) error {
	if s.goType == unstructuredType || protobuf.PlanFor(s.goType).IsObject() {
		return nil
	}

	// A newer state needs no care, because the request then fails.
	if stored == nil || stored.Version().Older(wire.ParseVersion(s.object.GetResourceVersion())) {
		var err error
		stored, err = at.fetch(ctx, wholeObject)
		if err != nil || stored == nil {
			return err
		}
	}

	fields, err := fieldsAs(s.kind, stored, unstructuredType)
	for name, field := range fields {
		if name != "metadata" && name != "spec" && name != "status" {
			body[name] = field
		}
	}
	return err
}
