package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/kubernetes"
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
	resyncPeriod = 30 * time.Second
)

// controller joins the parts:
//
//	server ──watch──► informer ──key──► queue ──key──► workers ──► API
//	                     └──── newest object ────────────┘
//
// The queue holds keys and no objects, so a worker always reads the newest
// version.
type controller struct {
	kind        kube.Kind
	api         appsclient.DeploymentsGetter
	deployments *informer.Informer
	queue       *workqueue.Queue[watch.Key]
	workers     *workqueue.Pool[watch.Key]
	print       func(line string)
}

// newController joins the parts. Run starts them.
func newController(ctx context.Context, client *kube.Client, namespace string, print func(line string)) (*controller, error) {
	api, err := kubernetes.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return nil, err
	}
	kind, err := kube.KindOf[appsv1.Deployment](ctx, client)
	if err != nil {
		return nil, err
	}
	source := client.Source(kind, kube.SourceOptions{Namespace: namespace, LabelSelector: minReplicas})
	c := &controller{
		kind:  kind,
		api:   api.AppsV1(),
		queue: workqueue.New(workqueue.Options[watch.Key]{}),
		print: print,
	}
	c.deployments = informer.New(source, informer.Options{Reflector: watch.ReflectorOptions{OnStatus: c.reportTrouble}})
	c.workers = workqueue.NewPool(c.queue, c.reconcile, workqueue.PoolOptions[watch.Key]{Workers: workers, OnEnd: c.report})
	return c, nil
}

// Run runs the controller until ctx ends, and returns when everything that it
// started has ended.
func (c *controller) Run(ctx context.Context) error {
	enqueue := func(e informer.Event) { c.queue.Add(e.Key) } // all that a handler does
	registered, err := c.deployments.Handle(enqueue, informer.HandlerOptions{Resync: resyncPeriod})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var listening sync.WaitGroup
	defer listening.Wait()
	defer stop()
	listening.Go(func() { _ = c.deployments.Run(ctx) }) // ends with ctx alone

	// Workers start when the cache is complete. Otherwise a reconcile that reads
	// other objects would take unlisted ones for missing.
	if err := registered.WaitSync(ctx); err != nil {
		return err // it has the reason, such as a missing permission
	}
	return c.workers.Run(ctx)
}

// reconcile brings one Deployment to the wanted state. It does not depend on the
// event that caused the run.
func (c *controller) reconcile(ctx context.Context, k watch.Key) (workqueue.Result, error) {
	raw, ok := c.deployments.Store().Get(k)
	if !ok {
		return workqueue.Result{}, nil // deleted, or without the label now: not ours
	}
	var d appsv1.Deployment
	if err := c.kind.Decode(raw, &d); err != nil {
		return workqueue.Result{}, workqueue.Permanent(err)
	}
	err := scale(ctx, c.api, &d, c.print)
	if errors.Is(err, errLabel) {
		err = workqueue.Permanent(err)
	}
	return workqueue.Result{}, err
}

// reportTrouble prints why the informer cannot list or watch, before each retry.
func (c *controller) reportTrouble(s watch.Status) {
	if s.Phase == watch.PhaseWaiting {
		c.print(fmt.Sprintf("暂时听不到，稍后重试: %v", s.Reason))
	}
}

// report prints failed runs. The pool retries them.
func (c *controller) report(r workqueue.Attempt[watch.Key]) {
	if r.Err != nil {
		c.print(failure(r.Item.String(), r.Err, r.Outcome == workqueue.Retried))
	}
}

// controlWithHark runs the controller until ctx ends.
func controlWithHark(ctx context.Context, cfg *rest.Config, namespace string, print func(line string)) error {
	client, err := kube.New(cfg, kube.Options{})
	if err != nil {
		return err
	}
	defer client.CloseIdle()
	c, err := newController(ctx, client, namespace, print)
	if err != nil {
		return err
	}
	return c.Run(ctx)
}
