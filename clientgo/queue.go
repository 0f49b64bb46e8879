package clientgo

import (
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	clientqueue "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/workqueue"
)

// NewQueue is like NewTypedRateLimitingQueue of client-go, but namespaces share
// the workers' time equally, measured from Get to Done. So a backlog in one
// namespace does not hold up the others. Each namespace is first in, first out,
// but the order between namespaces changes, even with one worker.
//
// Only the order of the items changes. Delays, retries, shutdown and the
// workqueue_* metrics are still implemented by client-go. A queue with an empty
// name reports no metrics. With client-go 0.38, the queue is a workqueue.Pausable.
//
// An item has a namespace if it is a string "namespace/name", a
// cache.ObjectName or a types.NamespacedName. All other items count as one
// namespace.
func NewQueue[T comparable](
	name string, limiter clientqueue.TypedRateLimiter[T],
) clientqueue.TypedRateLimitingInterface[T] {
	order := fairOrder[T]{workqueue.NewTurns[T]()}

	// Stack client-go's three queues on top of Hark's order.
	plain := clientqueue.NewTypedWithConfig(clientqueue.TypedQueueConfig[T]{Name: name, Queue: order})
	delaying := clientqueue.NewTypedDelayingQueueWithConfig(clientqueue.TypedDelayingQueueConfig[T]{
		Name:  name,
		Queue: newFairQueue(plain, order),
	})
	config := clientqueue.TypedRateLimitingQueueConfig[T]{DelayingQueue: delaying}
	return clientqueue.NewTypedRateLimitingQueueWithConfig(limiter, config)
}

// namespaceOfItem returns the namespace of an item, or "" if it has none.
func namespaceOfItem[T comparable](item T) string {
	switch item := any(item).(type) {
	case string:
		// cache.SplitMetaNamespaceKey does the same, but allocates.
		if namespace, name, found := strings.Cut(item, "/"); found && !strings.Contains(name, "/") {
			return namespace
		}
	case cache.ObjectName:
		return item.Namespace
	case types.NamespacedName:
		return item.Namespace
	}
	return ""
}

// fairOrder implements clientqueue.Queue, the container in which client-go's
// queue keeps its ready items. Turns shares the workers' time equally among "lanes",
// which are groups of items. Here each namespace is a lane.
type fairOrder[T comparable] struct{ *workqueue.Turns[T] }

// Touch does nothing, so an item that is added again keeps its place.
func (o fairOrder[T]) Touch(T) {}

func (o fairOrder[T]) Push(item T) { o.Turns.Push(item, namespaceOfItem(item)) }

// fairQueue is client-go's queue, except that it also passes Done on to the
// fairOrder. The order needs that call to measure the workers' time, and
// clientqueue.Queue has no method for it.
type fairQueue[T comparable] struct {
	clientqueue.TypedInterface[T]
	order fairOrder[T]
}

// pausable is workqueue.Pausable, which client-go lacks before 0.38.
type pausable interface {
	Pause()
	Resume()
}

// newFairQueue returns a fairQueue that can be paused if plain can. The queues on
// top of it offer that only if it does.
func newFairQueue[T comparable](
	plain clientqueue.TypedInterface[T], order fairOrder[T],
) clientqueue.TypedInterface[T] {
	fair := fairQueue[T]{TypedInterface: plain, order: order}
	if p, canPause := plain.(pausable); canPause {
		return pausableQueue[T]{fairQueue: fair, pausable: p}
	}
	return fair
}

type pausableQueue[T comparable] struct {
	fairQueue[T]
	pausable
}

func (q fairQueue[T]) Done(item T) {
	// The order goes first, because client-go's Done may push the item again.
	q.order.Done(item)
	q.TypedInterface.Done(item)
}
