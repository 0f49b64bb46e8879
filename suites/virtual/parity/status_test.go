package parity

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The reconcilers of this file write only the status.

// reportError writes the error and its time into the status while the spec is
// invalid, as most operators do with a condition.
func reportError(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
	if task.Spec.Value != "invalid" {
		return 0, setStatus(ctx, c, task, task.Spec)
	}

	failure := errors.New("the value is invalid")
	task.Status = TaskState{Value: failure.Error(), Time: metav1.Now()}
	return 0, errors.Join(failure, c.Status().Update(ctx, task))
}

// playRepair lets Tasks fail for a minute, and then repairs them. That is
// halfway between two retries on all sides, so jitter does not change their
// number.
func playRepair(w *world) {
	w.start()
	tasks := newTasks(2, TaskState{Value: "invalid"})
	for _, task := range tasks {
		w.create(task)
	}

	time.Sleep(time.Minute)
	changeTasks(w, tasks, TaskState{Value: "valid"})
}

// errorInStatus filters out status updates, as an experienced author would, so
// that writing the error does not end the backoff.
var errorInStatus = scenario{
	name:          "error-in-status",
	reconcile:     reportError,
	ignoresStatus: true,
	play:          playRepair,
}

// errorInStatusUnfiltered lacks that filter. It does not loop, because a time
// in the API has whole seconds.
var errorInStatusUnfiltered = scenario{
	name:      "error-in-status-unfiltered",
	reconcile: reportError,
	play:      playRepair,
}

// sharedSecret passes a credential on to all Tasks, as operators with one
// account at a provider do. A user creates a Task just after the credential was
// rotated.
var sharedSecret = scenario{
	name:          "shared-secret",
	watches:       []watch{shares[corev1.Secret]()},
	ignoresStatus: true,
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		var secret corev1.Secret
		key := client.ObjectKey{Namespace: task.Namespace, Name: "account"}
		if err := c.Get(ctx, key, &secret); err != nil {
			return 0, err
		}
		return 0, setStatus(ctx, c, task, TaskState{Value: string(secret.Data["token"])})
	},
	play: func(w *world) {
		secret := &corev1.Secret{
			ObjectMeta: named("account"),
			Data:       map[string][]byte{"token": []byte("old")},
		}
		w.create(secret)
		tasks := newTasks(200, TaskState{Value: "new"})
		for _, task := range tasks {
			task.Status.Value = "old"
			w.check(w.server.Preload(task.DeepCopy()))
		}
		w.start()

		rotated := time.Now()
		w.change(secret, func() { secret.Data["token"] = []byte("new") })
		time.Sleep(103 * time.Millisecond)

		created := time.Now()
		newcomer := newTask("newcomer", TaskState{Value: "new"})
		w.create(newcomer)
		w.awaitStatus(newcomer)
		w.record("delay of the new object", created)

		w.awaitStatus(tasks...)
		w.record("time", rotated)
	},
}
