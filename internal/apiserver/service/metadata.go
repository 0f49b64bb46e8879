package service

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"
	"uuid"

	appsv1 "k8s.io/api/apps/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utilrand "k8s.io/apimachinery/pkg/util/rand"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// This file maintains the metadata that belongs to the server, such as the UID,
// the timestamps and the generation. Create discards what the client sent and
// sets these fields, and Update carries them over from the stored object.

// metadataOf returns the metadata of obj, which must be of a served kind.
// Changing the result changes obj.
func metadataOf(obj runtime.Object) metav1.Object { return obj.(metav1.Object) }

// timestamp returns t as the API stores it: in UTC, and in whole seconds.
func timestamp(t time.Time) metav1.Time {
	return metav1.Time{Time: t.UTC().Truncate(time.Second)}
}

// clearSystemMetadata removes the metadata that clients cannot set.
func clearSystemMetadata(m metav1.Object) {
	m.SetUID("")
	m.SetCreationTimestamp(metav1.Time{})
	m.SetDeletionTimestamp(nil)
	m.SetDeletionGracePeriodSeconds(nil)
	m.SetSelfLink("")
}

// A generated name is generateName followed by a random suffix. The prefix is
// cut so that the name fits the 63 characters of a DNS label.
const (
	nameSuffixLength    = 5
	maxNamePrefixLength = 63 - nameSuffixLength
)

// setSystemMetadata sets the UID, creation time, generated name and generation
// of a new object.
func setSystemMetadata(k *kind.Kind, m metav1.Object) {
	m.SetUID(types.UID(uuid.New().String()))
	m.SetCreationTimestamp(timestamp(time.Now()))
	if base := m.GetGenerateName(); base != "" && m.GetName() == "" {
		m.SetName(base[:min(len(base), maxNamePrefixLength)] + utilrand.String(nameSuffixLength))
	}
	if k.Generation {
		m.SetGeneration(1)
	}
}

// restoreSystemMetadata copies the server's metadata from the stored object,
// old, to that of an update, m. Most of these fields are overwritten. The UID
// and the grace period are only filled in if the client has omitted them, so
// that validation can reject a different value.
func restoreSystemMetadata(m, old metav1.Object) {
	m.SetGeneration(old.GetGeneration())
	m.SetUID(cmp.Or(m.GetUID(), old.GetUID()))
	m.SetCreationTimestamp(old.GetCreationTimestamp())

	// Clients can neither move nor clear the deletionTimestamp.
	if at := old.GetDeletionTimestamp(); at != nil {
		m.SetDeletionTimestamp(at)
	}
	if m.GetDeletionGracePeriodSeconds() == nil {
		m.SetDeletionGracePeriodSeconds(old.GetDeletionGracePeriodSeconds())
	}
	m.SetSelfLink("")
}

// affectsGeneration reports whether an update of the target can increase the
// generation.
func (t Target) affectsGeneration() bool {
	switch t.Subresource {
	case "", "scale":
		return t.Kind.Generation
	}
	return false
}

// specChanged reports whether next differs from old in a way that increases
// metadata.generation. Not every kind has a field named spec, so this compares
// all top-level fields except for the metadata and the status.
func specChanged(k *kind.Kind, next, old runtime.Object) bool {
	if u, ok := next.(*unstructured.Unstructured); ok {
		return customSpecChanged(k, u.Object, old.(*unstructured.Unstructured).Object)
	}

	to := reflect.ValueOf(next).Elem()
	from := reflect.ValueOf(old).Elem()
	for i := range to.NumField() {
		name := to.Type().Field(i).Name
		if isTypeOrObjectMeta(name) || name == "Status" {
			continue
		}
		if !equality.Semantic.DeepEqual(to.Field(i).Interface(), from.Field(i).Interface()) {
			return true
		}
	}

	// For these kinds, a part of the metadata also counts as a change of the
	// spec.
	switch o := next.(type) {
	case *appsv1.Deployment:
		return !equality.Semantic.DeepEqual(o.Annotations, old.(*appsv1.Deployment).Annotations)
	case *discoveryv1.EndpointSlice:
		return !equality.Semantic.DeepEqual(o.Labels, old.(*discoveryv1.EndpointSlice).Labels)
	}
	return false
}

// customSpecChanged is specChanged for unstructured objects. The status counts
// too, unless it is a subresource.
func customSpecChanged(k *kind.Kind, next, old map[string]any) bool {
	counts := func(name string) bool {
		return !isTypeOrObjectMeta(name) && !(k.Status && name == "status")
	}
	for name, value := range next {
		if counts(name) && !equality.Semantic.DeepEqual(value, old[name]) {
			return true
		}
	}

	// The first loop does not see fields that were removed.
	for name := range old {
		if _, found := next[name]; counts(name) && !found {
			return true
		}
	}
	return false
}

// deduplicateOwners removes repeated owner references, and warns the client if
// there were any.
//
// afterAdmission only selects the wording of the warning. A real server checks
// the body of a creation or replacement at once, but the result of a patch only
// after its admission webhooks have run, and says so in the warning.
func deduplicateOwners(m metav1.Object, o WriteOptions, afterAdmission bool) {
	var unique []metav1.OwnerReference
	var repeated []string
	for _, ref := range m.GetOwnerReferences() {
		isSame := func(other metav1.OwnerReference) bool {
			return equality.Semantic.DeepEqual(ref, other)
		}
		if slices.ContainsFunc(unique, isSame) {
			repeated = append(repeated, string(ref.UID))
		} else {
			unique = append(unique, ref)
		}
	}
	if len(repeated) == 0 {
		return
	}
	m.SetOwnerReferences(unique)

	when := ""
	if afterAdmission {
		when = " after mutating admission happens"
	}
	o.warn(".metadata.ownerReferences contains duplicate entries" + when +
		"; API server dedups owner references in 1.20+, and may reject such " +
		"requests as early as 1.24; please fix your requests; duplicate UID(s) observed: " +
		strings.Join(repeated, ", "))
}
