// Package workqueue provides a work queue with deduplication, delays and backoff,
// and a pool of workers for it. An item is usually the key of an object.
//
// A [Queue] has the methods of client-go's TypedRateLimitingInterface, and you
// use it in the same way. Event handlers call Add, and each worker runs this loop:
//
//	for {
//		key, shutdown := queue.Get()
//		if shutdown {
//			return
//		}
//		if err := reconcile(key); err != nil {
//			queue.AddRateLimited(key) // retry with backoff
//		} else {
//			queue.Forget(key) // reset the backoff
//		}
//		queue.Done(key)
//	}
//
// An item that is added many times before a worker gets it is handed out once.
// An item that is added while a worker has it is handed out again after Done, so
// two workers never have the same item.
//
// A [Pool] runs that loop for you, and adds timeouts, recovery from panics and a
// graceful shutdown.
//
// # Order
//
// By default the queue is first in, first out. With [Options].Fair, a new change
// does not wait behind a backlog of [Routine] work, such as the first list. With
// [Options].Lane, groups of items such as namespaces also share the workers'
// time equally, so that a slow group cannot starve the others. See
// https://github.com/gocampus/hark/blob/main/docs/guide/order.md.
//
// # Differences from client-go 0.37
//
// The counterpart is https://pkg.go.dev/k8s.io/client-go/util/workqueue.
//
//   - An item is in the queue at most once, so Add cancels a pending AddAfter.
//     If an item has a deadline, set the delay again in each run.
//   - AddRateLimited counts one failure per pause. In client-go each call
//     doubles the pause.
//   - The backoff goes from 10 ms to 1000 s for each item. There is no limit for
//     all items together, unless you set [Options].RetryLimit.
//   - ShutDownWithDrain also waits for the items that are still queued, and
//     several goroutines may call it at the same time. It never returns if the
//     workers leave early, so use [Queue.Drain] if they obey a context.
//   - Done ignores an item that is not being processed. In client-go such a call
//     can queue the item twice.
//   - The queue starts no goroutine, and Get hands out a delayed item as soon as
//     it is due.
package workqueue
