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

// restoreReadOnlyFields restores the fields that a request cannot change. An
// update of the object keeps the status. An update of a subresource keeps
// everything outside it. next gets parts of old, so old must be a copy.
func restoreReadOnlyFields(t Target, next, old runtime.Object) {
	switch {
	case t.Subresource == "status":
		restoreAllFieldsExcept(next, old, "status")
		restoreStatusMetadata(t.Kind, next, old)
		defaultStatus(next, old)
	case t.Subresource == "approval":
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

// statusKeepsMetadata reports whether an update of the status ignores all
// metadata. Most older kinds accept metadata together with a status.
func statusKeepsMetadata(k *kind.Kind) bool {
	switch k.GVK.Group {
	case "", "apps", "autoscaling", "batch", "policy":
		return k.Custom
	}
	return k.Custom || k.Plural != "ingresses" && k.Plural != "certificatesigningrequests"
}

// restoreStatusMetadata restores the metadata that an update of the status
// cannot change.
func restoreStatusMetadata(k *kind.Kind, next, old runtime.Object) {
	m, from := metadataOf(next), metadataOf(old)
	switch {
	case k.Custom:
		m.SetUID(from.GetUID())
		m.SetGenerateName(from.GetGenerateName())
		m.SetDeletionGracePeriodSeconds(from.GetDeletionGracePeriodSeconds())
		metav1.ResetObjectMetaForStatus(m, from)
	case statusKeepsMetadata(k):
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
	case statusKeepsMetadata(k):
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

	to, from := reflect.ValueOf(next).Elem(), reflect.ValueOf(old).Elem()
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
