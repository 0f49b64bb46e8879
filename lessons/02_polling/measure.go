package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/watch"
)

const (
	namespace = "default"
	idlePods  = 300 // pods that never change / 始终不变的 Pod

	// changeInterval is the time between two changes. It does not divide the
	// default polling period, so polling sees the pods at different moments of
	// their lives.
	//
	// 两次变化的间隔。它不能整除默认的轮询周期，所以每次轮询看到的 Pod 处于不同阶段。
	changeInterval = 700 * time.Millisecond
)

// figures holds the measurements of one way of observing.
// figures 是一种观察方式的测量结果。
type figures struct {
	Delay  time.Duration // mean time until a change is seen / 从变化到发现的平均时间
	Bytes  int64         // received / 收到的字节数
	Missed int           // changes that were not observed / 漏掉的变化
}

// measure changes pods for about duration, while one observer polls them once per
// period and another watches them. It returns the number of changes, and the
// figures of each observer.
//
// measure 在大约 duration 的时间里持续修改 Pod。一个 observer 每隔 period 轮询一次，
// 另一个用 Watch。它返回变化的次数和两者的测量结果。
func measure(
	ctx context.Context, server *harktest.Server, period, duration time.Duration,
) (changes int, polled, watched figures, err error) {
	// Each poll transfers the idle pods again, whereas the watch gets them once.
	// 每次轮询都要重新传输这些不变的 Pod，Watch 只需要传一次。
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
		// Let the poller list once more, or it could not see the last changes.
		// 等轮询再 List 一次，否则它看不到最后的变化。
		err = sleep.For(ctx, period)
	}
	stop()
	running.Wait()

	err = errors.Join(err, pollErr, watchErr)
	return len(changedAt), poller.figuresFor(changedAt), watcher.figuresFor(changedAt), err
}

// runJobs runs short-lived pods one after the other, and starts no new one after
// duration. It returns the time of each change, keyed by its versionID or
// deletionID.
//
// runJobs 依次运行短命的 Pod，超过 duration 后不再启动新的。
// 它返回每个变化发生的时间，以 versionID 或 deletionID 为 key。
func runJobs(
	ctx context.Context, server *harktest.Server, duration time.Duration,
) (map[string]time.Time, error) {
	changedAt := map[string]time.Time{}
	for end := time.Now().Add(duration); time.Now().Before(end); {
		// The number only has to be unique.
		// 编号只要不重复就行。
		job := newPod(fmt.Sprintf("job-%d", len(changedAt)))
		if err := runJob(ctx, server, job, changedAt); err != nil {
			return changedAt, err
		}
	}
	return changedAt, nil
}

// runJob creates a pod, which runs, fails for a moment, runs again and is
// deleted. It adds the time of each change to changedAt.
//
// runJob 创建一个 Pod：运行、短暂失败、恢复，最后删除。每个变化的时间记入 changedAt。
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

		// The server has written the new resourceVersion into job.
		// server 已经把新的 resourceVersion 写回 job。
		change := versionID(k, job.ResourceVersion)
		if isDeletion := n == len(steps)-1; isDeletion {
			change = deletionID(k)
		}
		changedAt[change] = at
	}
	return nil
}

// figuresFor compares the observed changes with the real ones in changedAt.
// Missed changes do not count towards the mean delay.
//
// figuresFor 比较观察到的变化和 changedAt 里实际的变化。漏掉的变化不计入平均延迟。
func (o *observer) figuresFor(changedAt map[string]time.Time) figures {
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
		pods[n] = newPod(fmt.Sprintf("idle-%d", n))
	}
	return pods
}

func newPod(name string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: namespace, Name: name,
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "nginx", Image: "nginx:1.27"}},
		},
	}
}
