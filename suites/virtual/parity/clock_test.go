package parity

import (
	"context"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The reconcilers of this file work by the clock.

// schedule creates a Job at each full hour, and drops one that would be over
// 30 s late, as kubebuilder's CronJob tutorial does.
var schedule = scenario{
	name:    "schedule",
	watches: []watch{owns[batchv1.Job]()},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		due := time.Now().Truncate(time.Hour)
		if task.Status.Time.Time.Before(due) && time.Since(due) <= 30*time.Second {
			job := &batchv1.Job{ObjectMeta: childOf(task, due.Unix())}
			if err := c.Create(ctx, job); client.IgnoreAlreadyExists(err) != nil {
				return 0, err
			}
			if err := setStatus(ctx, c, task, TaskState{Time: metav1.NewTime(due)}); err != nil {
				return 0, err
			}
		}
		return time.Until(due.Add(time.Hour)), nil
	},
	play: func(w *world) {
		// Virtual time begins at midnight, so this is two minutes before a full hour.
		time.Sleep(58 * time.Minute)
		w.start()
		tasks := newTasks(6, TaskState{})
		for _, task := range tasks {
			w.create(task)
		}

		for range 2 {
			due := time.Now().Truncate(time.Hour).Add(time.Hour)
			time.Sleep(time.Until(due))
			for _, task := range tasks {
				w.awaitCreation(&batchv1.Job{ObjectMeta: childOf(task, due.Unix())})
			}
			w.record("delay after the full hour", due)
		}
	},
}

const (
	certificateLifetime = 4 * time.Minute
	renewBefore         = 15 * time.Second
)

// renewalTime returns the time at which the certificate in a Secret is due for
// renewal.
func renewalTime(secret *corev1.Secret) time.Time {
	expiry, _ := time.Parse(time.RFC3339, string(secret.Data["expiry"]))
	return expiry.Add(-renewBefore)
}

// renewal renews a certificate shortly before it expires, as cert-manager does.
var renewal = scenario{
	name:    "renewal",
	watches: []watch{owns[corev1.Secret]()},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		secret := &corev1.Secret{ObjectMeta: childOf(task, "tls")}
		err := c.Get(ctx, client.ObjectKeyFromObject(secret), secret)
		if client.IgnoreNotFound(err) != nil {
			return 0, err
		}
		if left := time.Until(renewalTime(secret)); left > 0 {
			return left, nil
		}

		expiry := time.Now().Add(certificateLifetime)
		secret.Data = map[string][]byte{"expiry": []byte(expiry.Format(time.RFC3339))}
		if apierrors.IsNotFound(err) {
			return 0, c.Create(ctx, secret)
		}
		return 0, c.Update(ctx, secret)
	},
	play: func(w *world) {
		w.start()
		task := newTask("certificate", TaskState{})
		w.create(task)
		secret := &corev1.Secret{ObjectMeta: childOf(task, "tls")}
		w.awaitCreation(secret)

		for range 4 {
			due := renewalTime(secret)
			time.Sleep(time.Until(due))
			w.await(secret, func() bool { return renewalTime(secret).After(due) })
			w.record("delay of the renewals", due)
		}
	},
}

// polling asks a cloud twice a second whether a resource is ready, as
// Crossplane's providers do at a slower rate. The resource takes a little under
// 20 s.
var polling = scenario{
	name: "polling",
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		if time.Since(task.CreationTimestamp.Time) < 19750*time.Millisecond {
			return 500 * time.Millisecond, nil
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		w.start()

		begin := time.Now()
		tasks := newTasks(4, TaskState{Value: "ready"})
		for _, task := range tasks {
			w.create(task)
		}
		w.awaitStatus(tasks...)
		w.record("time", begin)
	},
}
