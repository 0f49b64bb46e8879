package controller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// requestTimeout limits each request for a finalizer. It is longer than the API server's own limit.
const requestTimeout = 2 * time.Minute

// errStale says that the server has a newer state of an object, or none.
var errStale = errors.New("the object has changed")

func finalizersOf(o *watch.Object) ([]string, error) {
	metadata, err := kube.As[metav1.PartialObjectMetadata](o)
	if err != nil {
		return nil, err
	}
	return metadata.Finalizers, nil
}

// setFinalizer adds or removes a finalizer in exactly this version of an object, and returns the result.
// If the server has another version, the error wraps errStale.
func (s *Source) setFinalizer(ctx context.Context, o *watch.Object, name string, present bool) (*watch.Object, error) {
	names, err := finalizersOf(o)
	if err != nil {
		return nil, err
	}
	verb := "add"
	if !present {
		verb, names = "remove", slices.DeleteFunc(names, func(other string) bool { return other == name })
	} else if !slices.Contains(names, name) {
		names = append(names, name)
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": o.UID(), "resourceVersion": o.ResourceVersion(), "finalizers": names}})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	patched, err := s.writer.Resource(s.Selection.Kind().GVR).Namespace(o.Key().Namespace).
		Patch(ctx, o.Key().Name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: "hark-finalizer"})
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		err = fmt.Errorf("%w: %w", errStale, err)
	}
	if err == nil && slices.Contains(patched.GetFinalizers(), name) != present && (present || len(names) > 0) {
		err = errors.New("the server has ignored the patch") // only the last removal may return the old state
	}
	if err != nil {
		return nil, fmt.Errorf("%s finalizer %s: %w", verb, name, err)
	}
	s.mayPatch.Store(true)
	if s.Selection.Options().DropManagedFields {
		patched.SetManagedFields(nil)
	}
	if s.Selection.Options().MetadataOnly {
		patched.Object = map[string]any{"metadata": patched.Object["metadata"]}
	}
	return kube.Encode(patched)
}

// deniesPatch reports whether the server says that the client lacks the right to patch an object.
func (s *Source) deniesPatch(ctx context.Context, k watch.Key) bool {
	if s.mayPatch.Load() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	of, reviews := s.Selection.Kind().GVR, schema.GroupVersionResource{Group: "authorization.k8s.io", Version: "v1", Resource: "selfsubjectaccessreviews"}
	review, err := s.writer.Resource(reviews).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": reviews.GroupVersion().String(), "kind": "SelfSubjectAccessReview",
		"spec": map[string]any{"resourceAttributes": map[string]any{
			"verb": "patch", "group": of.Group, "version": of.Version, "resource": of.Resource, "namespace": k.Namespace, "name": k.Name,
		}},
	}}, metav1.CreateOptions{})
	if err != nil {
		return false // the patch itself will tell
	}
	allowed, found, _ := unstructured.NestedBool(review.Object, "status", "allowed")
	return found && !allowed
}

// fetchAgain returns the server's state of the object with this UID, or nil. It needs only the right to list.
func (s *Source) fetchAgain(ctx context.Context, known *watch.Object, onlyIfSelected bool) (current *watch.Object, err error) {
	o, k := s.Selection.Options(), known.Key()
	if o.Namespace = k.Namespace; !onlyIfSelected {
		o.LabelSelector, o.FieldSelector = "", ""
	}
	o.FieldSelector = strings.TrimPrefix(o.FieldSelector+","+fields.OneTermEqualSelector("metadata.name", k.Name).String(), ",")
	err = listEach(ctx, s.Selection.Client().Unrestricted().Source(s.Selection.Kind(), o), func(object *watch.Object) {
		if object.Key() == k && object.UID() == known.UID() {
			current = object.Clone()
		}
	})
	if failure, ok := errors.AsType[*watch.Error](err); ok && failure.Type == watch.ErrorNotFound {
		if _, exists, unknown := s.Selection.Lookup(ctx, k); !exists { // its definition may be deleted
			return nil, unknown
		}
	}
	return current, err
}

// listEach makes a consistent list. Each object is valid only during its call of visit.
func listEach(ctx context.Context, source *kube.Source, visit func(*watch.Object)) error {
	page := watch.ListOptions{Limit: 2000}
	readPage := func() error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		list, err := source.List(ctx, page)
		if err != nil {
			return err
		}
		defer list.Close()
		for object, err := list.Next(); err != io.EOF; object, err = list.Next() {
			if err != nil {
				return err
			}
			visit(object)
		}
		_, page.Continue = list.Meta()
		return nil
	}
	for {
		if err := readPage(); err != nil || page.Continue == "" {
			return err
		}
	}
}
