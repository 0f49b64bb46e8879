package harkctrl

import (
	"math"
	"sync"
	"time"

	clientqueue "k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/workqueue"
)

// NewQueue creates Hark's work queue. Assign it to controller.Options.NewQueue;
// it works with any manager. Objects that have changed are reconciled ahead of
// those from the initial list or a resync, but cannot starve them. Namespaces
// share the workers' time equally, measured from Get to Done. Only the order
// changes: RequeueAfter is exact, and the controller's RateLimiter decides the
// pause after each failure.
//
// The result is a priorityqueue.PriorityQueue, and a request keeps its priority
// however it is delayed or retried. The order is that of controller-runtime's
// queue, with two exceptions. Negative priorities, as those of the initial list,
// get a quarter of the workers' time once other requests have used 10 s of it.
// And between namespaces only the sign of a priority counts. UsePriorityQueue has
// no effect.
//
// The metrics workqueue_… are those of controller-runtime's own queue, but the
// depth counts each priority as either 0 or handler.LowPriority. A goroutine
// updates the depth, the adds and the unfinished work twice a second, until the
// queue is shut down.
func NewQueue(
	name string, limiter clientqueue.TypedRateLimiter[reconcile.Request],
) clientqueue.TypedRateLimitingInterface[reconcile.Request] {
	return NewTypedQueue(name, limiter, func(r reconcile.Request) string { return r.Namespace })
}

// NewTypedQueue is like NewQueue for any type of request. lane assigns a request
// to a group, such as its tenant, and these groups share the workers' time. Nil
// means one group.
func NewTypedQueue[T comparable](
	name string, limiter clientqueue.TypedRateLimiter[T], lane func(T) string,
) clientqueue.TypedRateLimitingInterface[T] {
	// The controller's limiter must decide the pause before a retry, but the
	// inner queue has a backoff of its own. It waits for the shorter of that
	// backoff and AddOptions.After. So it gets an endless backoff, and
	// AddWithOpts passes the limiter's pause as After.
	endless := workqueue.Backoff{Base: math.MaxInt64, Max: math.MaxInt64}

	logger := log.Log.WithName("harkctrl").WithValues("controller", name)
	q := &queue[T]{
		inner:   workqueue.New(workqueue.Options[T]{Fair: true, Lane: lane, Backoff: endless}),
		limiter: limiter,
		metrics: newQueueMetrics[T](name, logger),
		stopped: make(chan struct{}),
	}

	go q.metrics.updateUntil(q.stopped, q.inner)
	return q
}

// queue adapts a workqueue.Queue to priorityqueue.PriorityQueue.
type queue[T comparable] struct {
	inner   *workqueue.Queue[T]
	limiter clientqueue.TypedRateLimiter[T]
	metrics *queueMetrics[T]

	// stopped is closed by the first ShutDown. A Get that is called after that
	// hands out nothing, and the goroutine that updates the metrics ends.
	stopped  chan struct{}
	stopOnce sync.Once
}

var _ priorityqueue.PriorityQueue[reconcile.Request] = (*queue[reconcile.Request])(nil)

func (q *queue[T]) Add(item T) { q.AddWithOpts(priorityqueue.AddOpts{}, item) }

func (q *queue[T]) AddAfter(item T, delay time.Duration) {
	q.AddWithOpts(priorityqueue.AddOpts{After: delay}, item)
}

func (q *queue[T]) AddRateLimited(item T) {
	q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true}, item)
}

// AddWithOpts implements priorityqueue.PriorityQueue. With both After and
// RateLimited, the shorter delay applies.
func (q *queue[T]) AddWithOpts(o priorityqueue.AddOpts, items ...T) {
	if q.ShuttingDown() {
		return
	}

	priority := ptr.Deref(o.Priority, 0)
	for _, item := range items {
		delay := q.nextDelay(item, o)

		// The metric counts every delayed add as a retry, as client-go's does.
		if delay > 0 {
			q.metrics.retries.Inc()
		}
		q.inner.AddWith(item, workqueue.AddOptions{
			Class:    classOf(priority),
			Priority: &priority,
			After:    delay,

			// Without a delay, this would select the inner queue's endless backoff.
			RateLimited: o.RateLimited && delay > 0,
		})
	}
}

// nextDelay returns how long an added item must wait. With o.RateLimited, it
// also counts a failure in the limiter.
func (q *queue[T]) nextDelay(item T, o priorityqueue.AddOpts) time.Duration {
	if !o.RateLimited {
		return o.After
	}

	pause := q.limiter.When(item)
	if o.After != 0 {
		return min(pause, o.After)
	}
	return pause
}

// classOf returns the inner queue's priority class for a priority of
// controller-runtime: Routine, the class of the initial list and resyncs, for a
// negative one, and otherwise Change. It never returns the third class, Urgent,
// which could starve other work.
func classOf(priority int) workqueue.Class {
	if priority < 0 {
		return workqueue.Routine
	}
	return workqueue.Change
}

func (q *queue[T]) Get() (item T, shutdown bool) {
	item, _, shutdown = q.GetWithPriority()
	return item, shutdown
}

// GetWithPriority hands out nothing after ShutDown, as controller-runtime's
// queue does. Otherwise a manager that stops would reconcile its whole backlog
// with a context that has ended.
func (q *queue[T]) GetWithPriority() (item T, priority int, shutdown bool) {
	if q.ShuttingDown() {
		return item, 0, true
	}

	item, shutdown = q.inner.Get()
	if shutdown {
		return item, 0, true
	}

	attempt, _ := q.inner.Attempt(item) // the item is being processed
	q.metrics.begin(attempt)
	return item, attempt.Priority, false
}

func (q *queue[T]) Done(item T) {
	// The metrics come first, because another worker may get the item after Done.
	q.metrics.end(item)
	q.inner.Done(item)
}

func (q *queue[T]) Forget(item T) {
	q.limiter.Forget(item)
	q.inner.Forget(item)
}

func (q *queue[T]) NumRequeues(item T) int { return q.limiter.NumRequeues(item) }

func (q *queue[T]) Len() int { return q.inner.Due() }

func (q *queue[T]) ShuttingDown() bool { return chans.IsClosed(q.stopped) }

func (q *queue[T]) ShutDown() {
	q.stopOnce.Do(func() { close(q.stopped) })
	q.inner.ShutDown()
}

// ShutDownWithDrain waits for nothing, as in controller-runtime's queue. Its
// callers need not keep any workers running, so a wait might never end.
func (q *queue[T]) ShutDownWithDrain() { q.ShutDown() }
