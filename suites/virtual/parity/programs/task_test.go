package programs

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// Task has in its spec the Value that the children, the cloud and the status must
// show. The Count in its status is the number of listed Tasks.
type Task = testbed.Task

// resource is the plural name of a kind. ConfigMaps and pods are children, and
// one Secret is shared by all Tasks.
type resource string

const (
	tasks      resource = "tasks"
	configMaps resource = "configmaps"
	pods       resource = "pods"
	secrets    resource = "secrets"
)

var resources = []resource{tasks, configMaps, pods, secrets}

func (r resource) newObject() client.Object {
	switch r {
	case tasks:
		return &Task{}
	case configMaps:
		return &corev1.ConfigMap{}
	case pods:
		return &corev1.Pod{}
	}
	return &corev1.Secret{}
}

const (
	namespace     = metav1.NamespaceDefault
	sharedName    = "shared"
	finalizerName = "example.com/cloud"

	// tenantNamespace has no objects, and is watched only in order to be forbidden.
	tenantNamespace = "tenant"

	// valueKey is the key of a value in data, labels and annotations.
	valueKey = "value"
	// ownerLabel has the name of a child's Task, or sharedName.
	ownerLabel = "owner"
	// tierLabel is what selectors test. Its value is "a" or "b" on each object
	// that is selected.
	tierLabel = "tier"
	// partLabel is setPart or passwordPart on the children of these two steps.
	partLabel = "part"
)

// optionalKind has no CRD.
var optionalKind = testbed.TaskKind.GroupVersion().WithKind("Limit")

func keyOf(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: namespace, Name: name}
}

// labelled returns the metadata of an object that every selector matches.
func labelled(name, owner string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: namespace,
		Name:      name,
		Labels:    map[string]string{ownerLabel: owner, tierLabel: "a"},
	}
}

// partLabels returns the labels of a Task's password, or of the members of its set.
func partLabels(task *Task, part string) map[string]string {
	labels := labelled("", task.Name).Labels
	labels[partLabel] = part
	return labels
}

// childOf returns the metadata of an object that a Task controls.
func childOf(task *Task, name string) metav1.ObjectMeta {
	metadata := labelled(name, task.Name)
	metadata.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(task, testbed.TaskKind)}
	return metadata
}

func annotate(object client.Object, key, value string) {
	annotations := object.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[key] = value
	object.SetAnnotations(annotations)
}
