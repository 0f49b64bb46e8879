package harkctrl

import (
	"time"

	clientqueue "k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/internal/stock"
	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// queue shows Hark's controller as the queue of a stock controller.
type queue struct {
	*harkController
	// delivery is the event of the handler that has this queue. It is nil for the workers, and for raw sources.
	delivery *delivery
}

var _ priorityqueue.PriorityQueue[reconcile.Request] = queue{}

// newQueue is controller.Options.NewQueue.
func (c *harkController) newQueue(name string, limiter clientqueue.TypedRateLimiter[reconcile.Request]) requestQueue {
	c.limiter = limiter
	if c.builder.usesPriorityQueue() {
		c.metrics = newQueueMetrics(name, stock.NewDepthByPriority(name, c.builder.cache.logger))
	} else {
		c.metrics = newQueueMetrics(name, stock.NewDepth(name))
	}
	return queue{harkController: c}
}

func (q queue) Add(r reconcile.Request) { q.AddWithOpts(priorityqueue.AddOpts{}, r) }

func (q queue) AddAfter(r reconcile.Request, delay time.Duration) {
	q.AddWithOpts(priorityqueue.AddOpts{After: delay}, r)
}

func (q queue) AddRateLimited(r reconcile.Request) {
	q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true}, r)
}

func (q queue) AddWithOpts(o priorityqueue.AddOpts, requests ...reconcile.Request) {
	for _, r := range requests {
		if o.RateLimited || o.After > 0 {
			q.metrics.retries.Inc()
			if q.isFollowUp(r) {
				continue
			}
		}
		options := workqueue.AddOptions{After: max(o.After, 0)}
		if ptr.Deref(o.Priority, 0) < 0 {
			options.Class = workqueue.Routine
		}
		if o.RateLimited {
			if pause := q.limiter.When(r); options.After == 0 || pause < options.After {
				options.After = pause
			}
		}
		q.add(watch.Key{Namespace: r.Namespace, Name: r.Name}.Clone(), options)
	}
}

// isFollowUp reports whether a request with a delay is the one by which a worker asks for a retry or a requeue. The core
// gets that as the result of the reconcile.
func (q queue) isFollowUp(r reconcile.Request) bool {
	running := q.runningAs(r)
	return q.delivery == nil && running != nil && running.expectsFollowUp.Swap(false)
}

// add passes a request to the core, with its cause and its author.
func (q queue) add(name watch.Key, o workqueue.AddOptions) {
	q.requested.add(name, o)
	if q.delayed != nil && o.After > 0 {
		q.delayed.add(name, o)
	}
	if !chans.IsClosed(q.connected) {
		return
	}
	k := q.keyOf(name)
	d := q.delivery
	if d == nil || d.isOver.Load() {
		_ = q.core.Enqueue(k, controller.CauseWithoutObject(observe.ReasonProgram), o) // without a term, requested keeps the key
		return
	}
	requests := int(d.requests.Add(1))
	if o != (workqueue.AddOptions{}) {
		_ = q.core.Enqueue(k, d.cause, o)
		return
	}
	if author, isDecided := q.authorOf(k, d.cause); isDecided {
		q.core.EnqueueChange(k, d.cause, author, controller.BatchOf(d.cause, requests))
	}
}

func (q queue) Get() (r reconcile.Request, shutdown bool) {
	r, _, shutdown = q.GetWithPriority()
	return r, shutdown
}

func (q queue) GetWithPriority() (r reconcile.Request, priority int, shutdown bool) {
	q.noteHasWorkers()
	select {
	case next := <-q.handOver:
		r.Namespace = next.call.Item.Namespace
		r.Name = next.call.Item.Name
		q.running.Store(r, next)
		if next.call.Class == workqueue.Routine {
			priority = handler.LowPriority
		}
		return r, priority, false
	case <-q.stopped:
		return r, 0, true
	}
}

// runningAs returns the run that a worker has got for a request, or nil.
func (c *harkController) runningAs(r reconcile.Request) *run {
	found, _ := c.running.Load(r)
	running, _ := found.(*run)
	return running
}

func (q queue) Done(r reconcile.Request) {
	if ended, isRunning := q.running.LoadAndDelete(r); isRunning {
		close(ended.(*run).done)
	}
}

// Forget ends the backoff, unless the reconcile has only waited for the cache.
func (q queue) Forget(r reconcile.Request) {
	if running := q.runningAs(r); running == nil || !running.waits.Load() {
		q.limiter.Forget(r)
	}
}

func (q queue) NumRequeues(r reconcile.Request) int { return q.limiter.NumRequeues(r) }

func (q queue) Len() int {
	stats, _ := q.core.WorkStats()
	return stats.Queued
}

// ShutDown has nothing to do. The stock controller calls it when the context of its sources has ended, which stops the core.
func (q queue) ShutDown() {}

func (q queue) ShutDownWithDrain() { <-q.stopped }

func (q queue) ShuttingDown() bool { return chans.IsClosed(q.stopped) }
