package object

import (
	"cmp"
	"fmt"
	"strconv"

	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// This file supports field selectors, such as "spec.nodeName=node-1". A
// selector cannot name an arbitrary path in an object, because the API offers
// only a fixed set of fields for each kind. fieldValues defines them.

// FieldName returns the key in Version.Fields for a field that a selector
// names, and whether the kind supports that field.
func FieldName(k *kind.Kind, name string) (string, bool) {
	if k.StorageName() == "pods" && name == "spec.host" {
		// The API keeps this alias for old clients.
		return "spec.nodeName", true
	}
	return name, emptyFields(k).Has(name)
}

// emptyFields returns the fields of an empty object. A custom resource has those
// of its storage version, because Version.Fields is computed from the stored
// object.
func emptyFields(k *kind.Kind) fields.Set {
	return New(k.StorageKind(), k.StorageKind().New()).Fields()
}

// UnknownFieldError returns the error for a field that FieldName rejects. As on
// a real server, its wording depends on the kind.
func UnknownFieldError(k *kind.Kind, name string) error {
	own := emptyFields(k)
	delete(own, "metadata.name")
	delete(own, "metadata.namespace")

	switch {
	case k.StorageName() == "jobs.batch":
		return fmt.Errorf("field label %q not supported for Job", name)
	case k.Custom || len(own) > 0:
		return fmt.Errorf("field label not supported: %s", name)
	}
	return fmt.Errorf(
		`%q is not a known field selector: only "metadata.name", "metadata.namespace"`, name)
}

// fieldValues returns the values that field selectors are matched against. It
// must set the same keys for all objects of a kind.
func fieldValues(k *kind.Kind, obj runtime.Object, m metav1.Object) fields.Set {
	set := fields.Set{"metadata.name": m.GetName()}
	if k.Namespaced {
		set["metadata.namespace"] = m.GetNamespace()
	}

	switch o := obj.(type) {
	case *corev1.Pod:
		addPodFields(set, o)
	case *corev1.Node:
		set["spec.unschedulable"] = strconv.FormatBool(o.Spec.Unschedulable)
	case *corev1.ReplicationController:
		set["status.replicas"] = strconv.Itoa(int(o.Status.Replicas))
	case *corev1.Namespace:
		set["status.phase"] = string(o.Status.Phase)
	case *corev1.Secret:
		set["type"] = string(o.Type)
	case *corev1.Service:
		set["spec.clusterIP"] = o.Spec.ClusterIP
		set["spec.type"] = string(o.Spec.Type)
	case *corev1.Event:
		addEventFields(set, o)
	case *batchv1.Job:
		set["status.successful"] = strconv.Itoa(int(o.Status.Succeeded))
	case *certificatesv1.CertificateSigningRequest:
		set["spec.signerName"] = o.Spec.SignerName
	case *unstructured.Unstructured:
		addCustomFields(set, k, o)
	}
	return set
}

func addPodFields(set fields.Set, p *corev1.Pod) {
	set["spec.nodeName"] = p.Spec.NodeName
	set["spec.restartPolicy"] = string(p.Spec.RestartPolicy)
	set["spec.schedulerName"] = p.Spec.SchedulerName
	set["spec.serviceAccountName"] = p.Spec.ServiceAccountName
	set["spec.hostNetwork"] = strconv.FormatBool(p.Spec.HostNetwork)
	set["status.phase"] = string(p.Status.Phase)
	set["status.podIP"] = p.Status.PodIP
	set["status.podIPs"] = p.Status.PodIP // only the first address can match
	set["status.nominatedNodeName"] = p.Status.NominatedNodeName
}

func addEventFields(set fields.Set, e *corev1.Event) {
	set["involvedObject.kind"] = e.InvolvedObject.Kind
	set["involvedObject.namespace"] = e.InvolvedObject.Namespace
	set["involvedObject.name"] = e.InvolvedObject.Name
	set["involvedObject.uid"] = string(e.InvolvedObject.UID)
	set["involvedObject.apiVersion"] = e.InvolvedObject.APIVersion
	set["involvedObject.resourceVersion"] = e.InvolvedObject.ResourceVersion
	set["involvedObject.fieldPath"] = e.InvolvedObject.FieldPath

	set["reason"] = e.Reason
	set["type"] = e.Type
	set["reportingComponent"] = e.ReportingController
	set["source"] = cmp.Or(e.Source.Component, e.ReportingController)
}

// addCustomFields adds the fields that a CustomResourceDefinition declares as
// selectable. A field that the object lacks has the empty value.
func addCustomFields(set fields.Set, k *kind.Kind, u *unstructured.Unstructured) {
	for _, path := range k.SelectableFields {
		value, _ := kind.Lookup(u.Object, path)
		set[path] = kind.FormatValue(value)
	}
}
