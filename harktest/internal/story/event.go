package story

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/validation"
)

// involvedObject is the object that an Event refers to.
type involvedObject struct {
	kind   schema.GroupVersionKind
	object metav1.Object
	host   string // the node that reports it, or ""
}

// recordEvent creates an Event about an object. source is the reporting
// component, such as "kubelet".
func (s *Story) recordEvent(of involvedObject, severity, reason, source, message string) {
	version, kind := of.kind.ToAPIVersionAndKind()
	event := &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{
			Name:      s.eventName(of.object.GetName()),
			Namespace: of.object.GetNamespace(),
		},
		InvolvedObject: corev1.ObjectReference{
			Kind:            kind,
			APIVersion:      version,
			Namespace:       of.object.GetNamespace(),
			Name:            of.object.GetName(),
			UID:             of.object.GetUID(),
			ResourceVersion: of.object.GetResourceVersion(),
		},
		Reason:              reason,
		Message:             message,
		Type:                severity,
		Source:              corev1.EventSource{Component: source, Host: of.host},
		FirstTimestamp:      now(),
		LastTimestamp:       now(),
		Count:               1,
		ReportingController: source,
	}

	// Ignore the error: the namespace may be terminating, and a lost Event does no
	// harm.
	_ = s.cluster.Create(refTo(eventResource, event), event)
}

// eventName returns a unique name for an Event about an object. It begins with the
// object's name unless that is too long, as in client-go's recorder.
func (s *Story) eventName(object string) string {
	// The counter keeps two Events at the same instant apart.
	s.events++
	name := fmt.Sprintf("%s.%x", object, time.Now().UnixNano()+s.events)
	if len(name) > validation.DNS1123SubdomainMaxLength {
		return string(uuid.NewUUID())
	}
	return name
}
