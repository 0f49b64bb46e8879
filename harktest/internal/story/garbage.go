package story

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apiserver/service"
	"github.com/gocampus/hark/watch"
)

// This file simulates the garbage collector. An object with an owner reference
// is a dependent of that owner. What happens when a replica set with a pod is
// deleted depends on the propagation policy:
//
//	Background   The set is removed at once. Its pod is queued, and is deleted
//	             because it has no owner left.
//	Foreground   A finalizer keeps the set. The pod is deleted, which queues
//	             the set, and then the finalizer is removed.
//	Orphan       A finalizer keeps the set until the reference to it is
//	             removed from the pod. The pod stays.

// indexDependent adds an object to the dependents of each of its owners.
func (s *Story) indexDependent(ref Ref, owners []metav1.OwnerReference) {
	if len(owners) == 0 {
		return
	}

	s.ownerRefs[ref] = owners
	for _, owner := range owners {
		if s.dependents[owner.UID] == nil {
			s.dependents[owner.UID] = map[Ref]struct{}{}
		}
		s.dependents[owner.UID][ref] = struct{}{}
	}
}

// unindexDependent undoes indexDependent.
func (s *Story) unindexDependent(ref Ref) {
	for _, owner := range s.ownerRefs[ref] {
		delete(s.dependents[owner.UID], ref)
		if len(s.dependents[owner.UID]) == 0 {
			delete(s.dependents, owner.UID)
		}
	}
	delete(s.ownerRefs, ref)
}

// enqueueOwners queues the owners that an object had when indexDependent was
// last called for it.
func (s *Story) enqueueOwners(ref Ref) {
	for _, ownerRef := range s.ownerRefs[ref] {
		if owner, served := s.resolveOwner(ref, ownerRef); served {
			s.queue.add(owner, time.Now())
		}
	}
}

func (s *Story) enqueueDependents(owner types.UID) {
	for dependent := range s.dependents[owner] {
		s.queue.add(dependent, time.Now())
	}
}

// resolveOwner returns the object that ownerRef, an owner reference of the
// object ref, points to. It also registers the owner's kind with s.cluster, so
// that the owner can be written. served is false if the server does not know
// that kind.
func (s *Story) resolveOwner(ref Ref, ownerRef metav1.OwnerReference) (owner Ref, served bool) {
	gvk := schema.FromAPIVersionAndKind(ownerRef.APIVersion, ownerRef.Kind)
	resource, namespaced, served := s.cluster.RegisterKind(gvk)
	owner = Ref{Resource: resource, Key: watch.Key{Name: ownerRef.Name}}
	if namespaced {
		owner.Key.Namespace = ref.Key.Namespace
	}
	return owner, served
}

// collectGarbage does the garbage collector's work for an object. If the object
// is not being deleted, it is checked against its owners. If it is being
// deleted, collectGarbage works on one kind of finalizer that the collector is
// responsible for. Removing that finalizer is a change, which queues the object
// again for the next kind.
func (s *Story) collectGarbage(ref Ref, obj metav1.Object) {
	switch {
	case obj.GetDeletionTimestamp() == nil:
		s.collectDependent(ref, obj)
	case slices.ContainsFunc(obj.GetFinalizers(), isStorageProtectionFinalizer):
		s.update(ref, "", func(object metav1.Object) {
			kept := slices.DeleteFunc(object.GetFinalizers(), isStorageProtectionFinalizer)
			object.SetFinalizers(kept)
		})
	case slices.Contains(obj.GetFinalizers(), metav1.FinalizerOrphanDependents):
		// If a write fails (needsRetry), the finalizer must stay. Otherwise the
		// owner would disappear while some dependents still refer to it, and those
		// would be deleted instead of orphaned.
		s.orphanDependents(obj)
		if !s.needsRetry {
			delete(s.dependents, obj.GetUID())
			s.removeFinalizer(ref, metav1.FinalizerOrphanDependents)
		}
	case isDeletingInForeground(obj):
		// collectDependent deletes each dependent, or removes its reference if it has
		// another living owner. Either change queues this object again.
		s.enqueueDependents(obj.GetUID())
		if !s.hasBlockingDependents(obj.GetUID()) {
			s.removeFinalizer(ref, metav1.FinalizerDeleteDependents)
		}
	}
}

// isStorageProtectionFinalizer reports whether a finalizer protects a claim or
// a volume that is in use. A real cluster has separate controllers for these.
// Here the collector removes them at once, because simulated volumes hold no
// data.
func isStorageProtectionFinalizer(finalizer string) bool {
	return finalizer == "kubernetes.io/pvc-protection" || finalizer == "kubernetes.io/pv-protection"
}

// isDeletingInForeground reports whether an object is being deleted in the
// foreground, after the objects that it owns.
func isDeletingInForeground(obj metav1.Object) bool {
	return obj.GetDeletionTimestamp() != nil &&
		slices.Contains(obj.GetFinalizers(), metav1.FinalizerDeleteDependents)
}

// hasBlockingDependents reports whether an owner that is being deleted in the
// foreground must still wait, because one of its dependents refers to it with
// blockOwnerDeletion.
//
// As with the real garbage collector, that wait can last forever: if an object
// blocks its own deletion, or if objects that block each other in a cycle are
// all being deleted in the foreground.
func (s *Story) hasBlockingDependents(owner types.UID) bool {
	blocksOwner := func(ownerRef metav1.OwnerReference) bool {
		return ownerRef.UID == owner && blocksOwnerDeletion(ownerRef)
	}
	for dependent := range s.dependents[owner] {
		obj := s.cluster.Get(dependent)
		if obj != nil && slices.ContainsFunc(obj.GetOwnerReferences(), blocksOwner) {
			return true
		}
	}
	return false
}

func blocksOwnerDeletion(ownerRef metav1.OwnerReference) bool {
	return ownerRef.BlockOwnerDeletion != nil && *ownerRef.BlockOwnerDeletion
}

// collectDependent deletes an object that has owner references but no living
// owner, as classifyOwners defines it. If only some of the owners are living,
// the object stays, and loses its references to the other owners.
//
// If an owner is waiting for the object, and the object has dependents of its
// own, then the object is deleted in the foreground too. The owner thus waits
// for the whole tree below it.
func (s *Story) collectDependent(ref Ref, obj metav1.Object) {
	owners := obj.GetOwnerReferences()
	if len(owners) == 0 {
		return
	}

	living, hasWaitingOwner := s.classifyOwners(ref, owners)
	uid := obj.GetUID()
	options := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}}
	switch {
	case len(living) == len(owners):
		return
	case len(living) > 0:
		s.update(ref, "", func(object metav1.Object) { object.SetOwnerReferences(living) })
		return
	case hasWaitingOwner && len(s.dependents[uid]) > 0:
		// Suppose that A and B own each other, and A is deleted in the foreground.
		// If B were now deleted in the same way, each would wait for the other. So B
		// first stops blocking A, and the resulting change queues B again.
		if s.mayFormOwnerCycle(uid) && slices.ContainsFunc(owners, blocksOwnerDeletion) {
			s.unblockOwners(ref)
			return
		}
		options.PropagationPolicy = new(metav1.DeletePropagationForeground)
	case !service.HasPropagationFinalizer(obj):
		// Without a policy, a job would orphan its pods.
		options.PropagationPolicy = new(metav1.DeletePropagationBackground)
	}
	s.recordWrite(s.cluster.Delete(ref, options))
}

// classifyOwners returns the owners that exist and are not being deleted in the
// foreground. hasWaitingOwner reports whether any owner is being deleted in
// that way, and so waits for its dependents. An owner of an unknown kind counts
// as living, because there is no way to tell that it is gone.
func (s *Story) classifyOwners(
	ref Ref, owners []metav1.OwnerReference,
) (living []metav1.OwnerReference, hasWaitingOwner bool) {
	for _, ownerRef := range owners {
		owner, served := s.resolveOwner(ref, ownerRef)
		if !served {
			living = append(living, ownerRef)
			continue
		}
		switch obj := s.cluster.Get(owner); {
		case obj == nil || obj.GetUID() != ownerRef.UID:
			// The owner is gone, even if another object now has its name.
		case isDeletingInForeground(obj):
			hasWaitingOwner = true
		default:
			living = append(living, ownerRef)
		}
	}
	return living, hasWaitingOwner
}

// mayFormOwnerCycle reports whether the object with the given UID has a
// dependent that is being deleted in the foreground. Such a dependent waits for
// its own dependents, and the object may be among them. The references are not
// followed, so the result can be true without a cycle.
func (s *Story) mayFormOwnerCycle(uid types.UID) bool {
	for dependent := range s.dependents[uid] {
		if obj := s.cluster.Get(dependent); obj != nil && isDeletingInForeground(obj) {
			return true
		}
	}
	return false
}

// unblockOwners sets blockOwnerDeletion to false in all owner references of an
// object, so that its owners no longer wait for it.
func (s *Story) unblockOwners(ref Ref) {
	s.update(ref, "", func(object metav1.Object) {
		refs := object.GetOwnerReferences()
		for i := range refs {
			refs[i].BlockOwnerDeletion = new(false)
		}
		object.SetOwnerReferences(refs)
	})
}

// orphanDependents removes the references to owner from all of its dependents.
func (s *Story) orphanDependents(owner metav1.Object) {
	uid := owner.GetUID()
	isOwner := func(ownerRef metav1.OwnerReference) bool { return ownerRef.UID == uid }
	for dependent := range s.dependents[uid] {
		s.update(dependent, "", func(object metav1.Object) {
			object.SetOwnerReferences(slices.DeleteFunc(object.GetOwnerReferences(), isOwner))
		})
	}
}

func (s *Story) removeFinalizer(ref Ref, finalizer string) {
	matches := func(f string) bool { return f == finalizer }
	s.update(ref, "", func(object metav1.Object) {
		object.SetFinalizers(slices.DeleteFunc(object.GetFinalizers(), matches))
	})
}
