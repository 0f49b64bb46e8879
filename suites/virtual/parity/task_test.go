package parity

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Task is the custom resource of all reconcilers. Each gives its fields a
// meaning of its own.
type Task struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              TaskState `json:"spec"`
	Status            TaskState `json:"status"`
}

// TaskState is the spec or the status of a Task.
type TaskState struct {
	Count int         `json:"count,omitempty"`
	Value string      `json:"value,omitempty"`
	Time  metav1.Time `json:"time,omitzero"`
}

type TaskList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Task `json:"items"`
}

func (t *Task) DeepCopy() *Task {
	copied := *t
	t.ObjectMeta.DeepCopyInto(&copied.ObjectMeta)
	return &copied
}

func (t *Task) DeepCopyObject() runtime.Object { return t.DeepCopy() }

func (l *TaskList) DeepCopyObject() runtime.Object {
	copied := *l
	l.ListMeta.DeepCopyInto(&copied.ListMeta)
	copied.Items = slices.Clone(l.Items)
	for i := range l.Items {
		copied.Items[i] = *l.Items[i].DeepCopy()
	}
	return &copied
}

var (
	taskKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Task"}
	scheme   = newScheme()
)

func newScheme() *runtime.Scheme {
	s := runtime.NewScheme()
	utilruntime.Must(clientscheme.AddToScheme(s))
	s.AddKnownTypes(taskKind.GroupVersion(), &Task{}, &TaskList{})
	metav1.AddToGroupVersion(s, taskKind.GroupVersion())
	return s
}

// newMapper returns a mapper that needs no discovery. The bytes of
// controller-runtime's discovery would otherwise hide those that Hark wastes.
func newMapper() meta.RESTMapper {
	mapper := meta.NewDefaultRESTMapper(nil)
	for _, kind := range []schema.GroupVersionKind{
		taskKind,
		corev1.SchemeGroupVersion.WithKind("ConfigMap"),
		corev1.SchemeGroupVersion.WithKind("Pod"),
		corev1.SchemeGroupVersion.WithKind("Secret"),
		appsv1.SchemeGroupVersion.WithKind("Deployment"),
		batchv1.SchemeGroupVersion.WithKind("Job"),
	} {
		mapper.Add(kind, meta.RESTScopeNamespace)
	}
	return mapper
}

func named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: name}
}

func newTask(name string, spec TaskState) *Task {
	return &Task{ObjectMeta: named(name), Spec: spec}
}

func newTasks(n int, spec TaskState) []*Task {
	var tasks []*Task
	for i := range n {
		tasks = append(tasks, newTask(fmt.Sprint("task-", i), spec))
	}
	return tasks
}

// ownerLabel has the name of the Task that controls an object.
const ownerLabel = "example.com/task"

// childOf returns the metadata of an object that a Task controls. Its name ends
// with the suffix.
func childOf(task *Task, suffix any) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace:       task.Namespace,
		Name:            fmt.Sprint(task.Name, "-", suffix),
		Labels:          map[string]string{ownerLabel: task.Name},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(task, taskKind)},
	}
}

func newPod(metadata metav1.ObjectMeta) *corev1.Pod {
	containers := []corev1.Container{{Name: "app", Image: "example.com/app:1"}}
	return &corev1.Pod{ObjectMeta: metadata, Spec: corev1.PodSpec{Containers: containers}}
}

func listChildren(ctx context.Context, c client.Client, task *Task, list client.ObjectList) error {
	return c.List(ctx, list,
		client.InNamespace(task.Namespace), client.MatchingLabels{ownerLabel: task.Name})
}

// setStatus patches the status of a Task, unless it is the same already.
func setStatus(ctx context.Context, c client.Client, task *Task, status TaskState) error {
	if task.Status == status {
		return nil
	}

	patch := client.MergeFrom(task.DeepCopy())
	task.Status = status
	return c.Status().Patch(ctx, task, patch)
}
