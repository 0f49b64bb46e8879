package parity

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

type (
	Task      = testbed.Task
	TaskState = testbed.TaskState
)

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
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(task, testbed.TaskKind)},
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
