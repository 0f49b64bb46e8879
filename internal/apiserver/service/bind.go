package service

import (
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/object"
)

// Bind implements the subresource pods/binding, through which a scheduler
// assigns a pod to a node. It returns the updated pod.
func (s *Service) Bind(t Target, b *corev1.Binding, o WriteOptions) (*object.Version, error) {
	if b.Name != t.Name {
		return nil, BadRequest("name in URL does not match name in Binding object")
	}
	if err := setOrCheckNamespace(t, b); err != nil {
		return nil, err
	}
	if b.Target.Name == "" {
		return nil, BadRequest("the target of a binding needs a name")
	}

	t.Subresource = "binding"
	o.skipDefaultAndTrack = true // a binding records no owner in managedFields
	return s.Update(t, func(current runtime.Object) (runtime.Object, error) {
		pod := current.(*corev1.Pod)
		if err := checkBindable(t, pod, b); err != nil {
			return nil, err
		}
		assignToNode(pod, b)
		return pod, nil
	}, o)
}

// checkBindable returns a Conflict error if the binding is meant for another
// pod of the same name, or if the pod is being deleted or already has a node.
func checkBindable(t Target, pod *corev1.Pod, b *corev1.Binding) error {
	switch {
	case b.UID != "" && b.UID != pod.UID:
		reason := errors.New("the UID in the binding does not match the UID of the pod")
		return t.conflictError(reason)
	case pod.DeletionTimestamp != nil:
		reason := fmt.Errorf("pod %s is being deleted, cannot be assigned to a host", pod.Name)
		return t.bindingConflictError(reason)
	case pod.Spec.NodeName != "":
		reason := fmt.Errorf(`pod %s is already assigned to node "%s"`, pod.Name, pod.Spec.NodeName)
		return t.bindingConflictError(reason)
	}
	return nil
}

// bindingConflictError is like conflictError, but names the subresource.
func (t Target) bindingConflictError(err error) error {
	return apierrors.NewConflict(schema.GroupResource{Resource: "pods/binding"}, t.Name, err)
}

// assignToNode copies the node and the annotations of a binding to a pod, and
// marks the pod as scheduled.
func assignToNode(pod *corev1.Pod, b *corev1.Binding) {
	pod.Spec.NodeName = b.Target.Name
	for name, value := range b.Annotations {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, name, value)
	}
	markScheduled(&pod.Status)
}

// markScheduled makes the condition PodScheduled true. Its transition time
// changes only if it was not true before.
func markScheduled(status *corev1.PodStatus) {
	now := timestamp(time.Now())
	for i := range status.Conditions {
		if c := &status.Conditions[i]; c.Type == corev1.PodScheduled {
			if c.Status != corev1.ConditionTrue {
				c.LastTransitionTime = now
			}
			c.Status = corev1.ConditionTrue
			c.Reason = ""
			c.Message = ""
			return
		}
	}

	status.Conditions = append(status.Conditions, corev1.PodCondition{
		Type:               corev1.PodScheduled,
		Status:             corev1.ConditionTrue,
		LastTransitionTime: now,
	})
}
