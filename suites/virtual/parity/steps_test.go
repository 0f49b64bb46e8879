package parity

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The reconcilers of this file run many times in a row for one key, and make
// progress each time.

// rollout creates the next pod when the last one runs, as the operators of
// databases do. It takes turns with the kubelet, which starts a pod in 50 ms.
var rollout = scenario{
	name:    "rollout",
	watches: []watch{owns[corev1.Pod]()},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		var pods corev1.PodList
		if err := listChildren(ctx, c, task, &pods); err != nil {
			return 0, err
		}
		for _, pod := range pods.Items {
			if pod.Status.Phase != corev1.PodRunning {
				return 0, nil
			}
		}

		if n := len(pods.Items); n < task.Spec.Count {
			return 0, client.IgnoreAlreadyExists(c.Create(ctx, newPod(childOf(task, n))))
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		w.start()

		begin := time.Now()
		task := newTask("database", TaskState{Count: 30})
		w.create(task)

		for i := range task.Spec.Count {
			pod := newPod(childOf(task, i))
			w.awaitCreation(pod)
			time.Sleep(50 * time.Millisecond)
			w.check(client.IgnoreNotFound(w.server.ChangeStatus(w.t.Context(), pod, func() {
				pod.Status.Phase = corev1.PodRunning
			})))
		}

		w.awaitStatus(task)
		w.record("time", begin)
	},
}

// stepsWithErrors creates one child in each reconcile, and then fails because
// it is not ready. The event of that child must end the backoff.
var stepsWithErrors = scenario{
	name:    "steps-with-errors",
	watches: []watch{owns[corev1.Pod]()},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		var pods corev1.PodList
		if err := listChildren(ctx, c, task, &pods); err != nil {
			return 0, err
		}

		if n := len(pods.Items); n < task.Spec.Count {
			return 0, errors.Join(errors.New("not ready yet"), c.Create(ctx, newPod(childOf(task, n))))
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		w.start()

		begin := time.Now()
		task := newTask("database", TaskState{Count: 20})
		w.create(task)
		w.awaitStatus(task)
		w.record("time", begin)
	},
}

// playSteps waits until one Task has made 500 steps.
func playSteps(w *world) {
	w.start()

	begin := time.Now()
	task := newTask("workflow", TaskState{Count: 500})
	w.create(task)
	w.awaitStatus(task)
	w.record("time", begin)
}

// statusSteps makes one step in each reconcile and writes it into the status,
// as a workflow engine does. The event of that write causes the next step.
var statusSteps = scenario{
	name: "status-steps",
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		if task.Status.Count == task.Spec.Count {
			return 0, nil
		}
		task.Status.Count++
		return 0, c.Status().Update(ctx, task)
	},
	play: playSteps,
}

// backlogDone counts the items that requeueSteps has worked off in the current
// run.
var backlogDone atomic.Int64

// requeueSteps works off one item of a backlog in each reconcile, and asks for
// the next one by the shortest RequeueAfter, as Karpenter's provisioner does.
var requeueSteps = scenario{
	name: "requeue-steps",
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		if int(backlogDone.Load()) == task.Spec.Count {
			return 0, setStatus(ctx, c, task, task.Spec)
		}

		time.Sleep(10 * time.Millisecond)
		backlogDone.Add(1)
		return time.Nanosecond, nil
	},
	play: func(w *world) {
		backlogDone.Store(0)
		playSteps(w)
	},
}

// oneKey has one key for all routes, as ingress controllers do. Users add about
// three routes a second.
var oneKey = scenario{
	name:    "one-key",
	watches: []watch{mapsTo[corev1.ConfigMap](newTask("gateway", TaskState{}))},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		var routes corev1.ConfigMapList
		if err := c.List(ctx, &routes, client.InNamespace(task.Namespace)); err != nil {
			return 0, err
		}
		return 0, setStatus(ctx, c, task, TaskState{Count: len(routes.Items)})
	},
	play: func(w *world) {
		task := newTask("gateway", TaskState{})
		w.create(task)
		w.start()

		for i := range 30 {
			begin := time.Now()
			w.create(&corev1.ConfigMap{ObjectMeta: named(fmt.Sprint("route-", i))})
			w.await(task, func() bool { return task.Status.Count > i })
			w.record("delay of the routes", begin)
			time.Sleep(300 * time.Millisecond)
		}
	},
}
