package service

import (
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// This file keeps a write within the part of an object that its endpoint
// covers. A client always sends the whole object, but an update of a Deployment
// cannot change its status, and one of deployments/status cannot change its
// spec. Like a real server, the service does not reject such changes, but
// overwrites them with the stored values.

// clearStatus empties the status of a new object.
func clearStatus(obj runtime.Object) {
	if u, ok := obj.(*unstructured.Unstructured); ok {
		delete(u.Object, "status")
		return
	}
	if status := reflect.ValueOf(obj).Elem().FieldByName("Status"); status.IsValid() {
		status.SetZero()
	}
}

// restoreReadOnlyFields copies the fields that a request cannot change from old
// to next. For an update of the status, it also fills in what the client may
// leave out; see defaultStatus. next and old then share memory, so old must be
// a copy of the stored object.
func restoreReadOnlyFields(t Target, next, old runtime.Object) {
	switch {
	case t.Subresource == "status":
		restoreAllFieldsExcept(next, old, "status")
		restoreStatusMetadata(t.Kind, next, old)
		defaultStatus(next, old)
	case t.Subresource == "approval": // of a CertificateSigningRequest
		restoreAllFieldsExcept(next, old, "status")
	case t.Subresource == "finalize": // of a Namespace
		restoreField(next, old, "status")
	case t.Subresource == "" && t.Kind.Status:
		restoreField(next, old, "status")
	}

	// The finalizers in a namespace's spec change only through its finalize
	// subresource.
	if namespace, ok := next.(*corev1.Namespace); ok && t.Subresource == "" {
		namespace.Spec.Finalizers = old.(*corev1.Namespace).Spec.Finalizers
	}
}

// defaultStatus sets what a client may leave out of a status.
func defaultStatus(next, old runtime.Object) {
	switch o := next.(type) {
	case *corev1.Pod:
		setDefault(&o.Status.QOSClass, old.(*corev1.Pod).Status.QOSClass)
	case *corev1.Namespace:
		setDefault(&o.Status.Phase, corev1.NamespaceActive)
	}
}

// statusIgnoresMetadata reports whether an update of the status ignores changes
// of the labels, annotations, finalizers and owner references. That is so for
// custom resources and the newer built-in kinds. The older kinds accept most
// such changes together with a status, as they do on a real server.
func statusIgnoresMetadata(k *kind.Kind) bool {
	if k.Custom {
		return true
	}
	switch k.GVK.Group {
	case "", "apps", "autoscaling", "batch", "policy":
		return false
	}
	return k.Plural != "ingresses" && k.Plural != "certificatesigningrequests"
}

// restoreStatusMetadata restores the metadata that an update of the status
// cannot change. The differences between kinds are those of a real server.
func restoreStatusMetadata(k *kind.Kind, next, old runtime.Object) {
	m := metadataOf(next)
	from := metadataOf(old)
	switch {
	case k.Custom:
		m.SetUID(from.GetUID())
		m.SetGenerateName(from.GetGenerateName())
		m.SetDeletionGracePeriodSeconds(from.GetDeletionGracePeriodSeconds())
		metav1.ResetObjectMetaForStatus(m, from)
	case statusIgnoresMetadata(k):
		metav1.ResetObjectMetaForStatus(m, from)
	case k.StorageName() == "deployments.apps":
		m.SetLabels(from.GetLabels())
	case k.StorageName() == "pods":
		m.SetDeletionTimestamp(from.GetDeletionTimestamp())
		m.SetOwnerReferences(from.GetOwnerReferences())
	}
}

// ignoredFields returns the paths that the field manager of an endpoint
// ignores, so that a client does not become the owner of a field that it cannot
// change there. The cases follow those of restoreReadOnlyFields and
// restoreStatusMetadata, and must be kept in step with them.
func ignoredFields(k *kind.Kind, subresource string) []string {
	switch {
	case !k.Status:
		return nil
	case subresource == "approval":
		return []string{"spec"}
	case subresource != "status":
		return []string{"status"}
	case statusIgnoresMetadata(k):
		return []string{"spec", "metadata"}
	case k.StorageName() == "deployments.apps":
		return []string{"spec", "metadata.labels"}
	case k.StorageName() == "pods":
		return []string{"spec", "metadata.deletionTimestamp", "metadata.ownerReferences"}
	}
	return []string{"spec"}
}

// restoreField copies one top-level field from old to next. jsonName is its
// name in JSON, such as "status".
func restoreField(next, old runtime.Object, jsonName string) {
	if u, ok := next.(*unstructured.Unstructured); ok {
		if value, found := old.(*unstructured.Unstructured).Object[jsonName]; found {
			u.Object[jsonName] = value
		} else {
			delete(u.Object, jsonName)
		}
		return
	}

	// The Go name is the capitalized JSON name.
	name := strings.ToUpper(jsonName[:1]) + jsonName[1:]
	if field := reflect.ValueOf(next).Elem().FieldByName(name); field.IsValid() {
		field.Set(reflect.ValueOf(old).Elem().FieldByName(name))
	}
}

// restoreAllFieldsExcept copies the top-level fields from old to next. It skips
// the field whose JSON name is except, and also the metadata, apiVersion and
// kind.
func restoreAllFieldsExcept(next, old runtime.Object, except string) {
	if u, ok := next.(*unstructured.Unstructured); ok {
		for name := range u.Object {
			if !isTypeOrObjectMeta(name) && name != except {
				delete(u.Object, name)
			}
		}
		for name, value := range old.(*unstructured.Unstructured).Object {
			if !isTypeOrObjectMeta(name) && name != except {
				u.Object[name] = value
			}
		}
		return
	}

	to := reflect.ValueOf(next).Elem()
	from := reflect.ValueOf(old).Elem()
	for i := range to.NumField() {
		name := to.Type().Field(i).Name
		if !isTypeOrObjectMeta(name) && !strings.EqualFold(name, except) {
			to.Field(i).Set(from.Field(i))
		}
	}
}

// isTypeOrObjectMeta reports whether a field, by its JSON or Go name, is
// metadata, apiVersion or kind.
func isTypeOrObjectMeta(name string) bool {
	switch name {
	case "metadata", "apiVersion", "kind", "ObjectMeta", "TypeMeta":
		return true
	}
	return false
}
