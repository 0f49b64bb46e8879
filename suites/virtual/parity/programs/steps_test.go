package programs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// library is what a reconcile needs from its side.
type library interface {
	// get and list read from the cache. list selects by ownerLabel, unless owner
	// is "".
	get(ctx context.Context, name string, into client.Object) error
	list(ctx context.Context, owner string, into client.ObjectList) error

	// apply applies a child of the Task, unless the cache shows it as it should be.
	apply(ctx context.Context, task *Task, child *applycorev1.ConfigMapApplyConfiguration) error
	// prune deletes the members of the Task's set, except those that it keeps.
	prune(ctx context.Context, task *Task, keep ...string) error
	// keepPassword writes the Task's Secret, and generates a password if that has none.
	keepPassword(ctx context.Context, task *Task) error
	updateStatus(ctx context.Context, task *Task) error

	permanent(err error) error
	// joinErrors combines the error of a step with that of reporting it, which may be
	// nil, so that a failed report is retried.
	joinErrors(ofStep, ofReport error) error
}

// reconciliation is one reconcile of a generated program. It is the same on all
// sides.
type reconciliation struct {
	*world
	library
	// api sends all its requests to the server, including reads.
	api client.Client

	// task is the newest version that this reconcile has seen.
	task *Task
	// status is what the next write of the status sends.
	status       testbed.TaskState
	requeueAfter time.Duration
}

// reconcile runs the program for a Task.
func (w *world) reconcile(
	ctx context.Context, l library, api client.Client, task *Task,
) (requeueAfter time.Duration, err error) {
	r := &reconciliation{world: w, library: l, api: api, task: task, status: task.Status}
	w.tracef("reconcile %s at version %s", task.Name, task.ResourceVersion)
	defer func() {
		w.tracef("reconciled %s: %v, %v", task.Name, requeueAfter, err)
		w.noteResult(ctx, task, err)
	}()

	if err := r.doSteps(ctx); err != nil {
		if w.has(reportsErrors) {
			r.status.Error = err.Error()
			err = l.joinErrors(err, r.writeStatus(ctx, w.statusVerb))
		}
		return 0, err
	}

	r.status.Value = task.Spec.Value
	r.status.Error = ""
	if err := r.writeStatus(ctx, w.statusVerb); err != nil {
		return 0, err
	}
	return r.requeueAfter, nil
}

func (r *reconciliation) doSteps(ctx context.Context) error {
	for _, s := range r.steps {
		if err := r.do(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s.action, err)
		}
	}
	return nil
}

func (r *reconciliation) do(ctx context.Context, s step) error {
	switch s.action {
	case getTask:
		return r.refresh(func(into *Task) error { return r.get(ctx, r.task.Name, into) })
	case getLiveTask:
		return r.refresh(func(into *Task) error { return r.api.Get(ctx, keyOf(r.task.Name), into) })
	case getSibling:
		return client.IgnoreNotFound(r.get(ctx, taskName(1), &Task{}))
	case listTasks:
		return r.countTasks(ctx)
	case getChild:
		return client.IgnoreNotFound(r.get(ctx, childName(r.task, s), &corev1.ConfigMap{}))
	case listChildren:
		return r.list(ctx, r.task.Name, &corev1.ConfigMapList{})
	case listPods:
		return r.list(ctx, r.task.Name, &corev1.PodList{})
	case getShared, listShared:
		return r.readShared(ctx, s)
	case keepChild:
		return r.keepChild(ctx, s)
	case keepSecret:
		return r.keepSecret(ctx)
	case keepPassword:
		return r.keepPassword(ctx, r.task)
	case keepSet:
		return r.keepSet(ctx, s)
	case keepPods:
		return r.keepPods(ctx, s)
	case annotateTask:
		return r.annotateTask(ctx, s)
	case writeStatus:
		return r.writeStatus(ctx, s.verb)
	case stampShared:
		return r.stampShared(ctx, s)
	case heartbeat:
		if r.isDue(s, r.status.Heartbeat) {
			r.status.Heartbeat = time.Now().UnixMilli()
		}
		return nil
	case callCloud:
		return r.callCloud(s)
	case pollCloud:
		r.repeatAfter(s.period)
		r.status.Polled = r.cloud.poll()
		return nil
	case work:
		return sleep.For(ctx, s.period)
	}
	panic("unknown action: " + s.action)
}

// refresh replaces the Task by the result of a read or a write, unless that fails.
func (r *reconciliation) refresh(request func(*Task) error) error {
	task := r.task.DeepCopy()
	if err := request(task); err != nil {
		return err
	}
	r.task = task
	return nil
}

func (r *reconciliation) countTasks(ctx context.Context) error {
	var list testbed.TaskList
	if err := r.list(ctx, "", &list); err != nil {
		return err
	}
	r.status.Count = len(list.Items)
	return nil
}

func (r *reconciliation) readShared(ctx context.Context, s step) error {
	list := corev1.SecretList{Items: make([]corev1.Secret, 1)}
	var err error
	if s.action == getShared {
		err = r.get(ctx, sharedName, &list.Items[0])
	} else {
		err = r.list(ctx, sharedName, &list)
	}
	if err != nil {
		return err
	}

	for _, secret := range list.Items {
		r.status.Secret = string(secret.Data[valueKey])
	}
	return nil
}

func childName(task *Task, s step) string { return fmt.Sprint(task.Name, "-", s.child) }

func (r *reconciliation) keepChild(ctx context.Context, s step) error {
	want := &corev1.ConfigMap{
		ObjectMeta: childOf(r.task, childName(r.task, s)),
		Data:       map[string]string{valueKey: r.task.Spec.Value},
	}
	config := applycorev1.ConfigMap(want.Name, namespace).WithLabels(want.Labels).WithData(want.Data)
	switch s.manner {
	case everyTime:
		return applyChild(ctx, r.api, config.WithOwnerReferences(r.task.ControllerRef()))
	case ifCacheDiffers:
		return r.apply(ctx, r.task, config)
	}

	child := &corev1.ConfigMap{}
	err := r.get(ctx, want.Name, child)
	switch {
	case client.IgnoreNotFound(err) != nil:
		return err
	case err == nil && child.Data[valueKey] == r.task.Spec.Value:
		return nil
	case s.verb == byApply:
		return r.apply(ctx, r.task, config)
	case err != nil:
		return r.api.Create(ctx, want)
	case s.verb == byDeletion:
		if err := r.api.Delete(ctx, child, client.Preconditions{UID: &child.UID}); err != nil {
			return err
		}
		return r.api.Create(ctx, want)
	}
	return r.change(ctx, s.verb, child, func() { child.Data = want.Data })
}

// applyChild sends a server-side apply.
func applyChild(ctx context.Context, api client.Client, child *applycorev1.ConfigMapApplyConfiguration) error {
	return api.Apply(ctx, child, client.FieldOwner(fieldManager), client.ForceOwnership)
}

func (r *reconciliation) keepSecret(ctx context.Context) error {
	err := r.get(ctx, r.task.Name, &corev1.Secret{})
	if !apierrors.IsNotFound(err) {
		return err
	}
	secret := &corev1.Secret{ObjectMeta: childOf(r.task, r.task.Name)}
	return client.IgnoreAlreadyExists(r.api.Create(ctx, secret))
}

// podsPerTask is the number of pods that keepPods maintains.
const podsPerTask = 2

// keepPods removes the pods that are outdated or too many, and creates the
// missing ones.
func (r *reconciliation) keepPods(ctx context.Context, s step) error {
	var list corev1.PodList
	if err := r.list(ctx, r.task.Name, &list); err != nil {
		return err
	}
	slices.SortFunc(list.Items, func(a, b corev1.Pod) int { return cmp.Compare(a.Name, b.Name) })

	var kept []string
	for _, pod := range list.Items {
		if pod.Labels[valueKey] == r.task.Spec.Value && len(kept) < podsPerTask {
			kept = append(kept, pod.Name)
			continue
		}
		err := client.IgnoreNotFound(r.removePod(ctx, s.verb, &pod))
		if err != nil || s.manner == oneAtATime {
			return err
		}
	}

	for number := 0; len(kept) < podsPerTask; number++ {
		name := fmt.Sprint(r.task.Name, "-", r.task.Spec.Value, "-", number)
		if slices.Contains(kept, name) {
			continue
		}
		kept = append(kept, name)
		err := client.IgnoreAlreadyExists(r.createPod(ctx, s, name))
		if err != nil || s.manner == oneAtATime {
			return err
		}
	}
	return nil
}

func (r *reconciliation) createPod(ctx context.Context, s step, name string) error {
	pod := &corev1.Pod{ObjectMeta: childOf(r.task, name)}
	pod.Labels[valueKey] = r.task.Spec.Value
	if s.manner == generatedNames {
		pod.Name = ""
		pod.GenerateName = r.task.Name + "-"
	}
	return r.api.Create(ctx, pod)
}

func (r *reconciliation) removePod(ctx context.Context, v verb, pod *corev1.Pod) error {
	if v == byEviction {
		return r.api.SubResource("eviction").Create(ctx, pod, &policyv1.Eviction{})
	}
	return r.api.Delete(ctx, pod)
}

func (r *reconciliation) annotateTask(ctx context.Context, s step) error {
	if r.task.Annotations[valueKey] == r.task.Spec.Value {
		return nil
	}
	return r.refresh(func(task *Task) error {
		return r.change(ctx, s.verb, task, func() { annotate(task, valueKey, task.Spec.Value) })
	})
}

func (r *reconciliation) writeStatus(ctx context.Context, v verb) error {
	// A program on hark.Manager leaves the comparison to hark.UpdateStatus.
	compares := !r.has(alwaysWrites) && (v != byUpdate || r.side != managerSide)
	if compares && r.status == r.task.Status {
		return nil
	}
	return r.refresh(func(task *Task) error {
		patch := patchFrom(task, v)
		task.Status = r.status
		if v == byUpdate {
			return r.updateStatus(ctx, task)
		}
		return r.api.Status().Patch(ctx, task, patch)
	})
}

func (r *reconciliation) stampShared(ctx context.Context, s step) error {
	secret := &corev1.Secret{}
	if err := r.get(ctx, sharedName, secret); err != nil {
		return err
	}

	last, _ := strconv.ParseInt(secret.Annotations[r.task.Name], 10, 64) // 0 without a stamp
	if !r.isDue(s, last) {
		return nil
	}
	return r.change(ctx, s.verb, secret, func() {
		annotate(secret, r.task.Name, fmt.Sprint(time.Now().UnixMilli()))
	})
}

func (r *reconciliation) callCloud(s step) error {
	err := r.cloud.put(r.task, s)
	if errors.Is(err, errBroken) && r.has(parksBroken) {
		return r.permanent(err)
	}
	return err
}

// isDue reports whether a stamp in Unix milliseconds must be renewed now, and asks
// for a reconcile when the next one is due.
func (r *reconciliation) isDue(s step, last int64) bool {
	left := time.Until(time.UnixMilli(last).Add(s.period))
	if left > 0 && s.manner != everyTime {
		r.repeatAfter(left)
		return false
	}
	r.repeatAfter(s.period)
	return true
}

// repeatAfter notes a periodic step, and asks for the next reconcile.
func (r *reconciliation) repeatAfter(pause time.Duration) {
	r.observer.notePeriodicStep(r.task.Name)
	if r.requeueAfter == 0 || pause < r.requeueAfter {
		r.requeueAfter = pause
	}
}

// change edits an object, and writes it.
func (r *reconciliation) change(ctx context.Context, v verb, object client.Object, edit func()) error {
	patch := patchFrom(object, v)
	edit()
	if v == byUpdate {
		return r.api.Update(ctx, object)
	}
	return r.api.Patch(ctx, object, patch)
}

func patchFrom(object client.Object, v verb) client.Patch {
	base := object.DeepCopyObject().(client.Object)
	if v == byLockedPatch {
		return client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})
	}
	return client.MergeFrom(base)
}
