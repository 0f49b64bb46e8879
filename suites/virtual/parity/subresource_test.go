package parity

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The reconcilers of this file make writes whose response is not the stored
// object.

// evictChildren evicts the pods of a Task that is being drained, as the
// drainers of nodes do. Any Task is done when it has no pods.
func evictChildren(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
	var pods corev1.PodList
	if err := listChildren(ctx, c, task, &pods); err != nil {
		return 0, err
	}

	if len(pods.Items) == 0 {
		return 0, setStatus(ctx, c, task, task.Spec)
	}
	if task.Spec.Value != "drained" {
		return 0, nil
	}

	for _, pod := range pods.Items {
		err := c.SubResource("eviction").Create(ctx, &pod, &policyv1.Eviction{})
		if client.IgnoreNotFound(err) != nil {
			return 0, err
		}
	}
	return 0, nil
}

// createNode creates a Task with 20 pods, beside 200 other pods.
func createNode(w *world) *Task {
	node := newTask("node", TaskState{})
	w.create(node)
	for i := range 20 {
		w.create(newPod(childOf(node, i)))
	}

	for i := range 200 {
		w.check(w.server.Preload(newPod(named(fmt.Sprint("other-", i)))))
	}
	return node
}

var drain = scenario{
	name:      "drain",
	watches:   []watch{owns[corev1.Pod]()},
	reconcile: evictChildren,
	play: func(w *world) {
		node := createNode(w)
		w.start()

		begin := time.Now()
		w.change(node, func() { node.Spec.Value = "drained" })
		w.awaitStatus(node)
		w.record("time", begin)
	},
}

// drainBesideTenant measures the Tasks of another namespace during a drain.
// They read pods too.
var drainBesideTenant = scenario{
	name:      "drain-beside-tenant",
	watches:   []watch{owns[corev1.Pod]()},
	reconcile: evictChildren,
	play: func(w *world) {
		w.create(&corev1.Namespace{Name: "tenant"})
		node := createNode(w)
		w.start()

		w.change(node, func() { node.Spec.Value = "drained" })
		for _, task := range newTasks(8, TaskState{Value: "ready"}) {
			time.Sleep(100 * time.Millisecond)
			begin := time.Now()
			task.Namespace = "tenant"
			w.create(task)
			w.awaitStatus(task)
			w.add(timing{name: "delay of the other tenant", took: time.Since(begin), unrelated: true})
		}
		w.awaitStatus(node)
	},
}

// autoscaler sets the replicas of a Deployment through its scale subresource,
// as KEDA does.
var autoscaler = scenario{
	name:    "autoscaler",
	watches: []watch{owns[appsv1.Deployment]()},
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		deployment := &appsv1.Deployment{ObjectMeta: childOf(task, "app")}
		if err := c.Get(ctx, client.ObjectKeyFromObject(deployment), deployment); err != nil {
			return 0, err
		}

		if wanted := int32(task.Spec.Count); *deployment.Spec.Replicas != wanted {
			scale := &autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: wanted}}
			err := c.SubResource("scale").Update(ctx, deployment, client.WithSubResourceBody(scale))
			if err != nil {
				return 0, err
			}
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		tasks := newTasks(16, TaskState{Count: 1})
		for _, task := range tasks {
			w.create(task)
			w.create(&appsv1.Deployment{ObjectMeta: childOf(task, "app")})
		}
		w.start()

		for _, replicas := range []int{8, 2} {
			changeTasks(w, tasks, TaskState{Count: replicas})
		}
	},
}

// changeTasks gives Tasks a new spec, records the time until their status has
// it, and lets the controller rest.
func changeTasks(w *world, tasks []*Task, spec TaskState) {
	begin := time.Now()
	for _, task := range tasks {
		w.change(task, func() { task.Spec = spec })
	}
	w.awaitStatus(tasks...)
	w.record("time", begin)

	time.Sleep(5 * time.Second)
}

// pruning deletes the Secrets of earlier revisions by a selector in each
// reconcile, as operators that render templates do. Mostly that selects
// nothing. The namespace has many large Secrets of others.
var pruning = scenario{
	name:          "pruning",
	watches:       []watch{owns[corev1.Secret]()},
	ignoresStatus: true,
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		expression := fmt.Sprintf("%s=%s,revision!=%s", ownerLabel, task.Name, task.Spec.Value)
		outdated, err := labels.Parse(expression)
		if err != nil {
			return 0, err
		}

		selector := client.MatchingLabelsSelector{Selector: outdated}
		err = c.DeleteAllOf(ctx, &corev1.Secret{}, client.InNamespace(task.Namespace), selector)
		if err != nil {
			return 0, err
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		for i := range 50 {
			release := map[string][]byte{"release": make([]byte, 4<<10)}
			w.create(&corev1.Secret{ObjectMeta: named(fmt.Sprint("release-", i)), Data: release})
		}

		tasks := newTasks(12, TaskState{Value: "1"})
		var secrets []*corev1.Secret
		for _, task := range tasks {
			w.create(task)
			secret := &corev1.Secret{ObjectMeta: childOf(task, 1)}
			secret.Labels["revision"] = "1"
			w.create(secret)
			secrets = append(secrets, secret)
		}
		w.start()

		// These changes keep the revision, so their deletions select nothing.
		for count := range 2 {
			changeTasks(w, tasks, TaskState{Value: "1", Count: count + 1})
		}

		changeTasks(w, tasks, TaskState{Value: "2"})
		for _, secret := range secrets {
			w.awaitDeletion(secret)
		}
	},
}

// metadataPatches lists the child of each Task by its label, and annotates it
// as PartialObjectMetadata.
var metadataPatches = scenario{
	name:          "metadata-patches",
	watches:       []watch{owns[corev1.Pod]()},
	ignoresStatus: true,
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		var pods corev1.PodList
		if err := listChildren(ctx, c, task, &pods); err != nil {
			return 0, err
		}

		for _, pod := range pods.Items {
			if pod.Annotations["revision"] == task.Spec.Value {
				continue
			}

			metadata := &metav1.PartialObjectMetadata{ObjectMeta: pod.ObjectMeta}
			metadata.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Pod"))
			patch := client.MergeFrom(metadata.DeepCopy())
			metadata.Annotations = map[string]string{"revision": task.Spec.Value}
			if err := c.Patch(ctx, metadata, patch); err != nil {
				return 0, err
			}
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		tasks := newTasks(30, TaskState{})
		for _, task := range tasks {
			w.create(task)
			w.create(newPod(childOf(task, 0)))
		}
		w.start()

		changeTasks(w, tasks, TaskState{Value: "1"})
	},
}
