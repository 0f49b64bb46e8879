package rows

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/test/bench/internal/apiserver"
	"github.com/gocampus/hark/test/bench/internal/client"
	"github.com/gocampus/hark/test/bench/internal/input"
	"github.com/gocampus/hark/test/cluster"
)

// writers is the number of concurrent requests to the real API server.
const writers = 16

// measureRealServer measures informers of pods against a real API server and its store.
func (r *Runner) measureRealServer(ctx context.Context, s Scale) (samples, error) {
	ctx, cancel := context.WithTimeout(ctx, 8*time.Minute) // after a timeout the other rows are still printed
	defer cancel()
	fmt.Fprintln(r.Log, "# starting a control plane")
	c, err := cluster.New(ctx, cluster.Options{
		APIServerArgs: []string{"--disable-admission-plugins=ServiceAccount,Priority"}, // the objects that they require do not exist
		Build:         cluster.BuildOptions{Progress: r.Log},
	})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	kubeconfig, err := c.Kubeconfig("bench", "system:masters")
	if err != nil {
		return nil, err
	}
	config := c.Config()
	config.QPS = -1
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	set, err := input.New(input.Pods, s.Objects)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := forEachParallel(ctx, s.Objects, func(n int) error { return createRunningPod(ctx, api, set, n) }); err != nil {
		return nil, err
	}
	fmt.Fprintf(r.Log, "# created %d pods: %.0fs\n", s.Objects, time.Since(began).Seconds())
	changes := 0
	update := func(ctx context.Context, n, change int) error {
		k := set.Key(n)
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"example.com/change":"%d"}}}`, change)
		_, err := api.CoreV1().Pods(k.Namespace).Patch(ctx, k.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		return err
	}
	control := apiserver.Control(func(ctx context.Context, updates, _ int) ([]int64, error) {
		changes++
		others := s.Objects - 1
		err := forEachParallel(ctx, updates-1, func(i int) error { return update(ctx, i*7919%others, changes) })
		if err != nil {
			return nil, err
		}
		return nil, update(ctx, others, changes)
	})
	defer control.Close()
	job := client.Job{Kind: input.Pods, Objects: s.Objects, Server: apiserver.Hello{
		Kubeconfig: kubeconfig, Control: control.URL, Last: set.Key(s.Objects - 1),
	}}
	sides := slices.DeleteFunc(slices.Clone(r.Sides), func(side string) bool {
		return strings.HasPrefix(side, "floor")
	})
	return r.runAlternatingRounds(ctx, sides, s.Rounds, job, func(string) []client.Run {
		return []client.Run{{Name: "real", Updates: s.RealUpdates}}
	})
}

// createRunningPod creates a pod with the status of a running one.
func createRunningPod(ctx context.Context, api kubernetes.Interface, set *input.Set, n int) error {
	var pod corev1.Pod
	if err := pod.Unmarshal(set.Object(n, input.FirstVersion+n)); err != nil {
		return err
	}
	status := pod.Status
	pod.UID, pod.ResourceVersion, pod.ManagedFields, pod.Status = "", "", nil, corev1.PodStatus{}
	pods := api.CoreV1().Pods(pod.Namespace)
	made, err := pods.Create(ctx, &pod, metav1.CreateOptions{})
	if apierrors.IsNotFound(err) {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: pod.Namespace}}
		if _, err := api.CoreV1().Namespaces().Create(ctx, namespace, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
		made, err = pods.Create(ctx, &pod, metav1.CreateOptions{})
	}
	if err != nil {
		return fmt.Errorf("pod %s: %w", strconv.Itoa(n), err)
	}
	made.Status = status
	_, err = pods.UpdateStatus(ctx, made, metav1.UpdateOptions{})
	return err
}

// forEachParallel calls do for the numbers below n, several at a time, until a call fails.
func forEachParallel(ctx context.Context, n int, do func(int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var working sync.WaitGroup
	for first := range writers {
		working.Go(func() {
			for i := first; i < n && ctx.Err() == nil; i += writers {
				if err := do(i); err != nil {
					cancel(err)
				}
			}
		})
	}
	working.Wait()
	return context.Cause(ctx)
}
