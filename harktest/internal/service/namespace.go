package service

import (
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/key"
)

var schemaNamespaces = schema.GroupResource{Resource: "namespaces"}

// undeletableNamespaces are the namespaces that cannot be deleted.
var undeletableNamespaces = []string{
	metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic,
}

// CreateNamespaces creates namespaces with these names. They have no
// managedFields: creating the first field manager of a process would take
// longer than the rest of the start.
func (s *Service) CreateNamespaces(names ...string) error {
	for _, name := range names {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
		t := Target{Kind: s.kinds.ByObject(namespace)}
		if _, err := s.Create(t, namespace, WriteOptions{tracked: true}); err != nil {
			return err
		}
	}
	return nil
}

// setAndAdmitNamespace gives a new object the namespace of the request, and
// checks that the namespace accepts new objects.
func (s *Service) setAndAdmitNamespace(t Target, m metav1.Object) error {
	if err := setOrCheckNamespace(t, m); err != nil {
		return err
	}
	if !t.Kind.Namespaced {
		return nil
	}
	return s.admitNamespace(t, m.GetName())
}

// admitNamespace rejects writes to a namespace that is missing or being deleted.
func (s *Service) admitNamespace(t Target, name string) error {
	record := s.store.Get("namespaces", key.Key{Name: t.Namespace})
	if record == nil {
		return apierrors.NewNotFound(schemaNamespaces, t.Namespace)
	}
	if record.Value.Meta().GetDeletionTimestamp() == nil {
		return nil
	}

	err := apierrors.NewForbidden(
		t.Kind.Resource(), name,
		errors.New("unable to create new content in namespace "+t.Namespace+
			" because it is being terminated"))
	err.ErrStatus.Details.Causes = append(err.ErrStatus.Details.Causes, metav1.StatusCause{
		Type:    "NamespaceTerminating",
		Message: "namespace " + t.Namespace + " is being terminated",
		Field:   "metadata.namespace",
	})
	return err
}

// FinalizeNamespace replaces a namespace's spec.finalizers. A namespace that is
// being deleted is removed with its last finalizer.
func (s *Service) FinalizeNamespace(
	t Target, obj runtime.Object, o WriteOptions,
) (*object.Version, error) {
	t.Subresource = "finalize"
	return s.Replace(t, obj, o)
}
