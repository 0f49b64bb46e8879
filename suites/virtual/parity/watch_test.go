package parity

import (
	"context"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// watch is a further kind that a controller watches, in the way of each
// framework.
type watch struct {
	hark hark.Watch
	// object and newHandler are for the builders. newHandler is nil for Owns.
	object     client.Object
	newHandler func(client.Reader) handler.EventHandler
}

func newObject[T any]() client.Object { return any(new(T)).(client.Object) }

// owns reconciles the Task that controls an object.
func owns[T any]() watch {
	return watch{hark: hark.Owns[T](), object: newObject[T]()}
}

// mapsTo reconciles one Task for all objects.
func mapsTo[T any](task *Task) watch {
	harkKeys := func(context.Context, *hark.Cache, *T) ([]hark.Key, error) {
		return []hark.Key{{Namespace: task.Namespace, Name: task.Name}}, nil
	}
	requests := func(context.Context, client.Object) []reconcile.Request {
		return []reconcile.Request{{NamespacedName: client.ObjectKeyFromObject(task)}}
	}

	return watch{
		hark:   hark.Watches(harkKeys),
		object: newObject[T](),
		newHandler: func(client.Reader) handler.EventHandler {
			return handler.EnqueueRequestsFromMapFunc(requests)
		},
	}
}

// shares reconciles all Tasks of a namespace after an update of an object that
// they all read. In controller-runtime these requests get a low priority, as an
// expert would arrange, so that they delay no change to a Task itself.
func shares[T any]() watch {
	newHandler := func(c client.Reader) handler.EventHandler {
		update := func(
			ctx context.Context,
			e event.UpdateEvent,
			q workqueue.TypedRateLimitingInterface[reconcile.Request],
		) {
			requests := must.Get(testbed.TaskRequests(ctx, c, client.InNamespace(e.ObjectNew.GetNamespace())))
			low := priorityqueue.AddOpts{Priority: new(handler.LowPriority)}
			q.(priorityqueue.PriorityQueue[reconcile.Request]).AddWithOpts(low, requests...)
		}
		return handler.Funcs{UpdateFunc: update}
	}
	return watch{hark: hark.Reads[T](), object: newObject[T](), newHandler: newHandler}
}
