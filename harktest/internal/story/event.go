package story

import (
	"fmt"
	"time"
	"uuid"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
)

// This file records the Kubernetes Events of the simulated controllers, which
// kubectl describe shows. Repeated Events are not merged: each is a new object.

// recordEvent creates an Event about an object of the kind gvk. eventType is
// Normal or Warning.
func (s *Story) recordEvent(
	gvk schema.GroupVersionKind, about metav1.Object, source corev1.EventSource,
	eventType, reason, message string,
) {
	apiVersion, kind := gvk.ToAPIVersionAndKind()
	event := &corev1.Event{
		Name:      s.nextEventName(about.GetName()),
		Namespace: about.GetNamespace(),
		InvolvedObject: corev1.ObjectReference{
			Kind:            kind,
			APIVersion:      apiVersion,
			Namespace:       about.GetNamespace(),
			Name:            about.GetName(),
			UID:             about.GetUID(),
			ResourceVersion: about.GetResourceVersion(),
		},
		Reason:              reason,
		Message:             message,
		Type:                eventType,
		Source:              source,
		FirstTimestamp:      now(),
		LastTimestamp:       now(),
		Count:               1,
		ReportingController: source.Component,
	}

	// Ignore the error: the namespace may be terminating, and a lost Event does no
	// harm.
	_ = s.cluster.Create(refTo(eventResource, event), event)
}

// nextEventName returns a new name for an Event about the named object. As in
// client-go's recorder, that is the object's name followed by a timestamp, or a
// UUID if the result would be too long.
func (s *Story) nextEventName(objectName string) string {
	// The counter keeps two Events at the same instant apart.
	s.eventCount++
	name := fmt.Sprintf("%s.%x", objectName, time.Now().UnixNano()+s.eventCount)
	if len(name) > validation.DNS1123SubdomainMaxLength {
		return uuid.New().String()
	}
	return name
}
