package service

import (
	"reflect"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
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

// restoreReadOnlyFields restores the fields that a request cannot change. An update of the
// object keeps the status. An update of a subresource keeps everything outside it.
// next gets parts of old, so old must be a copy.
func restoreReadOnlyFields(t Target, next, old runtime.Object) {
	switch {
	case t.Subresource == "status":
		restoreAllFieldsExcept(next, old, "status")
		restoreStatusMetadata(t.Kind, next, old)
		defaultStatus(next, old)
	case t.Subresource == ephemeralPart, t.Subresource == resizePart:
		restoreOutsideSubresource(t.Subresource, next.(*corev1.Pod), old.(*corev1.Pod))
	case t.Subresource == "approval":
		restoreAllFieldsExcept(next, old, "status")
	case t.Subresource == "" && t.Kind.Status:
		restoreField(next, old, "status")
	}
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
	case *corev1.PersistentVolume:
		setDefault(&o.Status.Phase, corev1.VolumePending)
	case *corev1.PersistentVolumeClaim:
		setDefault(&o.Status.Phase, corev1.ClaimPending)
	}
}

// restoreStatusMetadata restores the metadata that an update of the status cannot
// change: all of it for custom resources, part of it for other kinds.
func restoreStatusMetadata(k *kind.Kind, next, old runtime.Object) {
	m, err := meta.Accessor(next)
	if err != nil {
		return
	}
	from, err := meta.Accessor(old)
	if err != nil {
		return
	}
	if k.GVK.Group == "apps" || k.Custom {
		m.SetLabels(from.GetLabels())
	}
	if k.Custom || k.StorageName() == "pods" {
		m.SetDeletionTimestamp(from.GetDeletionTimestamp())
	}
	if k.Custom {
		m.SetAnnotations(from.GetAnnotations())
		m.SetFinalizers(from.GetFinalizers())
	}
	m.SetOwnerReferences(from.GetOwnerReferences())
}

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
		if name := to.Type().Field(i).Name; !isTypeOrObjectMeta(name) && !strings.EqualFold(name, part) {
			to.Field(i).Set(from.Field(i))
		}
	}
}

// isTypeOrObjectMeta reports whether a field, by its JSON or Go name, is metadata, apiVersion
// or kind.
func isTypeOrObjectMeta(name string) bool {
	switch name {
	case "metadata", "apiVersion", "kind", "ObjectMeta", "TypeMeta":
		return true
	}
	return false
}

// specChanged reports whether an update increases metadata.generation.
func specChanged(k *kind.Kind, next, old runtime.Object) bool {
	if u, ok := next.(*unstructured.Unstructured); ok {
		return customSpecChanged(k, u.Object, old.(*unstructured.Unstructured).Object)
	}
	to, from := reflect.ValueOf(next).Elem(), reflect.ValueOf(old).Elem()
	for i := range to.NumField() {
		name := to.Type().Field(i).Name
		if isTypeOrObjectMeta(name) || name == "Status" {
			continue
		}
		if !equality.Semantic.DeepEqual(to.Field(i).Interface(), from.Field(i).Interface()) {
			return true
		}
	}
	// Some metadata counts, too.
	switch o := next.(type) {
	case *appsv1.Deployment:
		return !equality.Semantic.DeepEqual(o.Annotations, old.(*appsv1.Deployment).Annotations)
	case *discoveryv1.EndpointSlice:
		return !equality.Semantic.DeepEqual(o.Labels, old.(*discoveryv1.EndpointSlice).Labels)
	}
	return false
}

func customSpecChanged(k *kind.Kind, next, old map[string]any) bool {
	counts := func(name string) bool { return !isTypeOrObjectMeta(name) && !(k.Status && name == "status") }
	for name, value := range next {
		if counts(name) && !equality.Semantic.DeepEqual(value, old[name]) {
			return true
		}
	}
	for name := range old {
		if _, found := next[name]; counts(name) && !found {
			return true
		}
	}
	return false
}
