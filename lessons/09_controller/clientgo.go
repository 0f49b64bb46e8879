package main

import (
	"context"
	"errors"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/lessons/internal/answer"
)

// clientGoController is the controller of hark.go, built from client-go's informer
// and queue. client-go has no worker pool, so the workers are written out below.
//
// clientGoController 用 client-go 实现同样的控制器。client-go 没有 worker 池，循环要自己写。
type clientGoController struct {
	api         appsclient.DeploymentsGetter
	deployments cache.SharedIndexInformer
	queue       answer.Queue
	printLine   func(line string)
}

func newClientGoController(
	client kubernetes.Interface, namespace string, printLine func(line string),
) *clientGoController {
	onlyLabeled := func(o *metav1.ListOptions) { o.LabelSelector = minReplicasLabel }
	factory := informers.NewSharedInformerFactoryWithOptions(client, resyncPeriod,
		informers.WithNamespace(namespace), informers.WithTweakListOptions(onlyLabeled))

	return &clientGoController{
		api:         client.AppsV1(),
		deployments: factory.Apps().V1().Deployments().Informer(),
		queue:       answer.ClientGo(),
		printLine:   printLine,
	}
}

// Run runs the controller until ctx ends, and returns when everything that it
// started has ended.
//
// Run 运行控制器，直到 ctx 结束；它启动的 goroutine 全部退出后才返回。
func (c *clientGoController) Run(ctx context.Context) error {
	// Deferred calls run in reverse order, so Wait comes last, when the informer and
	// the workers have been told to stop.
	//
	// defer 按相反的顺序执行：先通知 informer 和 worker 停止，最后才 Wait。
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()

	// Get takes no context, so only a shutdown wakes the workers.
	// Get 不接受 context，靠关闭队列唤醒。
	defer c.queue.ShutDown()

	registered, err := c.deployments.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    c.enqueue,
		UpdateFunc: func(_, obj any) { c.enqueue(obj) },
		DeleteFunc: c.enqueue,
	})
	if err != nil {
		return err
	}

	// Workers start when the cache is complete. The empty name turns off WaitFor's
	// log of its progress.
	//
	// 缓存同步完成后才启动 worker。名字留空，WaitFor 就不打印进度。
	running.Go(func() { c.deployments.RunWithContext(ctx) })
	if !cache.WaitFor(ctx, "", registered.HasSyncedChecker()) {
		return context.Cause(ctx) // client-go has logged the reason / 原因已写入日志
	}

	for range workers {
		running.Go(func() {
			for ctx.Err() == nil && c.processNext(ctx) {
			}
		})
	}
	<-ctx.Done()
	return nil
}

// enqueue queues the key of the Deployment in an event.
// enqueue 把事件中 Deployment 的 key 加入队列。
func (c *clientGoController) enqueue(obj any) {
	// This key function also accepts the tombstone of a missed deletion. It fails
	// only for a value without metadata, which the informer does not send.
	//
	// 这个函数也接受墓碑（漏掉的删除）。只有对象没有 metadata 时才会出错，informer 不会发来这种对象。
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj)
	if err == nil {
		c.queue.Add(key)
	}
}

// processNext waits for a key and reconciles it. It returns false when the queue
// is shut down and empty. It does the work of Hark's workqueue.Pool, but lacks
// timeouts, a limit of tries, a list of failed keys, and the handling of panics.
//
// processNext 等待并调谐一个 key；队列已关闭且取空时返回 false。
// 它相当于 Hark 的 workqueue.Pool，但没有超时、次数上限、失败列表和 panic 处理。
func (c *clientGoController) processNext(ctx context.Context) bool {
	key, shutdown := c.queue.Get()
	if shutdown {
		return false
	}
	defer c.queue.Done(key)

	switch err := c.reconcile(ctx, key); {
	case err == nil:
		c.queue.Forget(key)
	case errors.Is(err, errInvalidLabel):
		// A retry cannot help, so the key is not queued again.
		// 重试也没有用，所以不再入队。
		c.queue.Forget(key)
		c.printLine(formatParked(key, err))
	default:
		c.queue.AddRateLimited(key)
		c.printLine(formatRetry(key, err))
	}
	return true
}

// reconcile scales up the Deployment of a key, if it has too few replicas.
// 如果 key 对应的 Deployment 副本不够，reconcile 就为它扩容。
func (c *clientGoController) reconcile(ctx context.Context, key string) error {
	obj, exists, err := c.deployments.GetStore().GetByKey(key)
	if err != nil {
		return err
	}
	if !exists {
		return nil // deleted, or without the label now / 已删除，或标签已去掉
	}

	// The object belongs to the cache: copy it before you change it. scaleUp only
	// reads it.
	//
	// 对象属于缓存，修改前必须复制。scaleUp 只读不写。
	return scaleUp(ctx, c.api, obj.(*appsv1.Deployment), c.printLine)
}

// controlWithClientGo runs the controller until ctx ends.
// controlWithClientGo 运行控制器，直到 ctx 结束。
func controlWithClientGo(
	ctx context.Context, cfg *rest.Config, namespace string, printLine func(line string),
) error {
	httpClient, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return err
	}
	defer httpClient.CloseIdleConnections()
	client, err := kubernetes.NewForConfigAndClient(cfg, httpClient)
	if err != nil {
		return err
	}

	return newClientGoController(client, namespace, printLine).Run(ctx)
}
