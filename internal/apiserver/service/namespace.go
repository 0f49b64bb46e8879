package service

import (
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/watch"
)

// This file contains the special rules for namespaces. Create requires the
// namespace of a new object to exist, and not to be in deletion. The service
// does not delete the contents of a deleted namespace. As in a real cluster,
// that is left to a controller, which then removes the namespace's finalizer
// through the subresource namespaces/finalize.

// namespacesResource names the resource in errors about a namespace.
var namespacesResource = schema.GroupResource{Resource: "namespaces"}

// undeletableNamespaces are the namespaces that a real server protects from
// deletion.
var undeletableNamespaces = []string{
	metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic,
}

// CreateNamespaces creates the named namespaces on the server's own behalf.
// They get no managedFields, because creating the first field manager of a
// process would take longer than the rest of the server's start.
func (s *Service) CreateNamespaces(names ...string) error {
	for _, name := range names {
		namespace := &corev1.Namespace{Name: name}
		t := Target{Kind: s.kinds.ByObject(namespace)}
		if _, err := s.Create(t, namespace, WriteOptions{skipDefaultAndTrack: true}); err != nil {
			return err
		}
	}
	return nil
}

// setAndAdmitNamespace gives a new object the namespace of the request, and
// rejects the object if that namespace is missing or being deleted.
func (s *Service) setAndAdmitNamespace(t Target, m metav1.Object) error {
	if err := setOrCheckNamespace(t, m); err != nil {
		return err
	}
	if !t.Kind.Namespaced {
		return nil
	}

	record := s.store.Get("namespaces", watch.Key{Name: t.Namespace})
	if record == nil {
		return apierrors.NewNotFound(namespacesResource, t.Namespace)
	}
	if record.Value.Meta().GetDeletionTimestamp() == nil {
		return nil
	}

	reason := fmt.Errorf(
		"unable to create new content in namespace %s because it is being terminated", t.Namespace)
	err := apierrors.NewForbidden(t.Kind.Resource(), m.GetName(), reason)
	err.ErrStatus.Details.Causes = append(err.ErrStatus.Details.Causes, metav1.StatusCause{
		Type:    "NamespaceTerminating",
		Message: "namespace " + t.Namespace + " is being terminated",
		Field:   "metadata.namespace",
	})
	return err
}

// checkDeletable rejects the deletion of the undeletableNamespaces.
func checkDeletable(t Target) error {
	if t.Kind.StorageName() == "namespaces" && slices.Contains(undeletableNamespaces, t.Name) {
		reason := errors.New("this namespace may not be deleted")
		return apierrors.NewForbidden(namespacesResource, t.Name, reason)
	}
	return nil
}
