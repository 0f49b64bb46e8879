package rbac

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// NeededForOwners returns the permissions that a write needs because of its owner
// references, if the server has the admission plugin OwnerReferencesPermissionEnforcement.
// old is nil for a creation. Owners of a kind that is not in kinds are ignored.
func NeededForOwners(kinds *kind.Registry, old, next *object.Version) (needed []Permission) {
	child := next.Meta()
	var before []metav1.OwnerReference
	if old != nil {
		before = old.Meta().GetOwnerReferences()
	}

	// Whoever can give an object another owner can have it collected as garbage.
	if old != nil && !equality.Semantic.DeepEqual(before, child.GetOwnerReferences()) {
		needed = append(needed, Permission{
			Verb: "delete", Group: next.Kind().GVK.Group, Resource: next.Kind().Plural,
			Namespace: child.GetNamespace(), Name: child.GetName(),
		})
	}

	// A blocking reference holds up the owner's deletion, as a finalizer does.
	for _, ref := range child.GetOwnerReferences() {
		wasBlocking := slices.ContainsFunc(before, func(earlier metav1.OwnerReference) bool {
			return earlier.UID == ref.UID && isBlocking(earlier)
		})
		owner := kinds.ByKind(schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind))
		if !isBlocking(ref) || wasBlocking || owner == nil {
			continue
		}

		finalize := Permission{
			Verb: "update", Group: owner.GVK.Group, Resource: owner.Plural + "/finalizers", Name: ref.Name,
		}
		if owner.Namespaced {
			finalize.Namespace = child.GetNamespace()
		}
		needed = append(needed, finalize)
	}
	return needed
}

func isBlocking(ref metav1.OwnerReference) bool {
	return ref.BlockOwnerDeletion != nil && *ref.BlockOwnerDeletion
}
