package story

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/key"
)

// indexOwnersAndEnqueue updates the index of owned objects, and schedules the
// objects that an event affects: old and new owners, and after a deletion the
// owned objects.
func (s *Story) indexOwnersAndEnqueue(it Ref, e Event) {
	m := e.Object
	for _, ref := range s.refs[it] {
		delete(s.owned[ref.UID], it)
		s.enqueueOwner(it, ref)
	}
	delete(s.refs, it)

	if e.Deleted {
		s.enqueueDependents(m.GetUID())
		delete(s.pods, m.GetUID())
		delete(s.templates, m.GetUID())
		delete(s.ended, m.GetUID())
		return
	}

	refs := m.GetOwnerReferences()
	if len(refs) > 0 {
		s.refs[it] = refs
	}
	for _, ref := range refs {
		if s.owned[ref.UID] == nil {
			s.owned[ref.UID] = map[Ref]struct{}{}
		}
		s.owned[ref.UID][it] = struct{}{}
		s.enqueueOwner(it, ref)
	}
}

func (s *Story) enqueueOwner(it Ref, ref metav1.OwnerReference) {
	if owner, served := s.ownerOf(it, ref); served {
		s.queue.add(owner, time.Now())
	}
}

func (s *Story) enqueueDependents(owner types.UID) {
	for dependent := range s.owned[owner] {
		s.queue.add(dependent, time.Now())
	}
}

// ownerOf returns the object that ref, an owner reference of it, points to.
// served is false for an unknown kind.
func (s *Story) ownerOf(it Ref, ref metav1.OwnerReference) (owner Ref, served bool) {
	gvk := schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind)
	resource, namespaced, served := s.cluster.ResourceOf(gvk)
	owner = Ref{resource, key.Key{Name: ref.Name}}
	if namespaced {
		owner.Key.Namespace = it.Key.Namespace
	}
	return owner, served
}

// collectGarbage does the garbage collector's work for an object. It deletes the
// object if its owners are gone or wait for its deletion. It also carries out
// foreground and orphaning deletions. It returns true if the object does not
// exist.
func (s *Story) collectGarbage(it Ref) bool {
	switch m := s.cluster.Get(it); {
	case m == nil:
		return true
	case m.GetDeletionTimestamp() == nil:
		s.collectDependent(it, m)
	case slices.ContainsFunc(m.GetFinalizers(), isStorageProtectionFinalizer):
		update(s, it, "", func(object metav1.Object) {
			object.SetFinalizers(slices.DeleteFunc(object.GetFinalizers(),
				isStorageProtectionFinalizer))
		})
	case slices.Contains(m.GetFinalizers(), metav1.FinalizerOrphanDependents):
		// The finalizer stays until all dependents are released. Otherwise the rest
		// would lose their owner, and be collected.
		s.orphanDependents(m)
		if !s.failed {
			delete(s.owned, m.GetUID())
			s.removeFinalizer(it, metav1.FinalizerOrphanDependents)
		}
	case isDeletingInForeground(m):
		s.enqueueDependents(m.GetUID())
		if !s.hasBlockingDependents(m.GetUID()) {
			s.removeFinalizer(it, metav1.FinalizerDeleteDependents)
		}
	}
	return false
}

// isStorageProtectionFinalizer reports whether a finalizer protects a claim or
// volume in use. The story removes it at once, because nothing is stored in
// volumes.
func isStorageProtectionFinalizer(finalizer string) bool {
	return finalizer == "kubernetes.io/pvc-protection" || finalizer == "kubernetes.io/pv-protection"
}

// isDeletingInForeground reports whether an object is being deleted in the
// foreground, after the objects that it owns.
func isDeletingInForeground(m metav1.Object) bool {
	return m.GetDeletionTimestamp() != nil &&
		slices.Contains(m.GetFinalizers(), metav1.FinalizerDeleteDependents)
}

// hasBlockingDependents reports whether an owner still waits for an owned
// object. As with the real garbage collector, an object that blocks itself is
// never deleted, nor is a ring of objects that are all being deleted in the
// foreground.
func (s *Story) hasBlockingDependents(owner types.UID) bool {
	blocksOwner := func(ref metav1.OwnerReference) bool {
		return ref.UID == owner && blocksOwnerDeletion(ref)
	}
	for dependent := range s.owned[owner] {
		m := s.cluster.Get(dependent)
		if m != nil && slices.ContainsFunc(m.GetOwnerReferences(), blocksOwner) {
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
func (s *Story) collectDependent(it Ref, m metav1.Object) {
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
		update(s, it, "", func(object metav1.Object) { object.SetOwnerReferences(living) })
		return
	case waiting && len(s.owned[uid]) > 0:
		// Suppose that A and B own each other, and A is deleted in the foreground.
		// If B were now deleted in the same way, each would wait for the other. So B
		// first stops blocking A, and the event of that write queues B again.
		if s.mayFormOwnerCycle(uid) && slices.ContainsFunc(refs, blocksOwnerDeletion) {
			s.unblockOwners(it)
			return
		}
		options.PropagationPolicy = new(metav1.DeletePropagationForeground)
	}
	s.recordWrite(s.cluster.Delete(it, options))
}

// existingOwners returns the references to existing owners, and whether another owner
// waits for its owned objects. An owner of an unknown kind is assumed to exist.
func (s *Story) existingOwners(
	it Ref, refs []metav1.OwnerReference,
) (living []metav1.OwnerReference, waiting bool) {
	for _, ref := range refs {
		owner, served := s.ownerOf(it, ref)
		if !served {
			living = append(living, ref)
			continue
		}
		switch m := s.cluster.Get(owner); {
		case m == nil || m.GetUID() != ref.UID:
		case isDeletingInForeground(m):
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
		if m := s.cluster.Get(dependent); m != nil && isDeletingInForeground(m) {
			return true
		}
	}
	return false
}

// unblockOwners lets the owners be deleted before the object, which breaks a ring.
func (s *Story) unblockOwners(it Ref) {
	update(s, it, "", func(object metav1.Object) {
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
	isOwner := func(ref metav1.OwnerReference) bool { return ref.UID == uid }
	for dependent := range s.owned[uid] {
		update(s, dependent, "", func(object metav1.Object) {
			object.SetOwnerReferences(slices.DeleteFunc(object.GetOwnerReferences(), isOwner))
		})
	}
}

func (s *Story) removeFinalizer(it Ref, finalizer string) {
	matches := func(f string) bool { return f == finalizer }
	update(s, it, "", func(object metav1.Object) {
		object.SetFinalizers(slices.DeleteFunc(object.GetFinalizers(), matches))
	})
}
