package service

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/internal/key"
)

// cleanupFinalizer keeps a definition that is being deleted until its objects are
// gone.
const cleanupFinalizer = "customresourcecleanup.apiextensions.k8s.io"

// markDefinitionDeleting starts the deletion of a definition.
func markDefinitionDeleting(u *unstructured.Unstructured) error {
	now := metav1.Time{Time: time.Now().UTC().Truncate(time.Second)}
	u.SetDeletionTimestamp(&now)
	if finalizers := u.GetFinalizers(); !slices.Contains(finalizers, cleanupFinalizer) {
		u.SetFinalizers(append(finalizers, cleanupFinalizer))
	}
	return setTerminating(
		u, "InstanceDeletionPending",
		"CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon")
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

// finalizeDefinition deletes the objects of a definition that is being deleted,
// and then the definition. It is called again when the last object is removed.
func (s *Service) finalizeDefinition(name string) {
	kinds, ok := s.beginPurge(name)
	if !ok {
		return
	}

	if len(kinds) > 0 {
		s.deleteAllOfKind(kinds[0])
	}
	s.endPurge(name)

	// Look for remaining objects only after endPurge. An earlier removal is then
	// seen here, and a later one runs finalizeDefinition again.
	empty := true
	for range s.store.LatestSnapshot(name).All("", key.Key{}) {
		empty = false
		break
	}

	s.editDefinition(name, func(u *unstructured.Unstructured) bool {
		if u.GetDeletionTimestamp() == nil || !slices.Contains(u.GetFinalizers(), cleanupFinalizer) {
			return false
		}
		if empty || len(kinds) == 0 {
			u.SetFinalizers(slices.DeleteFunc(u.GetFinalizers(), func(f string) bool {
				return f == cleanupFinalizer
			}))
			return true
		}

		d, err := readDefinition(u)
		isInProgress := func(c definitionCondition) bool {
			return c.Reason == "InstanceDeletionInProgress"
		}
		if err != nil || slices.ContainsFunc(d.Status.Conditions, isInProgress) {
			return false
		}
		return setTerminating(
			u, "InstanceDeletionInProgress", "CustomResource deletion is in progress") == nil
	})
}

// beginPurge claims the deletion of a CRD's objects, and returns its kinds. ok
// is false if the CRD is not being deleted, or another purge is running.
// Otherwise the caller must call endPurge.
func (s *Service) beginPurge(name string) (kinds []*kind.Kind, ok bool) {
	s.publishing.Lock()
	defer s.publishing.Unlock()

	d := s.defined[name]
	if d == nil || !d.terminating || d.purging {
		return nil, false
	}
	d.purging = true
	return d.kinds, true
}

func (s *Service) endPurge(name string) {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	if d := s.defined[name]; d != nil {
		d.purging = false
	}
}

// deleteAllOfKind deletes all objects of a kind. Objects with finalizers stay
// for now.
func (s *Service) deleteAllOfKind(k *kind.Kind) {
	t := Target{Kind: k}
	for record := range s.store.LatestSnapshot(k.StorageName()).All("", key.Key{}) {
		t.Namespace = record.Key.Namespace
		t.Name = record.Key.Name
		// The object may be gone already.
		_, _, _ = s.deleteTarget(t, deleteRequest{})
	}
}
