package service

import (
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
)

// markedFor is the time between the marking of a pod and its removal, if one
// request does both. A real server needs it for two writes, and controllers see
// the mark.
const markedFor = time.Millisecond

// Delete removes an object, or only marks it as being deleted while it has
// finalizers or a grace period. gone reports which. The returned version is the
// object's last one.
//
// If beforeRemoval is not nil, Delete calls it when it has decided to remove an
// object without marking it. It then removes the newest version, also if that
// has finalizers.
func (s *Service) Delete(
	t Target, o metav1.DeleteOptions, beforeRemoval func(),
) (version *object.Version, gone bool, err error) {
	return s.deleteTarget(t, deleteRequest{options: o, beforeRemoval: beforeRemoval})
}

// DeleteInOneStep is like Delete, but an object that can be removed at once is
// not marked first.
func (s *Service) DeleteInOneStep(t Target, o metav1.DeleteOptions) error {
	_, _, err := s.deleteTarget(t, deleteRequest{options: o, oneStep: true})
	return err
}

// deleteRequest describes how an object is deleted.
type deleteRequest struct {
	options metav1.DeleteOptions

	// oneStep skips the marking of an object that is removed at once.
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
		return nil, false, apierrors.NewInvalid(
			schema.GroupKind{Group: metav1.GroupName, Kind: "DeleteOptions"}, "", errs)
	}
	if t.Kind.StorageName() == "namespaces" && slices.Contains(undeletableNamespaces, t.Name) {
		return nil, false, apierrors.NewForbidden(
			schemaNamespaces, t.Name, errors.New("this namespace may not be deleted"))
	}

	for {
		record := s.store.Get(t.Kind.StorageName(), t.Key())
		if record == nil {
			return nil, false, t.notFoundError()
		}
		version, gone, err = s.tryDelete(t, record, d)
		if !errors.Is(err, mvcc.ErrConflict) {
			return version, gone, err
		}
	}
}

// tryDelete makes one attempt at Delete. It returns mvcc.ErrConflict if the
// record is out of date. What happens depends on the object:
//
//	ConfigMap                    removed
//	ConfigMap with a finalizer   marked with a deletionTimestamp
//	running pod                  marked, with its grace period
//	pod without a node           marked, and then removed
func (s *Service) tryDelete(
	t Target, record *Record, d deleteRequest,
) (*object.Version, bool, error) {
	old, err := record.Value.ConvertTo(t.Kind)
	if err != nil {
		return nil, false, apierrors.NewInternalError(err)
	}
	o := d.options
	if err := checkDeletePreconditions(t, old.Meta(), o.Preconditions); err != nil {
		return nil, false, err
	}

	next := object.New(t.Kind, old.Copy())
	m := next.Meta()

	// A CRD is only marked here. finalizeDefinition removes it after its objects.
	definition, ok := next.Object().(*unstructured.Unstructured)
	if ok && t.Kind.StorageName() == crdStorage && m.GetDeletionTimestamp() == nil {
		if err := markDefinitionDeleting(definition); err != nil {
			return nil, false, err
		}
		version, err := s.commitUpdate(t, record, next, d.dryRun())
		return version, false, err
	}

	// Only a shorter grace period changes a deletion that is under way.
	graceful, grace := gracePeriod(next.Object(), m, o)
	current := m.GetDeletionGracePeriodSeconds()
	isSamePeriod := graceful && current != nil && *current == grace
	if isSamePeriod && m.GetDeletionTimestamp() != nil {
		return old, false, nil
	}

	// The propagation policy may add or remove a finalizer, so it comes before
	// the choice between marking and removing.
	m.SetFinalizers(propagationFinalizers(m, o))
	isBlocked := len(m.GetFinalizers()) > 0 || waitsForContentDeletion(next.Object())
	gone := grace == 0 && !isBlocked
	graceful = graceful && !(gone && d.oneStep)
	switch {
	case graceful:
		markGracefulDeletion(m, grace)
	case isBlocked:
		markDeleting(next.Object(), m)
	case d.beforeRemoval != nil && !d.dryRun():
		d.beforeRemoval()
		version, err := s.removeNewest(t, o.Preconditions)
		return version, true, err
	default:
		version, err := s.removeRecord(t, record, old, d.dryRun())
		return version, true, err
	}

	version, err := s.storeIfChanged(t, record, next.Object(), d.dryRun())
	if err != nil || !gone || d.dryRun() {
		return version, gone, err
	}

	// The API always marks a pod before it removes it.
	if old.Meta().GetDeletionTimestamp() == nil {
		time.Sleep(markedFor)
	}
	return s.removeMarked(t, version)
}

// removeMarked removes an object that has just been marked. mvcc.ErrConflict asks
// for a retry.
func (s *Service) removeMarked(t Target, marked *object.Version) (*object.Version, bool, error) {
	record := s.store.Get(t.Kind.StorageName(), t.Key())
	if record == nil || record.Value.Meta().GetUID() != marked.Meta().GetUID() {
		return marked, true, nil // another request has removed it
	}

	version, err := s.commitRemoval(t, record)
	return version, true, err
}

// removeNewest removes the object that has the name now. Like a real server it
// checks only the preconditions.
func (s *Service) removeNewest(t Target, p *metav1.Preconditions) (*object.Version, error) {
	for {
		record := s.store.Get(t.Kind.StorageName(), t.Key())
		if record == nil {
			return nil, t.notFoundError()
		}
		if err := checkDeletePreconditions(t, record.Value.Meta(), p); err != nil {
			return nil, err
		}

		version, err := s.commitRemoval(t, record)
		if !errors.Is(err, mvcc.ErrConflict) {
			return version, err
		}
	}
}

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

// DeleteCollection deletes all objects that a list returns, and returns them.
// It passes beforeRemoval to each Delete.
func (s *Service) DeleteCollection(
	t Target, l ListOptions, o metav1.DeleteOptions, beforeRemoval func(),
) (*List, error) {
	list, err := s.List(t, l)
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
