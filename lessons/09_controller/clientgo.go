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

// clientGoController does the same as controller with client-go's parts. client-go
// has no worker pool, so its loop is written out below.
//
// clientGoController 用 client-go 实现同样的控制器。client-go 没有 worker 池，循环要自己写。
type clientGoController struct {
	api         appsclient.DeploymentsGetter
	deployments cache.SharedIndexInformer
	queue       answer.Queue
	print       func(line string)
}

func newClientGoController(
	client kubernetes.Interface, namespace string, print func(line string),
) *clientGoController {
	onlyLabeled := func(o *metav1.ListOptions) { o.LabelSelector = minReplicas }
	factory := informers.NewSharedInformerFactoryWithOptions(client, resyncPeriod,
		informers.WithNamespace(namespace), informers.WithTweakListOptions(onlyLabeled))

	return &clientGoController{
		api:         client.AppsV1(),
		deployments: factory.Apps().V1().Deployments().Informer(),
		queue:       answer.ClientGo(),
		print:       print,
	}
}

// Run runs the controller until ctx ends, and returns when everything that it
// started has ended.
//
// Run 运行控制器，直到 ctx 结束；它启动的 goroutine 全部退出后才返回。
func (c *clientGoController) Run(ctx context.Context) error {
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

	// Workers start when the cache is complete.
	// 缓存同步完成后才启动 worker。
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

func (c *clientGoController) enqueue(obj any) {
	// This key function also accepts the tombstone of a missed deletion.
	// obj 可能是墓碑。
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj)
	if err == nil {
		c.queue.Add(key)
	}
}

// processNext does the work of Hark's workqueue.Pool. It lacks timeouts, a
// limit of tries, a list of failed keys, and the handling of panics.
//
// processNext 相当于 Hark 的 workqueue.Pool，但没有超时、次数上限、失败列表和 panic 处理。
func (c *clientGoController) processNext(ctx context.Context) bool {
	key, shutdown := c.queue.Get()
	if shutdown {
		return false
	}
	defer c.queue.Done(key)

	switch err := c.reconcile(ctx, key); {
	case err == nil:
		c.queue.Forget(key)
	case errors.Is(err, errLabel):
		c.queue.Forget(key)
		c.print(formatParked(key, err))
	default:
		c.queue.AddRateLimited(key)
		c.print(formatRetry(key, err))
	}
	return true
}

// reconcile scales the Deployment of a key, if it is still in the cache.
// 如果 Deployment 还在缓存里，reconcile 就调整它的副本数。
func (c *clientGoController) reconcile(ctx context.Context, key string) error {
	obj, ok, err := c.deployments.GetStore().GetByKey(key)
	if err != nil || !ok {
		return err
	}

	// The object belongs to the cache: copy it before you change it. scale only
	// reads it.
	//
	// 对象属于缓存，修改前必须复制。scale 只读不写。
	return scale(ctx, c.api, obj.(*appsv1.Deployment), c.print)
}

// controlWithClientGo runs the controller until ctx ends.
// controlWithClientGo 运行控制器，直到 ctx 结束。
func controlWithClientGo(
	ctx context.Context, cfg *rest.Config, namespace string, print func(line string),
) error {
	transport, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return err
	}
	defer transport.CloseIdleConnections()
	client, err := kubernetes.NewForConfigAndClient(cfg, transport)
	if err != nil {
		return err
	}

	return newClientGoController(client, namespace, print).Run(ctx)
}
