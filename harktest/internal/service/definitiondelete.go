package service

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/watch"
)

// This file deletes a CRD together with its custom resources. Delete marks the
// CRD and adds cleanupFinalizer. Storing that change calls finalizeDefinition,
// which purges the CRD, that is, deletes all its objects. Objects with
// finalizers of their own may stay for a while. When the last one is gone,
// cleanupFinalizer is removed, and the CRD with it unless it has others.

// cleanupFinalizer delays the removal of a CRD until its objects are gone.
const cleanupFinalizer = "customresourcecleanup.apiextensions.k8s.io"

// The reasons of a CRD's Terminating condition, before and after the purge.
const (
	reasonDeletionPending    = "InstanceDeletionPending"
	reasonDeletionInProgress = "InstanceDeletionInProgress"
)

// markDefinitionDeleting starts the deletion of a definition.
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

// finalizeDefinition advances the deletion of a CRD, if one is under way. It is
// called after each change of the CRD, and each removal of one of its objects.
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

	// Look for remaining objects only after endPurge. An earlier removal is then
	// seen here, and a later one runs finalizeDefinition again.
	mustWait := isServed && s.hasObjects(name)

	s.editDefinition(name, func(crd *unstructured.Unstructured) (changed bool) {
		switch {
		case !awaitsCleanup(crd):
			return false
		case mustWait:
			return markCleanupInProgress(crd)
		}
		removeCleanupFinalizer(crd)
		return true
	})
}

// hasObjects reports whether any object of a resource exists.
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

// markCleanupInProgress records in a CRD's status that it waits for its
// objects. It does so only once, because each write of the CRD leads here
// again.
func markCleanupInProgress(crd *unstructured.Unstructured) (changed bool) {
	isInProgress := func(c definitionCondition) bool { return c.Reason == reasonDeletionInProgress }
	d, err := readDefinition(crd)
	if err != nil || slices.ContainsFunc(d.Status.Conditions, isInProgress) {
		return false
	}

	err = setTerminating(crd, reasonDeletionInProgress, "CustomResource deletion is in progress")
	return err == nil
}

// beginPurge claims the deletion of a CRD's objects, and returns its kinds. ok
// is false if the CRD is not being deleted, or another purge is running.
// Otherwise the caller must call endPurge.
func (s *Service) beginPurge(name string) (kinds []*kind.Kind, ok bool) {
	s.definitionsMu.Lock()
	defer s.definitionsMu.Unlock()

	d := s.definitions[name]
	isTerminating := d != nil && d.terminating
	if !isTerminating || d.purging {
		return nil, false
	}
	d.purging = true
	return d.kinds, true
}

// endPurge releases the claim of beginPurge.
func (s *Service) endPurge(name string) {
	s.definitionsMu.Lock()
	defer s.definitionsMu.Unlock()
	if d := s.definitions[name]; d != nil {
		d.purging = false
	}
}

// deleteAllOfKind deletes all objects of a kind. Objects with finalizers stay
// for now.
func (s *Service) deleteAllOfKind(k *kind.Kind) {
	t := Target{Kind: k}
	for record := range s.store.LatestSnapshot(k.StorageName()).All("", watch.Key{}) {
		t.Namespace = record.Key.Namespace
		t.Name = record.Key.Name
		// The object may be gone already.
		_, _, _ = s.deleteTarget(t, deleteRequest{})
	}
}
