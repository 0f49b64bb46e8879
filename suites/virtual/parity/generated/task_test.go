package generated

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Task is the custom resource that all programs reconcile.
type Task struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              TaskSpec   `json:"spec"`
	Status            TaskStatus `json:"status"`
}

type TaskSpec struct {
	// Value is what the children, the cloud and the status must show.
	Value string `json:"value"`
	// Broken makes the cloud refuse the Task.
	Broken bool `json:"broken,omitempty"`
}

type TaskStatus struct {
	Value     string `json:"value,omitempty"`
	Error     string `json:"error,omitempty"`
	Tasks     int    `json:"tasks,omitempty"`     // the number of listed Tasks
	Secret    string `json:"secret,omitempty"`    // the value of the shared Secret
	Polled    int    `json:"polled,omitempty"`    // the version of the cloud
	Heartbeat int64  `json:"heartbeat,omitempty"` // in Unix milliseconds
}

type TaskList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Task `json:"items"`
}

func (t *Task) DeepCopy() *Task {
	return &Task{t.TypeMeta, *t.ObjectMeta.DeepCopy(), t.Spec, t.Status}
}

func (t *Task) DeepCopyObject() runtime.Object { return t.DeepCopy() }

func (l *TaskList) DeepCopyObject() runtime.Object {
	items := slices.Clone(l.Items)
	for i := range items {
		items[i] = *items[i].DeepCopy()
	}
	return &TaskList{l.TypeMeta, *l.ListMeta.DeepCopy(), items}
}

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

var (
	taskKind       = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Task"}
	scheme, mapper = registerKinds()
)

// registerKinds returns a small scheme, and a mapper that needs no discovery,
// because both would otherwise cost more CPU than a whole run.
func registerKinds() (*runtime.Scheme, meta.RESTMapper) {
	s := runtime.NewScheme()
	utilruntime.Must(corev1.AddToScheme(s))
	utilruntime.Must(policyv1.AddToScheme(s))
	s.AddKnownTypes(taskKind.GroupVersion(), &Task{}, &TaskList{})
	metav1.AddToGroupVersion(s, taskKind.GroupVersion())

	m := meta.NewDefaultRESTMapper(nil)
	for _, r := range resources {
		kinds, _, err := s.ObjectKinds(r.newObject())
		utilruntime.Must(err)
		m.Add(kinds[0], meta.RESTScopeNamespace)
	}
	return s, m
}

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
	metadata.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(task, taskKind)}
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
