package story

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/key"
)

// indexOwnersAndEnqueue updates the index of owned objects, and schedules the objects that an
// event affects: old and new owners, and after a deletion the owned objects.
func (s *Story) indexOwnersAndEnqueue(it workItem, e service.Event) {
	m := e.Version.Meta()
	for _, ref := range s.refs[it] {
		delete(s.owned[ref.UID], it)
		s.enqueueOwner(it, ref)
	}
	delete(s.refs, it)
	if e.Type == watch.Deleted {
		s.enqueueDependents(m.GetUID())
		delete(s.pods, m.GetUID())
		return
	}
	refs := m.GetOwnerReferences()
	if len(refs) > 0 {
		s.refs[it] = refs
	}
	for _, ref := range refs {
		if s.owned[ref.UID] == nil {
			s.owned[ref.UID] = map[workItem]struct{}{}
		}
		s.owned[ref.UID][it] = struct{}{}
		s.enqueueOwner(it, ref)
	}
}

func (s *Story) enqueueOwner(it workItem, ref metav1.OwnerReference) {
	if owner := s.ownerKind(ref); owner != nil {
		s.queue.add(workItem{owner, ownerKey(owner, it, ref)}, time.Now())
	}
}

func (s *Story) enqueueDependents(owner types.UID) {
	for dependent := range s.owned[owner] {
		s.queue.add(dependent, time.Now())
	}
}

func (s *Story) ownerKind(ref metav1.OwnerReference) *kind.Kind {
	k := s.service.Kinds().ByKind(schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind))
	if k == nil {
		return nil
	}
	return k.StorageKind()
}

func ownerKey(owner *kind.Kind, it workItem, ref metav1.OwnerReference) key.Key {
	if owner.Namespaced {
		return key.Key{Namespace: it.key.Namespace, Name: ref.Name}
	}
	return key.Key{Name: ref.Name}
}

// collectGarbage does the garbage collector's work for an object. It deletes the object
// if its owners are gone or wait for its deletion. It also carries out foreground
// and orphaning deletions. It returns true if the object does not exist.
func (s *Story) collectGarbage(it workItem) bool {
	version, err := s.service.Get(it.target())
	if err != nil {
		return true
	}
	m := version.Meta()
	switch {
	case m.GetDeletionTimestamp() == nil:
		s.collectDependent(it, m)
	case slices.ContainsFunc(m.GetFinalizers(), isStorageProtectionFinalizer):
		s.editMetadata(it, func(object metav1.Object) {
			object.SetFinalizers(slices.DeleteFunc(object.GetFinalizers(), isStorageProtectionFinalizer))
		})
	case slices.Contains(m.GetFinalizers(), metav1.FinalizerOrphanDependents):
		s.orphanDependents(m)
		s.removeFinalizer(it, metav1.FinalizerOrphanDependents)
	case isDeletingInForeground(m):
		s.enqueueDependents(m.GetUID())
		if !s.hasBlockingDependents(m.GetUID()) {
			s.removeFinalizer(it, metav1.FinalizerDeleteDependents)
		}
	}
	return false
}

// isStorageProtectionFinalizer reports whether a finalizer protects a claim or volume in use. The story
// removes it at once, because nothing is stored in volumes.
func isStorageProtectionFinalizer(finalizer string) bool {
	return finalizer == "kubernetes.io/pvc-protection" || finalizer == "kubernetes.io/pv-protection"
}

// isDeletingInForeground reports whether an object is being deleted in the foreground,
// after the objects that it owns.
func isDeletingInForeground(m metav1.Object) bool {
	return m.GetDeletionTimestamp() != nil && slices.Contains(m.GetFinalizers(), metav1.FinalizerDeleteDependents)
}

// hasBlockingDependents reports whether an owner still waits for an owned object. As with the
// real garbage collector, an object that blocks itself is never deleted, nor is a
// ring of objects that are all being deleted in the foreground.
func (s *Story) hasBlockingDependents(owner types.UID) bool {
	for dependent := range s.owned[owner] {
		version, err := s.service.Get(dependent.target())
		if err != nil {
			continue
		}
		if slices.ContainsFunc(version.Meta().GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return ref.UID == owner && blocksOwnerDeletion(ref) }) {
			return true
		}
	}
	return false
}

func blocksOwnerDeletion(ref metav1.OwnerReference) bool {
	return ref.BlockOwnerDeletion != nil && *ref.BlockOwnerDeletion
}

// collectDependent handles an owned object. If one owner remains, the object stays
// and loses the references to the others. Otherwise it is deleted: in the
// foreground if an owner waits for it, else in the background.
func (s *Story) collectDependent(it workItem, m metav1.Object) {
	refs := m.GetOwnerReferences()
	if len(refs) == 0 {
		return
	}
	living, waiting := s.existingOwners(it, refs)
	uid := m.GetUID()
	options := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}}
	switch {
	case len(living) == len(refs):
		return
	case len(living) > 0:
		s.editMetadata(it, func(object metav1.Object) { object.SetOwnerReferences(living) })
		return
	case waiting && len(s.owned[uid]) > 0:
		if s.mayFormOwnerCycle(uid) && slices.ContainsFunc(refs, blocksOwnerDeletion) {
			s.unblockOwners(it) // the object's event schedules it again
			return
		}
		options.PropagationPolicy = new(metav1.DeletePropagationForeground)
	}
	// After an error the object is gone or has been created again.
	_, _, _ = s.service.Delete(it.target(), options, service.Caller{})
}

// existingOwners returns the references to existing owners, and whether another owner
// waits for its owned objects. An owner of an unknown kind is assumed to exist.
func (s *Story) existingOwners(it workItem, refs []metav1.OwnerReference) (living []metav1.OwnerReference, waiting bool) {
	for _, ref := range refs {
		owner := s.ownerKind(ref)
		if owner == nil {
			living = append(living, ref)
			continue
		}
		version, err := s.service.Get(workItem{owner, ownerKey(owner, it, ref)}.target())
		switch {
		case err != nil || version.Meta().GetUID() != ref.UID:
		case isDeletingInForeground(version.Meta()):
			waiting = true
		default:
			living = append(living, ref)
		}
	}
	return living, waiting
}

// mayFormOwnerCycle reports whether an object owns another one that waits for its own
// owned objects, which may include the first.
func (s *Story) mayFormOwnerCycle(uid types.UID) bool {
	for dependent := range s.owned[uid] {
		if version, err := s.service.Get(dependent.target()); err == nil && isDeletingInForeground(version.Meta()) {
			return true
		}
	}
	return false
}

// unblockOwners lets the owners be deleted before the object, which breaks a ring.
func (s *Story) unblockOwners(it workItem) {
	s.editMetadata(it, func(object metav1.Object) {
		refs := object.GetOwnerReferences()
		for i := range refs {
			refs[i].BlockOwnerDeletion = new(false)
		}
		object.SetOwnerReferences(refs)
	})
}

// orphanDependents removes an owner from the objects that it owns.
func (s *Story) orphanDependents(m metav1.Object) {
	uid := m.GetUID()
	for dependent := range s.owned[uid] {
		s.editMetadata(dependent, func(object metav1.Object) {
			object.SetOwnerReferences(slices.DeleteFunc(object.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return ref.UID == uid }))
		})
	}
	delete(s.owned, uid)
}

func (s *Story) removeFinalizer(it workItem, finalizer string) {
	s.editMetadata(it, func(object metav1.Object) {
		object.SetFinalizers(slices.DeleteFunc(object.GetFinalizers(), func(f string) bool { return f == finalizer }))
	})
}

// editMetadata changes the metadata of an object. It ignores an object that does not
// exist.
func (s *Story) editMetadata(it workItem, change func(metav1.Object)) {
	_, _ = s.service.Update(it.target(), func(current runtime.Object) (runtime.Object, error) {
		m, err := meta.Accessor(current)
		if err == nil {
			change(m)
		}
		return current, err
	}, s.writeOptions())
}
