package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// failover is the cost of replacing a leader. Both figures end at the first
// reconcile of the standby, the replica that takes over.
type failover struct {
	bytes int64         // all that the standby received since the leader was stopped
	time  time.Duration // since the standby took the Lease
}

// failovers is the number of failovers in one measurement. One is not enough,
// because the new leader waits for a watch bookmark to confirm that its cache
// is current, and a real server sends that bookmark at a random moment.
const failovers = 3

// measureFailover measures failovers on harktest.
func (b *bench) measureFailover(ctx context.Context, pods int) error {
	c, err := newCluster(pods)
	if err != nil {
		return err
	}
	defer c.Close()
	return b.reportFailover(ctx, c.Kubeconfig(), pods)
}

// measureRealFailover measures failovers on the server of a kubeconfig file,
// after it has created the pods there.
func (b *bench) measureRealFailover(ctx context.Context, path string, pods int) error {
	kubeconfig, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := createPods(ctx, kubeconfig, pods); err != nil {
		return err
	}
	return b.reportFailover(ctx, kubeconfig, pods)
}

// reportFailover runs several failovers with plain leader election, that is,
// with one shard. It adds a row with the most bytes and the longest time among
// them.
func (b *bench) reportFailover(ctx context.Context, kubeconfig []byte, pods int) error {
	var worst failover
	err := b.withGroupAt(ctx, kubeconfig, pods, 1, job{Shards: 1}, func(g *group) error {
		for range failovers {
			f, err := g.failOver(ctx)
			if err != nil {
				return err
			}
			worst = failover{bytes: max(worst.bytes, f.bytes), time: max(worst.time, f.time)}
		}
		return nil
	})
	if err != nil {
		return err
	}

	bytes, took := formatBytes(float64(worst.bytes)), formatTime(worst.time)
	b.addRow(fmt.Sprintf("failover with %d pods, until the first reconcile", pods),
		"%s for all kinds; %s from taking the Lease", bytes, took)
	return nil
}

// failOver adds a standby to a group of one replica, stops the leader cleanly,
// and waits until the standby reconciles. The group then has one replica again.
func (g *group) failOver(ctx context.Context) (f failover, err error) {
	if err := g.join(ctx, 1); err != nil {
		return f, err
	}
	before, err := g.ask(question{})
	if err != nil {
		return f, err
	}
	receivedBefore := before[1].Received // the leader is the older of the two

	if err := g.stopOldest(syscall.SIGTERM); err != nil {
		return f, err
	}
	err = g.await(ctx, "the first reconcile", func(now []state) bool {
		standby := now[0]
		if standby.First == nil {
			return false
		}
		f.bytes = standby.First.Received - receivedBefore
		f.time = standby.First.At.Sub(standby.LeaseTaken)
		return true
	})
	return f, err
}

// createPods creates the first n generated pods, unless the server already
// holds that many pods.
func createPods(ctx context.Context, kubeconfig []byte, n int) error {
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return err
	}
	config.QPS = -1 // no rate limit
	config.WarningHandler = rest.NoWarnings{}
	config.ContentType = "application/vnd.kubernetes.protobuf"
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}

	// Count the pods without fetching them: a page of one says how many remain.
	list, err := api.CoreV1().Pods("").List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return err
	}
	if others := list.RemainingItemCount; others != nil && int(*others)+1 >= n {
		return nil
	}
	return createPodsInParallel(ctx, api, n)
}

// createPodsInParallel creates n pods, and returns the first error. After an
// error, ctx is canceled, so the remaining requests fail at once.
func createPodsInParallel(ctx context.Context, api kubernetes.Interface, n int) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	const concurrency = 8
	pods := make(chan *corev1.Pod)
	var writers sync.WaitGroup
	for range concurrency {
		writers.Go(func() {
			for pod := range pods {
				if err := createPod(ctx, api, pod); err != nil {
					fail(err)
				}
			}
		})
	}

	for object := range must.Get(input.Set{Kind: input.Pods, Count: n}.Objects()) {
		pods <- object.(*corev1.Pod)
	}
	close(pods)
	writers.Wait()
	return context.Cause(ctx)
}

// createPod creates a pod in the default namespace, unless it exists there.
func createPod(ctx context.Context, api kubernetes.Interface, pod *corev1.Pod) error {
	pod.Namespace = metav1.NamespaceDefault
	pod.ResourceVersion = ""
	_, err := api.CoreV1().Pods(pod.Namespace).Create(ctx, pod, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}
