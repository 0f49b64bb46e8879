package harktest

import (
	"context"
	"fmt"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file provides direct access: the methods by which a test reads and
// writes objects without a client. They follow the rules of the API, but bypass
// HTTP, so they meet no faults and do not appear in Server.Requests.

// Object is any API object: a generated type such as *corev1.Pod, a registered
// type, or *unstructured.Unstructured with apiVersion and kind.
//
// Your own Go type for a custom resource needs no registration once the server
// has its CustomResourceDefinition. Set apiVersion and kind in such an object,
// unless the type is named like the kind, and exactly one group and version
// serves a custom kind of that name.
type Object interface {
	runtime.Object
	metav1.Object
}

// directManager is the field manager of direct access.
const directManager = "harktest"

// accessObject is the common part of the methods that return an object. It
// calls do with the kind and key of obj, and copies the result into obj.
func (s *Server) accessObject(
	ctx context.Context, obj Object, do func(service.Target) (*object.Version, error),
) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}

	t, err := s.resolveTarget(obj)
	if err != nil {
		return err
	}
	t.Author = service.AuthorOf(ctx)

	version, err := do(t)
	if err != nil {
		return err
	}
	return copyInto(obj, t.Kind, version)
}

// Create stores a new object, as a POST does, and sets obj to the result. It
// returns the API's errors, so apierrors.IsAlreadyExists and the like work. It
// also fails if the kind is unknown or ctx has ended.
func (s *Server) Create(ctx context.Context, obj Object) error {
	return s.accessObject(ctx, obj, func(t service.Target) (*object.Version, error) {
		created, err := toStoredType(t.Kind, obj)
		if err != nil {
			return nil, err
		}
		return s.service.Create(t, created, service.WriteOptions{Manager: directManager})
	})
}

// Get reads an object into obj, which names it by type, namespace and name. It
// returns errors as Create does, such as NotFound.
func (s *Server) Get(ctx context.Context, obj Object) error {
	return s.accessObject(ctx, obj, s.service.Get)
}

// Update replaces an object, as a PUT does, and sets obj to the result. If obj
// has a resourceVersion, it must be the newest one. Update returns errors as
// Create does, such as NotFound, Conflict and Invalid.
func (s *Server) Update(ctx context.Context, obj Object) error {
	return s.update(ctx, obj, "")
}

// UpdateStatus replaces an object's status and sets obj to the result. It
// returns the errors of Update.
func (s *Server) UpdateStatus(ctx context.Context, obj Object) error {
	return s.update(ctx, obj, "status")
}

// update replaces a subresource of obj, or the object itself if subresource is
// "".
func (s *Server) update(ctx context.Context, obj Object, subresource string) error {
	return s.accessObject(ctx, obj, func(t service.Target) (*object.Version, error) {
		t.Subresource = subresource
		wanted, err := toStoredType(t.Kind, obj)
		if err != nil {
			return nil, err
		}
		return s.service.Replace(t, wanted, service.WriteOptions{Manager: directManager})
	})
}

// Change reads the object named by obj, calls change on it, and writes it back.
// After a conflict it starts again, so change may be called more than once. obj is
// set to the result. If change itself sets another UID or resourceVersion, the
// conflict is returned. Other errors are those of Get and Update.
func (s *Server) Change(ctx context.Context, obj Object, change func()) error {
	return s.readModifyWrite(ctx, obj, "", change)
}

// ChangeStatus is Change for the status, with the same errors.
func (s *Server) ChangeStatus(ctx context.Context, obj Object, change func()) error {
	return s.readModifyWrite(ctx, obj, "status", change)
}

// readModifyWrite implements Change and ChangeStatus.
func (s *Server) readModifyWrite(
	ctx context.Context, obj Object, subresource string, change func(),
) error {
	for {
		if err := s.Get(ctx, obj); err != nil {
			return err
		}
		t, err := s.resolveTarget(obj)
		if err != nil {
			return err
		}

		readVersion := obj.GetResourceVersion()
		change()

		// If the object is still at the version that was read, change itself has
		// caused the conflict, and would do so in each retry.
		err = s.update(ctx, obj, subresource)
		if !apierrors.IsConflict(err) || s.hasResourceVersion(t, readVersion) {
			return err
		}
	}
}

// hasResourceVersion reports whether an object is still at a version.
func (s *Server) hasResourceVersion(t service.Target, resourceVersion string) bool {
	version, err := s.service.Get(t)
	return err == nil && version.Meta().GetResourceVersion() == resourceVersion
}

// Patch applies a JSON, merge, strategic merge or apply patch to the object
// named by obj, and sets obj to the result. It returns the errors of Update, and
// an error for a patch that cannot be applied.
func (s *Server) Patch(
	ctx context.Context, obj Object, patchType types.PatchType, patch []byte,
) error {
	return s.accessObject(ctx, obj, func(t service.Target) (*object.Version, error) {
		o := service.WriteOptions{Manager: directManager}
		if patchType == types.ApplyYAMLPatchType {
			// It makes no difference here whether Apply has created the object.
			version, _, err := s.service.Apply(t, patch, o)
			return version, err
		}
		return s.service.Patch(t, service.Patch{Type: patchType, Data: patch}, o)
	})
}

// Delete deletes the object named by obj. At most one value of options is
// allowed. Without one, the API's defaults apply: a pod on a node gets its
// grace period, and a Job or a ReplicationController orphans its pods. Delete
// returns errors as Create does, such as NotFound, or Conflict for a failed
// precondition.
//
// A pod without a grace period is removed with a single event. In this, Delete
// differs from a client's request, which first marks the pod as deleted, as on
// a real server.
func (s *Server) Delete(ctx context.Context, obj Object, options ...metav1.DeleteOptions) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}

	t, err := s.resolveTarget(obj)
	if err != nil {
		return err
	}
	t.Author = service.AuthorOf(ctx)

	switch len(options) {
	case 0:
		return s.service.DeleteInOneStep(t, metav1.DeleteOptions{})
	case 1:
		return s.service.DeleteInOneStep(t, options[0])
	}
	return fmt.Errorf("harktest: Delete: %d options; want at most one", len(options))
}

// List returns the objects of a type in a namespace, or in all namespaces for
// "", in the order of the API: List[*corev1.Pod](server, "default"). It returns
// an error if T is not a pointer to a kind that the server stores.
func List[T Object](s *Server, namespace string) ([]T, error) {
	pointer := reflect.TypeFor[T]()
	if pointer.Kind() != reflect.Pointer {
		return nil, fmt.Errorf("harktest: List: %v is not a pointer to an object", pointer)
	}

	// The assertion holds, because T is a pointer type.
	prototype := reflect.New(pointer.Elem()).Interface().(T)
	k, err := s.kindOf(prototype)
	if err != nil {
		return nil, fmt.Errorf("harktest: %w", err)
	}

	list, err := s.service.List(service.Target{Kind: k, Namespace: namespace}, service.ListOptions{})
	if err != nil {
		return nil, err
	}

	result := make([]T, 0, len(list.Records))
	for _, record := range list.Records {
		obj := reflect.New(pointer.Elem()).Interface().(T)
		if err := copyInto(obj, k, record.Value); err != nil {
			return nil, err
		}
		result = append(result, obj)
	}
	return result, nil
}
