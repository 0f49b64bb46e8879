package harkdash

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

type (
	queue       = workqueue.TypedRateLimitingInterface[reconcile.Request]
	rateLimiter = workqueue.TypedRateLimiter[reconcile.Request]
)

// newQueue returns the queue that controller-runtime would choose.
func newQueue(name string, limiter rateLimiter, o controller.Options) queue {
	switch {
	case o.NewQueue != nil:
		return o.NewQueue(name, limiter)
	case !ptr.Deref(o.UsePriorityQueue, true):
		return workqueue.NewTypedRateLimitingQueueWithConfig(limiter, workqueue.TypedRateLimitingQueueConfig[reconcile.Request]{Name: name})
	}
	return priorityqueue.New(name, func(q *priorityqueue.Opts[reconcile.Request]) {
		q.RateLimiter = limiter
		q.Log = o.Logger.WithValues("controller", name)
	})
}

// kindOf guesses the resource of a kind that the server does not have yet.
func kindOf(mgr manager.Manager, obj client.Object) kube.Kind {
	gvk, _ := apiutil.GVKForObject(obj, mgr.GetScheme()) // the builder or the cache has checked it
	plural, singular := meta.UnsafeGuessKindToResource(gvk)
	kind := kube.Kind{GVK: gvk, GVR: plural, Singular: singular.Resource, Namespaced: true}
	if mapping, err := mgr.GetRESTMapper().RESTMapping(gvk.GroupKind(), gvk.Version); err == nil {
		kind.GVR = mapping.Resource
		kind.Namespaced = mapping.Scope.Name() == meta.RESTScopeNameNamespace
	}
	return kind
}

// trackedManager, trackedCache and trackedInformer lead the builder's handlers through the tracker.
type trackedManager struct {
	manager.Manager
	tracker *tracker
}

func (m trackedManager) GetCache() cache.Cache { return trackedCache{m.Manager.GetCache(), m} }

type trackedCache struct {
	cache.Cache
	manager trackedManager
}

func (c trackedCache) GetInformer(ctx context.Context, obj client.Object, opts ...cache.InformerGetOption) (cache.Informer, error) {
	informer, err := c.Cache.GetInformer(ctx, obj, opts...)
	if err != nil {
		return nil, err
	}
	t, kind := c.manager.tracker, kindOf(c.manager, obj)
	return trackedInformer{informer, t, &kind, kind.GVK == t.status.Kind.GVK && t.example.CompareAndSwap(nil, &obj)}, nil
}

type trackedInformer struct {
	cache.Informer
	tracker *tracker
	kind    *kube.Kind
	primary bool // the first one of the controller's own kind
}

func (i trackedInformer) AddEventHandlerWithOptions(h toolscache.ResourceEventHandler, o toolscache.HandlerOptions) (toolscache.ResourceEventHandlerRegistration, error) {
	return i.Informer.AddEventHandlerWithOptions(toolscache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(obj any, initial bool) {
			e := i.newEvent(watch.EventAdded, nil, obj)
			if initial {
				e.Reason = observe.ReasonInitial
			}
			i.tracker.handle(e, func() { h.OnAdd(obj, initial) })
		},
		UpdateFunc: func(old, obj any) {
			i.tracker.handle(i.newEvent(watch.EventModified, old, obj), func() { h.OnUpdate(old, obj) })
		},
		DeleteFunc: func(obj any) {
			i.tracker.handle(i.newEvent(watch.EventDeleted, nil, obj), func() { h.OnDelete(obj) })
		},
	}, o)
}

func (i trackedInformer) newEvent(eventType watch.EventType, old, obj any) *event {
	name, _ := toolscache.DeletionHandlingObjectToName(obj) // the store has made a key of it
	e := &event{primary: i.primary, Cause: observe.Cause{
		Reason: observe.ReasonWatch, Received: time.Now(), Kind: i.kind, Key: watch.Key(name), Type: eventType,
	}}
	before, _ := old.(client.Object)
	if after, ok := obj.(client.Object); !ok {
		e.Reason = observe.ReasonRelist // a tombstone
	} else if before != nil && before.GetResourceVersion() == after.GetResourceVersion() {
		e.Reason = observe.ReasonResync
	}
	e.versions = sync.OnceValues(func() (before, after *watch.Object) {
		before, _ = kube.Encode(old) // without a version the dashboard shows no changed fields
		after, _ = kube.Encode(obj)
		return before, after
	})
	return e
}

// trackedLimiter tells the tracker when a key is tried again.
type trackedLimiter struct {
	rateLimiter
	tracker *tracker
}

func (l trackedLimiter) When(r reconcile.Request) time.Duration {
	delay := l.rateLimiter.When(r)
	l.tracker.setBackoff(r, delay)
	return delay
}

type trackedQueue struct {
	queue
	tracker *tracker
	stop    context.CancelFunc
}

func (q trackedQueue) Add(r reconcile.Request) {
	q.tracker.add(r, priorityqueue.AddOpts{})
	q.queue.Add(r)
}

func (q trackedQueue) AddAfter(r reconcile.Request, delay time.Duration) {
	q.tracker.add(r, priorityqueue.AddOpts{After: delay})
	q.queue.AddAfter(r, delay)
}

func (q trackedQueue) AddRateLimited(r reconcile.Request) {
	q.tracker.add(r, priorityqueue.AddOpts{RateLimited: true})
	q.queue.AddRateLimited(r)
}

func (q trackedQueue) Get() (reconcile.Request, bool) {
	q.tracker.synced.Store(true)
	return q.queue.Get()
}

func (q trackedQueue) ShutDown() {
	q.stop()
	q.queue.ShutDown()
}

type trackedPriorityQueue struct {
	trackedQueue
	priority priorityqueue.PriorityQueue[reconcile.Request]
}

func (q trackedPriorityQueue) AddWithOpts(o priorityqueue.AddOpts, requests ...reconcile.Request) {
	for _, r := range requests {
		q.tracker.add(r, o)
	}
	q.priority.AddWithOpts(o, requests...)
}

func (q trackedPriorityQueue) GetWithPriority() (reconcile.Request, int, bool) {
	q.tracker.synced.Store(true)
	return q.priority.GetWithPriority()
}
