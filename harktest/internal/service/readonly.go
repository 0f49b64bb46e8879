package service

import (
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/kind"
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
// to next. The two then share memory, so old must be a copy of the stored
// object.
func restoreReadOnlyFields(t Target, next, old runtime.Object) {
	switch {
	case t.Subresource == "status":
		restoreAllFieldsExcept(next, old, "status")
		restoreStatusMetadata(t.Kind, next, old)
		defaultStatus(next, old)
	case t.Subresource == "approval": // of a CertificateSigningRequest
		restoreAllFieldsExcept(next, old, "status")
	case t.Subresource == "" && t.Kind.Status, t.Subresource == "finalize":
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

// statusIgnoresMetadata reports whether an update of the status ignores all
// metadata. Most older kinds accept metadata together with a status.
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

// ignoredFields returns the fields that restoreReadOnlyFields restores. A
// manager does not become their owner by sending them.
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

// restoreField copies one top-level field, given by its JSON name, from old to
// next.
func restoreField(next, old runtime.Object, part string) {
	if u, ok := next.(*unstructured.Unstructured); ok {
		if value, found := old.(*unstructured.Unstructured).Object[part]; found {
			u.Object[part] = value
		} else {
			delete(u.Object, part)
		}
		return
	}

	// The Go name is the capitalized JSON name.
	name := strings.ToUpper(part[:1]) + part[1:]
	if field := reflect.ValueOf(next).Elem().FieldByName(name); field.IsValid() {
		field.Set(reflect.ValueOf(old).Elem().FieldByName(name))
	}
}

// restoreAllFieldsExcept copies the top-level fields from old to next, except
// for part, the metadata, apiVersion and kind.
func restoreAllFieldsExcept(next, old runtime.Object, part string) {
	if u, ok := next.(*unstructured.Unstructured); ok {
		for name := range u.Object {
			if !isTypeOrObjectMeta(name) && name != part {
				delete(u.Object, name)
			}
		}
		for name, value := range old.(*unstructured.Unstructured).Object {
			if !isTypeOrObjectMeta(name) && name != part {
				u.Object[name] = value
			}
		}
		return
	}

	to := reflect.ValueOf(next).Elem()
	from := reflect.ValueOf(old).Elem()
	for i := range to.NumField() {
		name := to.Type().Field(i).Name
		if !isTypeOrObjectMeta(name) && !strings.EqualFold(name, part) {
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
