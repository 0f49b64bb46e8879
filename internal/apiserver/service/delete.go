package service

import (
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/object"
)

// Delete removes an object, or only marks it with a deletionTimestamp if
// something has to happen first:
//
//	ConfigMap                    removed
//	ConfigMap with a finalizer   marked
//	running pod                  marked, with its grace period
//	pod without a node           marked, and then removed
//
// If err is nil, version is the last state of the object, and gone reports
// whether it was removed, or would be if this were not a dry run.
//
// A real server first decides to remove an object and then removes it, so
// another write can come in between. beforeRemoval, if not nil, lets the caller
// provoke that race. Delete calls it after deciding to remove an object without
// marking it, except in a dry run. Delete then removes the newest state of the
// object, even if that has gained a finalizer.
func (s *Service) Delete(
	t Target, o metav1.DeleteOptions, beforeRemoval func(),
) (version *object.Version, gone bool, err error) {
	return s.deleteTarget(t, deleteRequest{options: o, beforeRemoval: beforeRemoval})
}

// DeleteInOneStep is like Delete, but a pod that has nothing to wait for is
// removed in one write, without being marked first. Objects that wait for a
// finalizer or a grace period are still only marked.
func (s *Service) DeleteInOneStep(t Target, o metav1.DeleteOptions) error {
	_, _, err := s.deleteTarget(t, deleteRequest{options: o, oneStep: true})
	return err
}

// deleteRequest describes how an object is deleted.
type deleteRequest struct {
	options metav1.DeleteOptions

	// oneStep removes a pod that has nothing to wait for without marking it
	// first. See DeleteInOneStep.
	oneStep bool

	// beforeRemoval may be nil. See Delete.
	beforeRemoval func()
}

func (d deleteRequest) dryRun() bool { return len(d.options.DryRun) > 0 }

// deleteTarget deletes an object. It tries again if another client writes the
// object meanwhile.
func (s *Service) deleteTarget(
	t Target, d deleteRequest,
) (version *object.Version, gone bool, err error) {
	if s.options.BeforeDelete != nil {
		s.options.BeforeDelete(t, &d.options)
	}
	if errs := metavalidation.ValidateDeleteOptions(&d.options); len(errs) > 0 {
		return nil, false, InvalidOptionsError("DeleteOptions", errs)
	}
	if err := checkDeletable(t); err != nil {
		return nil, false, err
	}

	err = s.withNewest(t, func(record *Record) error {
		version, gone, err = s.tryDelete(t, record, d)
		return err
	})
	return version, gone, err
}

// tryDelete makes one attempt at Delete. It returns mvcc.ErrConflict if the
// record is out of date.
func (s *Service) tryDelete(
	t Target, record *Record, d deleteRequest,
) (version *object.Version, gone bool, err error) {
	old := record.Value.ConvertTo(t.Kind)
	if err := checkDeletePreconditions(t, old.Meta(), d.options.Preconditions); err != nil {
		return nil, false, err
	}

	next := object.New(t.Kind, old.Copy())
	wasMarked := old.Meta().GetDeletionTimestamp() != nil

	// The first deletion of a CustomResourceDefinition (CRD) only marks it.
	// Storing the mark starts the deletion of its custom resources, after which
	// finalizeDefinition removes the CRD.
	crd, isUnstructured := next.Object().(*unstructured.Unstructured)
	isCRD := isUnstructured && t.Kind.StorageName() == crdStorage
	if isCRD && !wasMarked {
		if err := markDefinitionDeleting(crd); err != nil {
			return nil, false, err
		}
		version, err = s.commitUnlessDryRun(t, record, next, d.dryRun())
		return version, false, err
	}

	// markForDeletion changes next in place, which is safe until it is stored.
	switch markForDeletion(t.Kind, next.Object(), d) {
	case leaveUnchanged:
		return old, false, nil
	case storeMarked:
		version, err = s.commitIfChanged(t, record, next.Object(), d.dryRun())
		return version, false, err
	case storeMarkedThenRemove:
		version, err = s.commitThenRemove(t, record, next.Object(), d)
		return version, true, err
	default: // removeAtOnce
		if d.beforeRemoval == nil || d.dryRun() {
			version, err = s.removeUnlessDryRun(t, record, old, d.dryRun())
			return version, true, err
		}
		d.beforeRemoval()
		version, err = s.removeNewest(t, d.options.Preconditions)
		return version, true, err
	}
}

// markedPodLifetime is the time between the marking of a pod and its removal,
// if one request does both. A real server takes a moment between the two
// writes, in which controllers can see the mark.
const markedPodLifetime = time.Millisecond

// commitThenRemove replaces a record with a marked pod, removes the pod in a
// second write, and returns its last state. Between the two writes it may sleep
// for markedPodLifetime. A dry run does neither write.
func (s *Service) commitThenRemove(
	t Target, record *Record, marked runtime.Object, d deleteRequest,
) (*object.Version, error) {
	version, err := s.commitIfChanged(t, record, marked, d.dryRun())
	if err != nil || d.dryRun() {
		return version, err
	}

	// If the pod was marked by an earlier request, controllers have already had
	// the chance to see that.
	if isNewMark := record.Value.Meta().GetDeletionTimestamp() == nil; isNewMark {
		time.Sleep(markedPodLifetime)
	}

	// The pod may have changed since it was marked, and a new pod may even have
	// taken its name.
	current := s.currentRecord(t)
	if current == nil || current.Value.Meta().GetUID() != version.Meta().GetUID() {
		return version, nil // another request removed it
	}
	return s.commitRemoval(t, current)
}

// removeNewest removes whichever object has the target's name now. Like a real
// server, it checks the preconditions of the request, but does not look at
// finalizers again.
func (s *Service) removeNewest(t Target, p *metav1.Preconditions) (last *object.Version, err error) {
	err = s.withNewest(t, func(record *Record) error {
		if err := checkDeletePreconditions(t, record.Value.Meta(), p); err != nil {
			return err
		}
		last, err = s.commitRemoval(t, record)
		return err
	})
	return last, err
}

// checkDeletePreconditions returns a conflict if p, which may be nil, names a
// UID or resourceVersion other than that of m.
func checkDeletePreconditions(t Target, m metav1.Object, p *metav1.Preconditions) error {
	if p == nil {
		return nil
	}
	if p.UID != nil && *p.UID != m.GetUID() {
		return t.kindConflictError(fmt.Errorf(
			"the UID in the precondition (%s) does not match the UID in record (%s). "+
				"The object might have been deleted and then recreated",
			*p.UID, m.GetUID()))
	}
	if p.ResourceVersion != nil && *p.ResourceVersion != m.GetResourceVersion() {
		return t.kindConflictError(fmt.Errorf(
			"the ResourceVersion in the precondition (%s) does not match the "+
				"ResourceVersion in record (%s). The object might have been modified",
			*p.ResourceVersion, m.GetResourceVersion()))
	}
	return nil
}

// DeleteCollection lists objects, calls Delete with o and beforeRemoval for
// each of them, and returns the list. It skips objects that are gone by then,
// and stops at the first other error.
func (s *Service) DeleteCollection(
	t Target, which ListOptions, o metav1.DeleteOptions, beforeRemoval func(),
) (*List, error) {
	list, err := s.List(t, which)
	if err != nil {
		return nil, err
	}

	for _, record := range list.Records {
		t.Namespace = record.Key.Namespace
		t.Name = record.Key.Name
		if _, _, err := s.Delete(t, o, beforeRemoval); err != nil && !apierrors.IsNotFound(err) {
			return nil, err
		}
	}
	return list, nil
}
