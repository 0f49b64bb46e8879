package main

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// clientgo.go uses the same settings.
// clientgo.go 也使用这些设置。
const (
	workers = 2

	// resyncPeriod is the interval at which the keys of all cached objects are
	// queued again, even those whose retries have stopped. A resync does not ask the
	// server, so it repairs a faulty reconcile, but not a missed event.
	//
	// 每隔 resyncPeriod，缓存里所有对象的 key 重新入队，包括不再重试的。
	// resync 不访问服务器，所以能纠正处理时的失误，但找不回漏掉的事件。
	resyncPeriod = 30 * time.Second
)

// controlWithHark runs the controller until ctx ends:
//
//	server ──watch──► informer ──key──► queue ──key──► workers ──► API
//	                     └──── newest object ────────────┘
//
// The queue holds keys and no objects, so a worker reads the newest version that
// the cache has.
//
// controlWithHark 运行控制器，直到 ctx 结束。队列里只有 key，所以 worker 读到的是缓存里最新的对象。
func controlWithHark(
	ctx context.Context, cfg *rest.Config, namespace string, printLine func(line string),
) error {
	client, err := kube.New(cfg, kube.Options{})
	if err != nil {
		return err
	}
	defer client.CloseIdle()
	api, err := appsclient.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return err
	}

	f := informer.NewFactory(client, informer.Options{Resync: resyncPeriod})
	selection := informer.SelectOptions{Namespace: namespace, LabelSelector: minReplicasLabel}
	var kindFromType schema.GroupVersionKind // empty: found by the Go type / 留空则由 Go 类型推断
	deployments, err := informer.Select[appsv1.Deployment](ctx, f, kindFromType, selection)
	if err != nil {
		return err
	}

	queue := workqueue.New(workqueue.Options[watch.Key]{})
	enqueue := informer.Handler[appsv1.Deployment]{OnKey: queue.Add}
	if _, err := deployments.AddHandler(enqueue); err != nil {
		return err
	}

	// On return, stop the informer, and then wait for it.
	// 返回时先停止 informer，再等它退出。
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = f.Run(ctx) }) // ends only with ctx / 随 ctx 结束

	// Workers start when the cache is complete.
	// 缓存同步完成后才启动 worker。
	if err := f.WaitSync(ctx); err != nil {
		return err // it has the reason, such as a missing permission / 错误里有原因，比如缺少权限
	}

	c := &controller{api: api, deployments: deployments, printLine: printLine}
	options := workqueue.PoolOptions[watch.Key]{
		Workers: workers,

		// printFailure takes the place of the pool's own log.
		// 失败由 printFailure 打印，所以关闭 Pool 自带的日志。
		OnEnd:  c.printFailure,
		Logger: slog.New(slog.DiscardHandler),
	}
	return workqueue.NewPool(queue, c.reconcile, options).Run(ctx)
}

// controller reads Deployments from the cache, and scales them through api.
// controller 从缓存读取 Deployment，通过 api 扩容。
type controller struct {
	api         appsclient.DeploymentsGetter
	deployments *informer.Informer[appsv1.Deployment]
	printLine   func(line string)
}

// reconcile brings one Deployment to the wanted state. It does not depend on the
// event that queued the key.
//
// reconcile 让一个 Deployment 达到期望状态，不关心是哪个事件触发的。
func (c *controller) reconcile(ctx context.Context, k watch.Key) (workqueue.Result, error) {
	d, err := c.deployments.Get(ctx, k)
	if apierrors.IsNotFound(err) {
		return workqueue.Result{}, nil // deleted, or without the label now / 已删除，或标签已去掉
	}
	if err != nil {
		return workqueue.Result{}, err
	}

	err = scaleUp(ctx, c.api, d, c.printLine)
	if errors.Is(err, errInvalidLabel) {
		err = workqueue.Permanent(err) // a retry cannot help / 重试也没有用
	}
	return workqueue.Result{}, err
}

// printFailure is called after each reconcile, and prints those that have failed.
// The pool retries such a key, or parks it (stops retrying) after a Permanent
// error.
//
// 每次调谐之后都会调用 printFailure，它只打印失败的。Pool 会重试这个 key；
// 如果错误是 Permanent，则搁置它（不再重试）。
func (c *controller) printFailure(attempt workqueue.Attempt[watch.Key]) {
	if attempt.Err == nil {
		return
	}

	if attempt.Parked {
		c.printLine(formatParked(attempt.Item.String(), attempt.Err))
	} else {
		c.printLine(formatRetry(attempt.Item.String(), attempt.Err))
	}
}
