package client

import (
	"context"
	"log/slog"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/workqueue"
)

// podView declares the fields of a pod that a controller of endpoints needs.
// The sides with "+view" cache it instead of the whole pod. Every update of the
// benchmark changes one of its fields.
type podView struct {
	kube.View[corev1.Pod]
	Metadata struct {
		Labels struct {
			App string `json:"app"`
		} `json:"labels"`
	} `json:"metadata"`
	Spec struct {
		NodeName string `json:"nodeName"`
	} `json:"spec"`
	Status struct {
		Phase      string `json:"phase"`
		PodIP      string `json:"podIP"`
		Containers []struct {
			Ready    bool  `json:"ready"`
			Restarts int32 `json:"restartCount"`
		} `json:"containerStatuses"`
	} `json:"status"`
}

// slimPod is a transform for client-go that keeps what Hark keeps for a podView.
func slimPod(object any) (any, error) {
	pod, ok := object.(*corev1.Pod)
	if !ok {
		return object, nil
	}

	slim := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:       pod.Namespace,
			Name:            pod.Name,
			UID:             pod.UID,
			ResourceVersion: pod.ResourceVersion,
			Labels:          pod.Labels,
			OwnerReferences: pod.OwnerReferences,
		},
		Spec:   corev1.PodSpec{NodeName: pod.Spec.NodeName},
		Status: corev1.PodStatus{Phase: pod.Status.Phase, PodIP: pod.Status.PodIP},
	}

	statuses := make([]corev1.ContainerStatus, len(pod.Status.ContainerStatuses))
	for i, c := range pod.Status.ContainerStatuses {
		statuses[i] = corev1.ContainerStatus{Ready: c.Ready, RestartCount: c.RestartCount}
	}
	slim.Status.ContainerStatuses = statuses
	return slim, nil
}

// startViewPipeline starts an informer of views, a queue and a worker.
func startViewPipeline(s *session, client *kube.Client) {
	ctx := context.Background()
	shared := informer.NewFactory(client, informer.Options{Logger: slog.New(slog.DiscardHandler)})
	pods := input.Must(informer.For[podView](ctx, shared))
	q := workqueue.New(workqueue.Options[hark.Key]{})
	input.Must(pods.AddHandler(informer.Handler[podView]{OnKey: q.Add}))

	listAll := func() error { return expectSome(pods.ListReadOnly(ctx, "", nil)) }
	s.reads = []read{{name: ListCPU, do: listAll}}

	go func() { panic(shared.Run(ctx)) }() // it ends with the process
	go func() {
		input.Must(ctx, shared.WaitSync(ctx))
		work(s, q, s.job.Last, func(k hark.Key) error {
			_, err := pods.GetReadOnly(ctx, k)
			return err
		})
	}()
}

// listFunc is hark.List, or hark.ListReadOnly for a view.
type listFunc[T any] func(context.Context, *hark.Cache, ...hark.ListOption) ([]*T, error)

// startController starts a controller of pods. With "+siblings", each reconcile
// lists the pods of the same node.
func startController[T any](
	s *session, client *kube.Client, list listFunc[T], nodeOf func(*T) string,
) {
	manager := hark.NewManager(client, hark.ManagerOptions{Logger: slog.New(slog.DiscardHandler)})
	byNode := func(pod *T) []string { return []string{nodeOf(pod)} }
	c := hark.New(manager, hark.Options[T]{
		Workers: 1,
		Indexes: []hark.Index{hark.IndexField(nodeIndex, byNode)},
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, pod *T) (hark.Result, error) {
			if s.job.has("+siblings") {
				input.Must(k, expectSome(list(ctx, c, hark.MatchingField(nodeIndex, nodeOf(pod)))))
			}
			s.recordWorkerCall(k == s.job.Last)
			return hark.Result{}, nil
		},
	})

	go func() { panic(c.Run(context.Background())) }() // it returns only if it cannot start
}
