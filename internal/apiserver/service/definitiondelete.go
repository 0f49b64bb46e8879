package service

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/watch"
)

// This file deletes a CustomResourceDefinition (CRD) together with its custom
// resources. That takes three steps:
//
//  1. Delete marks the CRD with a deletionTimestamp and adds cleanupFinalizer.
//  2. Storing the marked CRD calls finalizeDefinition, which deletes all of
//     its custom resources. This is called a purge. Custom resources with
//     finalizers of their own may stay for a while.
//  3. When the last custom resource is gone, finalizeDefinition removes
//     cleanupFinalizer. That removes the CRD, unless it has other finalizers.

// cleanupFinalizer delays the removal of a CRD until its objects are gone.
const cleanupFinalizer = "customresourcecleanup.apiextensions.k8s.io"

// The reasons of a CRD's Terminating condition, before and after the purge.
const (
	reasonDeletionPending    = "InstanceDeletionPending"
	reasonDeletionInProgress = "InstanceDeletionInProgress"
)

// markDefinitionDeleting gives a CRD its deletionTimestamp, cleanupFinalizer
// and the condition Terminating. The caller stores the result.
func markDefinitionDeleting(u *unstructured.Unstructured) error {
	now := timestamp(time.Now())
	u.SetDeletionTimestamp(&now)
	if finalizers := u.GetFinalizers(); !slices.Contains(finalizers, cleanupFinalizer) {
		u.SetFinalizers(append(finalizers, cleanupFinalizer))
	}

	const message = "CustomResourceDefinition marked for deletion; " +
		"CustomResource deletion will begin soon"
	return setTerminating(u, reasonDeletionPending, message)
}

// setTerminating sets the Terminating condition of a CRD.
func setTerminating(u *unstructured.Unstructured, reason, message string) error {
	d, err := readDefinition(u)
	if err != nil {
		return err
	}
	d.Status.setCondition(definitionCondition{
		Type:    conditionTerminating,
		Status:  "True",
		Reason:  reason,
		Message: message,
	})
	return setDefinitionStatus(u, d.Status)
}

// finalizeDefinition advances the deletion of the named CRD, if one is under
// way. commit calls it after each change of the CRD, and after each removal of
// one of its custom resources. The caller must not hold s.definitionsMu.
func (s *Service) finalizeDefinition(name string) {
	kinds, ok := s.beginPurge(name)
	if !ok {
		return
	}

	// A CRD that was never established has no kinds, and so no objects.
	isServed := len(kinds) > 0
	if isServed {
		s.deleteAllOfKind(kinds[0]) // all versions share their objects
	}
	s.endPurge(name)

	// While the purge runs, calls of finalizeDefinition by other removals return
	// at once. Looking for remaining objects only after endPurge makes up for
	// that: a removal before endPurge is seen here, and a later one can begin a
	// purge of its own.
	mustWait := isServed && s.hasObjects(name)

	s.editDefinition(name, func(crd *unstructured.Unstructured) (changed bool) {
		switch {
		case !awaitsCleanup(crd):
			return false // cleanupFinalizer is gone already
		case mustWait:
			return markCleanupInProgress(crd)
		}
		removeCleanupFinalizer(crd)
		return true
	})
}

// hasObjects reports whether any object of a resource exists. The resource of a
// CRD's objects has the same name as the CRD, PLURAL.GROUP.
func (s *Service) hasObjects(resource string) bool {
	for range s.store.LatestSnapshot(resource).All("", watch.Key{}) {
		return true
	}
	return false
}

// awaitsCleanup reports whether a CRD is being deleted and still has
// cleanupFinalizer.
func awaitsCleanup(crd *unstructured.Unstructured) bool {
	isMarked := crd.GetDeletionTimestamp() != nil
	return isMarked && slices.Contains(crd.GetFinalizers(), cleanupFinalizer)
}

func removeCleanupFinalizer(crd *unstructured.Unstructured) {
	isCleanup := func(finalizer string) bool { return finalizer == cleanupFinalizer }
	crd.SetFinalizers(slices.DeleteFunc(crd.GetFinalizers(), isCleanup))
}

// markCleanupInProgress records in a CRD's status that it waits for its custom
// resources. It changes nothing if the status says so already. Each write of
// the CRD calls finalizeDefinition again, so the writes would otherwise never
// end.
func markCleanupInProgress(crd *unstructured.Unstructured) (changed bool) {
	isInProgress := func(c definitionCondition) bool { return c.Reason == reasonDeletionInProgress }
	d, err := readDefinition(crd)
	if err != nil || slices.ContainsFunc(d.Status.Conditions, isInProgress) {
		return false
	}

	err = setTerminating(crd, reasonDeletionInProgress, "CustomResource deletion is in progress")
	return err == nil
}

// beginPurge claims the deletion of a CRD's custom resources, and returns the
// CRD's kinds. Without the claim, each removal during a purge would start
// another purge inside the first.
//
// ok is false if the CRD is not being deleted, or if a purge is running
// already. If ok is true, the caller must call endPurge.
func (s *Service) beginPurge(name string) (kinds []*kind.Kind, ok bool) {
	s.definitionsMu.Lock()
	defer s.definitionsMu.Unlock()

	served := s.definitions[name]
	isTerminating := served != nil && served.terminating
	if !isTerminating || served.purging {
		return nil, false
	}
	served.purging = true
	return served.kinds, true
}

// endPurge releases the claim of beginPurge.
func (s *Service) endPurge(name string) {
	s.definitionsMu.Lock()
	defer s.definitionsMu.Unlock()

	// The CRD may have been removed during the purge.
	if served := s.definitions[name]; served != nil {
		served.purging = false
	}
}

// deleteAllOfKind deletes all objects of a kind. Objects with finalizers stay
// for now.
func (s *Service) deleteAllOfKind(k *kind.Kind) {
	t := Target{Kind: k}
	for record := range s.store.LatestSnapshot(k.StorageName()).All("", watch.Key{}) {
		t.Namespace = record.Key.Namespace
		t.Name = record.Key.Name
		// The error is ignored, because another request may have removed the object
		// already. finalizeDefinition checks afterwards whether any are left.
		_, _, _ = s.deleteTarget(t, deleteRequest{})
	}
}
