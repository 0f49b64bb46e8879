package parity

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
)

// The reconcilers of this file create and delete what belongs to a Task.

// missingChildren creates each child that is not found, as kubebuilder's
// Memcached tutorial does. Its Tasks exist before the controller starts, so the
// start is measured too.
var missingChildren = scenario{
	name:    "missing-children",
	watches: []watch{owns[corev1.ConfigMap]()},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		for i := range task.Spec.Count {
			child := &corev1.ConfigMap{ObjectMeta: childOf(task, i)}
			err := c.Get(ctx, client.ObjectKeyFromObject(child), child)
			if apierrors.IsNotFound(err) {
				err = c.Create(ctx, child)
			}
			if client.IgnoreAlreadyExists(err) != nil {
				return 0, err
			}
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		tasks := newTasks(20, TaskState{Count: 3})
		for _, task := range tasks {
			w.create(task)
		}

		begin := time.Now()
		w.launch()
		w.awaitStatus(tasks...)
		w.record("time", begin)
	},
}

// appliedChildren applies its child in each reconcile without reading it, as
// Flux does. So each needless reconcile costs a request.
var appliedChildren = scenario{
	name:    "applied-children",
	watches: []watch{owns[corev1.ConfigMap]()},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		child := corev1apply.ConfigMap(task.Name, task.Namespace).WithOwnerReferences(task.ControllerRef()).
			WithData(map[string]string{"value": task.Spec.Value})

		if err := c.Apply(ctx, child, client.FieldOwner("parity")); err != nil {
			return 0, err
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		tasks := newTasks(12, TaskState{Value: "a"})
		w.start()
		for _, task := range tasks {
			w.create(task)
		}
		time.Sleep(10 * time.Second)

		changeTasks(w, tasks, TaskState{Value: "b"})
	},
}

// surplusChildren deletes the children of a Task that is scaled to zero, and
// counts them in its status.
var surplusChildren = scenario{
	name:    "surplus-children",
	watches: []watch{owns[corev1.ConfigMap]()},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		var children corev1.ConfigMapList
		if err := listChildren(ctx, c, task, &children); err != nil {
			return 0, err
		}

		if task.Spec.Count == 0 {
			for _, child := range children.Items {
				if err := c.Delete(ctx, &child); client.IgnoreNotFound(err) != nil {
					return 0, err
				}
			}
		}
		return 0, setStatus(ctx, c, task, TaskState{Count: len(children.Items)})
	},
	play: func(w *world) {
		tasks := newTasks(4, TaskState{Count: 8})
		for _, task := range tasks {
			w.create(task)
			for i := range task.Spec.Count {
				w.create(&corev1.ConfigMap{ObjectMeta: childOf(task, i)})
			}
		}
		w.start()

		changeTasks(w, tasks, TaskState{})
	},
}

// finalizer keeps a resource outside of the cluster, and removes it under a
// finalizer, as the Kubebuilder Book shows.
var finalizer = scenario{
	name: "finalizer",
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		const name = "example.com/bucket"
		if task.DeletionTimestamp != nil {
			time.Sleep(50 * time.Millisecond) // the call to the cloud
			controllerutil.RemoveFinalizer(task, name)
			return 0, client.IgnoreNotFound(c.Update(ctx, task))
		}

		if added := controllerutil.AddFinalizer(task, name); added {
			if err := c.Update(ctx, task); err != nil {
				return 0, err
			}
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		w.start()

		tasks := newTasks(16, TaskState{Value: "ready"})
		begin := time.Now()
		for _, task := range tasks {
			w.create(task)
		}
		w.awaitStatus(tasks...)
		w.record("time of the creation", begin)

		time.Sleep(5 * time.Second)
		begin = time.Now()
		for _, task := range tasks {
			w.delete(task)
		}
		for _, task := range tasks {
			w.awaitDeletion(task)
		}
		w.record("time of the cleanup", begin)
	},
}
