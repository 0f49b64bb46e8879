package testbed

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	applymetav1 "k8s.io/client-go/applyconfigurations/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// TaskKind is the kind of Task.
var TaskKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Task"}

// Task is the custom resource that all programs reconcile.
type Task struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              TaskState `json:"spec"`
	Status            TaskState `json:"status"`
}

// TaskState is the spec or the status of a Task. Empty fields are omitted, so
// that those which a program does not use add no bytes to its traffic.
type TaskState struct {
	// Each program gives these fields a meaning of its own.
	Count int         `json:"count,omitempty"`
	Value string      `json:"value,omitempty"`
	Time  metav1.Time `json:"time,omitzero"`

	// Broken, in the spec, makes the cloud of a generated program refuse the Task.
	Broken bool `json:"broken,omitempty"`

	// Generated programs report these fields in the status.
	Error     string `json:"error,omitempty"`
	Secret    string `json:"secret,omitempty"`    // the value of the shared Secret
	Polled    int    `json:"polled,omitempty"`    // the version of the cloud
	Heartbeat int64  `json:"heartbeat,omitempty"` // in Unix milliseconds
}

// TaskList is a list of Tasks.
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

// ControllerRef returns the owner reference of a child, for server-side apply.
func (t *Task) ControllerRef() *applymetav1.OwnerReferenceApplyConfiguration {
	return applymetav1.OwnerReference().
		WithAPIVersion(TaskKind.GroupVersion().String()).WithKind(TaskKind.Kind).
		WithName(t.Name).WithUID(t.UID).WithController(true)
}

// TaskRequests returns a request for each Task that the options select.
func TaskRequests(
	ctx context.Context, reader client.Reader, options ...client.ListOption,
) (requests []reconcile.Request, err error) {
	var tasks TaskList
	err = reader.List(ctx, &tasks, options...)
	for _, task := range tasks.Items {
		requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&task)})
	}
	return requests, err
}
