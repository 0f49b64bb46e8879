package service

import (
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
)

// markedFor is the time between the marking of a pod and its removal, if one
// request does both. A real server needs it for two writes, and controllers see
// the mark.
const markedFor = time.Millisecond

// undeletableNamespaces are the namespaces that cannot be deleted.
var undeletableNamespaces = []string{
	metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic,
}

var schemaNamespaces = schema.GroupResource{Resource: "namespaces"}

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

// removeRecord deletes a record and returns answer. As on a real server the
// event has the stored state, without the marks of the deleting request.
func (s *Service) removeRecord(
	t Target, record *Record, answer *object.Version, dryRun bool,
) (*object.Version, error) {
	if dryRun {
		return answer, nil
	}
	_, err := s.commitRemoval(t, record)
	return answer, err
}

// commitRemoval deletes a record and returns its last version, which has the
// deletion's resourceVersion.
func (s *Service) commitRemoval(t Target, record *Record) (*object.Version, error) {
	last := object.New(record.Value.Kind(), record.Value.Copy())
	err := s.commit(t, storeChange{
		Resource: t.Kind.StorageName(),
		Key:      t.Key(),
		Expect:   record.Version,
		Value:    last,
		Delete:   true,
	})
	if err != nil {
		return nil, err
	}
	return last, nil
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

// gracePeriod returns the object's grace period in seconds, and whether its kind
// has one, as pods do. It is 0 for a pod without a node.
func gracePeriod(
	obj runtime.Object, m metav1.Object, o metav1.DeleteOptions,
) (graceful bool, seconds int64) {
	pod, ok := obj.(*corev1.Pod)
	if !ok {
		return false, 0
	}
	if m.GetDeletionTimestamp() != nil {
		return shortenedGracePeriod(m, o.GracePeriodSeconds)
	}

	switch {
	case pod.Spec.NodeName == "" || pod.Status.Phase == corev1.PodFailed ||
		pod.Status.Phase == corev1.PodSucceeded:
		seconds = 0
	case o.GracePeriodSeconds != nil:
		seconds = *o.GracePeriodSeconds
	case pod.Spec.TerminationGracePeriodSeconds != nil:
		seconds = *pod.Spec.TerminationGracePeriodSeconds
	default:
		seconds = corev1.DefaultTerminationGracePeriodSeconds
	}
	if seconds < 0 {
		seconds = 1
	}
	return true, seconds
}

// shortenedGracePeriod returns the grace period of an object that is already
// being deleted. Another deletion can only shorten it.
func shortenedGracePeriod(m metav1.Object, wish *int64) (graceful bool, seconds int64) {
	current := int64(0)
	if m.GetDeletionGracePeriodSeconds() != nil {
		current = *m.GetDeletionGracePeriodSeconds()
	}

	switch {
	case current <= 0:
		return false, 0
	case wish == nil || *wish >= current:
		return true, current
	case *wish < 0:
		return true, 1
	}
	return true, *wish
}

// markGracefulDeletion sets the deletionTimestamp to the end of the grace
// period. A shortened period counts from the first request: if a pod was
// deleted at 12:00:00 with 30 seconds, a second request with 10 seconds moves
// the timestamp from 12:00:30 to 12:00:10.
func markGracefulDeletion(m metav1.Object, grace int64) {
	requested := time.Now()
	if at := m.GetDeletionTimestamp(); at != nil {
		if current := m.GetDeletionGracePeriodSeconds(); current != nil {
			requested = at.Add(-time.Duration(*current) * time.Second)
		}
	} else if m.GetGeneration() > 0 {
		m.SetGeneration(m.GetGeneration() + 1)
	}

	at := metav1.Time{
		Time: requested.Add(time.Duration(grace) * time.Second).UTC().Truncate(time.Second),
	}
	m.SetDeletionTimestamp(&at)
	m.SetDeletionGracePeriodSeconds(&grace)
}

// markDeleting marks an object that waits for finalizers, but not for a grace
// period.
func markDeleting(obj runtime.Object, m metav1.Object) {
	now := metav1.Time{Time: time.Now().UTC().Truncate(time.Second)}
	if m.GetDeletionTimestamp() == nil && m.GetGeneration() > 0 {
		m.SetGeneration(m.GetGeneration() + 1)
	}
	if at := m.GetDeletionTimestamp(); at == nil || at.After(now.Time) {
		m.SetDeletionTimestamp(&now)
	}

	if namespace, ok := obj.(*corev1.Namespace); ok {
		namespace.Status.Phase = corev1.NamespaceTerminating
		return
	}
	m.SetDeletionGracePeriodSeconds(new(int64))
}

// waitsForContentDeletion reports whether an object waits for a controller that
// removes its contents.
func waitsForContentDeletion(obj runtime.Object) bool {
	namespace, ok := obj.(*corev1.Namespace)
	return ok && len(namespace.Spec.Finalizers) > 0
}

// propagationFinalizers adds the finalizers of the propagation policy. A garbage
// collector removes them again.
func propagationFinalizers(m metav1.Object, o metav1.DeleteOptions) []string {
	// OrphanDependents is deprecated, but a real server still reads it.
	var want string
	switch {
	case o.PropagationPolicy != nil && *o.PropagationPolicy == metav1.DeletePropagationForeground:
		want = metav1.FinalizerDeleteDependents
	case o.PropagationPolicy != nil && *o.PropagationPolicy == metav1.DeletePropagationOrphan,
		o.PropagationPolicy == nil && o.OrphanDependents != nil && *o.OrphanDependents:
		want = metav1.FinalizerOrphanDependents
	case o.PropagationPolicy == nil && o.OrphanDependents == nil:
		return m.GetFinalizers()
	}

	finalizers := slices.DeleteFunc(slices.Clone(m.GetFinalizers()), func(f string) bool {
		return f == metav1.FinalizerDeleteDependents || f == metav1.FinalizerOrphanDependents
	})
	if want != "" {
		finalizers = append(finalizers, want)
	}

	// Keep the original order if the set is the same, so that the object does not
	// change.
	if sets.New(finalizers...).Equal(sets.New(m.GetFinalizers()...)) {
		return m.GetFinalizers()
	}
	return finalizers
}

// FinalizeNamespace replaces a namespace's spec.finalizers. A namespace that is
// being deleted is removed with its last finalizer.
func (s *Service) FinalizeNamespace(
	t Target, obj runtime.Object, o WriteOptions,
) (*object.Version, error) {
	t.Subresource = "finalize"
	return s.Replace(t, obj, o)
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
