package object

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/kind"
)

// This file supports field selectors, such as "spec.nodeName=node-1". A
// selector cannot name an arbitrary path in an object, because the API offers
// only a fixed set of fields for each kind. To add a field, list it in
// builtinFields, and set its value in fieldValues.

// builtinFields lists the selectable fields of the built-in kinds, other than name
// and namespace. Its keys are results of Kind.StorageName.
var builtinFields = map[string][]string{
	"pods": {
		"spec.nodeName",
		"spec.restartPolicy",
		"spec.schedulerName",
		"spec.serviceAccountName",
		"spec.hostNetwork",
		"spec.host",
		"status.phase",
		"status.podIP",
		"status.podIPs",
		"status.nominatedNodeName",
	},
	"nodes":                  {"spec.unschedulable"},
	"replicationcontrollers": {"status.replicas"},
	"namespaces":             {"status.phase"},
	"secrets":                {"type"},
	"services":               {"spec.clusterIP", "spec.type"},
	"events": {
		"involvedObject.kind",
		"involvedObject.namespace",
		"involvedObject.name",
		"involvedObject.uid",
		"involvedObject.apiVersion",
		"involvedObject.resourceVersion",
		"involvedObject.fieldPath",
		"reason",
		"reportingComponent",
		"source",
		"type",
	},
	"jobs.batch": {"status.successful"},
	"certificatesigningrequests.certificates.k8s.io": {"spec.signerName"},
}

// FieldName returns the key in Version.Fields for a field that a selector
// names, and whether the kind supports that field. A custom resource supports
// the selectable fields of its storage version, because Version.Fields is
// computed from the stored object.
func FieldName(k *kind.Kind, name string) (string, bool) {
	switch {
	case name == "metadata.name", name == "metadata.namespace" && k.Namespaced:
		return name, true
	case k.StorageName() == "pods" && name == "spec.host":
		// The API keeps this alias for old clients.
		return "spec.nodeName", true
	}

	isSupported := slices.Contains(builtinFields[k.StorageName()], name) ||
		slices.Contains(k.StorageKind().SelectableFields, name)
	return name, isSupported
}

// UnknownFieldError returns the error for a field that FieldName rejects. As on
// a real server, its wording depends on the kind.
func UnknownFieldError(k *kind.Kind, name string) error {
	switch {
	case k.StorageName() == "jobs.batch":
		return fmt.Errorf("field label %q not supported for Job", name)
	case k.Custom || builtinFields[k.StorageName()] != nil:
		return fmt.Errorf("field label not supported: %s", name)
	}
	return fmt.Errorf(
		`%q is not a known field selector: only "metadata.name", "metadata.namespace"`, name)
}

// fieldValues returns the values that field selectors are matched against. It
// must set every key that FieldName can return for a supported field.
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
		if value, found := kind.Lookup(u.Object, path); found {
			set[path] = kind.FormatValue(value)
		} else {
			set[path] = ""
		}
	}
}
