package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/watch"
)

const (
	namespace = "default"
	idlePods  = 300 // pods that never change / 始终不变的 Pod

	// changeInterval is the time between two changes. It does not divide the
	// period, so polling sees the pods at different moments of their lives.
	//
	// 两次变化的间隔。它不能整除轮询周期，所以每次轮询看到的 Pod 处于不同阶段。
	changeInterval = 700 * time.Millisecond
)

// figures holds the measurements of one way of observing.
// figures 是一种观察方式的测量结果。
type figures struct {
	Delay  time.Duration // mean time until a change is seen / 从变化到发现的平均时间
	Bytes  int64         // received / 收到的字节数
	Missed int           // changes that were not observed / 漏掉的变化
}

// measure changes pods for a while and observes them in both ways.
// measure 持续修改 Pod，同时用两种方式观察。
func measure(
	ctx context.Context, server *harktest.Server, period, duration time.Duration,
) (changes int, polled, watched figures, err error) {
	if err := server.Preload(newIdlePods()...); err != nil {
		return 0, figures{}, figures{}, err
	}

	poller, pollErr := newObserver(server.Config())
	watcher, watchErr := newObserver(server.Config())
	if err := errors.Join(pollErr, watchErr); err != nil {
		return 0, figures{}, figures{}, err
	}
	defer poller.client.CloseIdle()
	defer watcher.client.CloseIdle()

	observing, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { pollErr = poller.poll(observing, period) })
	running.Go(func() { watchErr = watcher.watchPods(observing) })

	changedAt, err := runJobs(ctx, server, duration)
	if err == nil {
		err = sleep.For(ctx, period) // the poller lists once more / 等轮询再 List 一次
	}
	stop()
	running.Wait()

	err = errors.Join(err, pollErr, watchErr)
	return len(changedAt), poller.figures(changedAt), watcher.figures(changedAt), err
}

// runJobs runs short-lived pods one after the other. It returns the time of
// each change, keyed by its versionID or deletionID.
//
// runJobs 依次运行任务，返回每个变化发生的时间。
func runJobs(
	ctx context.Context, server *harktest.Server, duration time.Duration,
) (map[string]time.Time, error) {
	changedAt := map[string]time.Time{}
	for end := time.Now().Add(duration); time.Now().Before(end); {
		job := pod(fmt.Sprintf("job-%d", len(changedAt)))
		if err := runJob(ctx, server, job, changedAt); err != nil {
			return changedAt, err
		}
	}
	return changedAt, nil
}

// runJob creates a pod, which runs, fails for a moment, runs again and is
// deleted. It adds the time of each change to changedAt.
//
// runJob 创建一个 Pod：运行、短暂失败、恢复，最后删除。
func runJob(
	ctx context.Context, server *harktest.Server, job *corev1.Pod, changedAt map[string]time.Time,
) error {
	k := watch.Key{Namespace: namespace, Name: job.Name}
	setPhase := func(phase corev1.PodPhase) error {
		return server.ChangeStatus(ctx, job, func() { job.Status.Phase = phase })
	}
	steps := []func() error{
		func() error { return server.Create(ctx, job) },
		func() error { return setPhase(corev1.PodRunning) },
		func() error { return setPhase(corev1.PodFailed) },
		func() error { return setPhase(corev1.PodRunning) },
		func() error { return server.Delete(ctx, job) },
	}

	for n, step := range steps {
		if err := sleep.For(ctx, changeInterval); err != nil {
			return err
		}

		at := time.Now()
		if err := step(); err != nil {
			return err
		}

		name := versionID(k, job.ResourceVersion)
		if n == len(steps)-1 {
			name = deletionID(k)
		}
		changedAt[name] = at
	}
	return nil
}

// figures compares the observed changes with the real ones.
// figures 比较观察到的变化和实际的变化。
func (o *observer) figures(changedAt map[string]time.Time) figures {
	o.mu.Lock()
	defer o.mu.Unlock()

	f := figures{Bytes: o.bytes.Load()}
	var total time.Duration
	for change, at := range changedAt {
		if noticed, ok := o.observedAt[change]; ok {
			total += noticed.Sub(at)
		} else {
			f.Missed++
		}
	}

	if n := len(changedAt) - f.Missed; n > 0 {
		f.Delay = total / time.Duration(n)
	}
	return f
}

func newIdlePods() []harktest.Object {
	pods := make([]harktest.Object, idlePods)
	for n := range pods {
		pods[n] = pod(fmt.Sprintf("idle-%d", n))
	}
	return pods
}

func pod(name string) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "nginx", Image: "nginx:1.27"}},
		},
	}
}
