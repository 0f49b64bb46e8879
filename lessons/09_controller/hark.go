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

const (
	workers = 2

	// resyncPeriod is the interval at which every key is queued again. It repairs
	// mistakes in handling, not missed events.
	//
	// 每隔 resyncPeriod，所有 key 重新入队，包括搁置的。它能纠正处理时的失误，但找不回漏掉的事件。
	resyncPeriod = 30 * time.Second
)

// controlWithHark runs the controller until ctx ends:
//
//	server ──watch──► informer ──key──► queue ──key──► workers ──► API
//	                     └──── newest object ────────────┘
//
// The queue holds keys and no objects, so a worker always reads the newest
// version.
//
// controlWithHark 运行控制器，直到 ctx 结束。队列里只有 key，所以 worker 总是读到最新的对象。
func controlWithHark(
	ctx context.Context, cfg *rest.Config, namespace string, print func(line string),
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
	selection := informer.SelectOptions{Namespace: namespace, LabelSelector: minReplicas}
	var kindFromType schema.GroupVersionKind
	deployments, err := informer.Select[appsv1.Deployment](ctx, f, kindFromType, selection)
	if err != nil {
		return err
	}

	queue := workqueue.New(workqueue.Options[watch.Key]{})
	enqueue := informer.Handler[appsv1.Deployment]{OnKey: queue.Add}
	if _, err := deployments.AddHandler(enqueue); err != nil {
		return err
	}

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

	c := &controller{api: api, deployments: deployments, print: print}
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
	print       func(line string)
}

// reconcile brings one Deployment to the wanted state. It does not depend on the
// event that queued the key.
//
// reconcile 让一个 Deployment 达到期望状态，不关心是哪个事件触发的。
func (c *controller) reconcile(ctx context.Context, k watch.Key) (workqueue.Result, error) {
	d, err := c.deployments.Get(ctx, k)
	if apierrors.IsNotFound(err) {
		return workqueue.Result{}, nil // deleted, or without the label now / 已删除，或标签已去掉
	} else if err != nil {
		return workqueue.Result{}, err
	}

	err = scale(ctx, c.api, d, c.print)
	if errors.Is(err, errLabel) {
		err = workqueue.Permanent(err) // a retry cannot help / 重试也没有用
	}
	return workqueue.Result{}, err
}

// printFailure prints a failed reconcile. The pool retries or parks its key.
// printFailure 打印失败的调谐。Pool 会重试或搁置这个 key。
func (c *controller) printFailure(attempt workqueue.Attempt[watch.Key]) {
	if attempt.Err == nil {
		return
	}

	if attempt.Parked {
		c.print(formatParked(attempt.Item.String(), attempt.Err))
	} else {
		c.print(formatRetry(attempt.Item.String(), attempt.Err))
	}
}
