// Command podset keeps a number of pods for each ConfigMap with the label
// "podset".
//
//	kubectl create configmap web --from-literal image=nginx --from-literal replicas=3
//	kubectl label configmap web podset=
//
// It counts the pods in the cache, and creates or deletes the difference. With an
// ordinary informer that would create too many pods, because a new pod is missing
// from the cache until its watch event arrives. The ReplicaSet controller tracks
// "expectations" for this reason. Hark's cache needs none, because it reflects
// the writes of a client that is made from client.Config().
//
// If a creation times out, Hark asks the server whether the pod exists. So a pod
// is created twice only if the server stores it after that check.
package main

import (
	"context"
	"fmt"
	"log"
	"os/signal"
	"slices"
	"strconv"
	"syscall"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
)

func main() {
	client, err := kube.Connect(kube.Options{})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, client); err != nil {
		log.Fatal(err)
	}
}

// run runs the controller until ctx ends.
func run(ctx context.Context, client *kube.Client) error {
	r := reconciler{api: corev1client.NewForConfigOrDie(client.Config())}
	manager := hark.NewManager(client, hark.ManagerOptions{})
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		LabelSelector: "podset",
		Watches:       []hark.Watch{hark.Owns[corev1.Pod]()},
		Reconcile:     r.reconcile,
	})
	return manager.Run(ctx)
}

// reconciler reads from Hark's cache, and writes with client-go.
type reconciler struct{ api corev1client.PodsGetter }

// reconcile creates the pods that owner lacks, or deletes its surplus ones.
func (r reconciler) reconcile(
	ctx context.Context, c *hark.Cache, k hark.Key, owner *corev1.ConfigMap,
) (hark.Result, error) {
	// owner is nil if the ConfigMap is gone or has lost its label. Kubernetes itself
	// deletes the pods of a deleted ConfigMap, so they must not be replaced.
	if owner == nil || owner.DeletionTimestamp != nil {
		return hark.Result{}, nil
	}

	// Parsing 16 unsigned bits rejects a negative or an absurdly large number.
	replicas, err := strconv.ParseUint(owner.Data["replicas"], 10, 16)
	if err != nil {
		// A retry cannot help until somebody edits the ConfigMap.
		return hark.Result{}, hark.Permanent(fmt.Errorf("replicas: %w", err))
	}
	want := int(replicas)

	// A terminating pod does not count, so it is replaced at once, and is not
	// deleted a second time.
	pods, err := hark.List[corev1.Pod](ctx, c, hark.ControlledBy(owner))
	if err != nil {
		return hark.Result{}, err
	}
	pods = slices.DeleteFunc(pods, isTerminating)

	// At most one of these loops runs: a range over a negative number is empty.
	api := r.api.Pods(k.Namespace)
	for range want - len(pods) {
		if _, err := api.Create(ctx, newPod(owner), metav1.CreateOptions{}); err != nil {
			return hark.Result{}, err
		}
	}
	for _, pod := range pods[min(want, len(pods)):] {
		if err := api.Delete(ctx, pod.Name, metav1.DeleteOptions{}); err != nil {
			return hark.Result{}, err
		}
	}
	return hark.Result{}, nil
}

func isTerminating(pod *corev1.Pod) bool { return pod.DeletionTimestamp != nil }

// newPod returns a pod that is controlled by owner.
func newPod(owner *corev1.ConfigMap) *corev1.Pod {
	controller := metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	return &corev1.Pod{
		GenerateName:    owner.Name + "-",
		OwnerReferences: []metav1.OwnerReference{*controller},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "main", Image: owner.Data["image"]}},
		},
	}
}
