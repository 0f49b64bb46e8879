// Package workqueue is a work queue with deduplication, delays and backoff, and
// a pool of workers for it. An item is usually the key of an object, and a "run"
// is one call of the worker's function for an item.
//
// The public package workqueue exposes the part that programs need. The rest
// serves Hark's controller and its dashboard.
//
// A [Queue] has the methods of client-go's TypedRateLimitingInterface and works
// in the same way. An item that is added many times before it is handed out is
// handed out once. An item that is added while it is being processed is handed
// out again after Done, and never to two workers at once.
//
// An item is in the queue at most once, either ready now or after a delay; this
// is its "pending delivery". If it is added again, the two requests are merged:
// the higher [Class] wins, and so does the earlier time, unless
// [AddOptions].Replace is set. [Queue.Remove] takes the item out.
//
// With zero [Options] the queue is first in, first out, and its pauses are
// exact. Under load a controller also needs [Options].Fair for the order below,
// and Jitter for the backoff.
//
// # Order
//
// With [Options].Fair, a new change does not wait behind a backlog, and one
// tenant cannot starve the others. Each item has a [Class], and belongs to a
// "lane", which is a group such as its namespace: see [Options].Lane. The queue
// shares the workers' time, measured from Get to Done, and not the number of
// items:
//
//   - Changes go before [Routine] work, such as the first list or a resync. If
//     both keep waiting after changes have had 10 s of worker time, changes get
//     three quarters of the time, and routine work one quarter. So neither
//     starves.
//   - Within a class, the lanes that have items share the time equally. A lane
//     does not save up time while it is empty. A lane is first in, first out.
//   - [Urgent] items go before all others.
//
// The queue interrupts no run, so even an urgent item has to wait until a
// worker is free. The queue learns that a lane is slow only from the lane's
// first run.
//
// # Backoff
//
// [Queue.AddRateLimited] delays an item by a pause that doubles with each
// failure. An item that is added again during its pause does not wait for the
// end of the pause, unless the item has made that change itself: see [Author].
// If the item then fails again within the pause, that failure does not count,
// and the retry keeps its time.
//
// [Queue.Forget] ends the count. The queue also forgets the oldest failure
// counts if it has more than 4096 for items that are neither pending, being
// processed nor parked.
//
// # Workers
//
// A [Pool] runs a function for every item of a work queue, on a fixed
// number of goroutines.
//
// The end of a run decides what happens to the item:
//
//	nil                         success: its failures are forgotten
//	nil, Result.RequeueAfter    success, and it runs again after that time
//	an error                    it is retried after the queue's backoff
//	a panic                     the same, with a *PanicError that holds the stack
//	RetryAfter(err, pause)      it is retried after that pause
//	Permanent(err)              it is parked
//	an error, MaxTries reached  it is parked
//
// The pool logs each failure, and each run that is stuck, with its stack. It
// calls Done after each run, also after a panic or runtime.Goexit. An item never
// runs twice at the same time. A failing item waits in the queue, and delays no
// other item.
//
// A "parked" item is not retried. It runs again when it is added to the queue,
// for example because its object has changed. Until then [Pool.Parked] lists it
// with its last error. Hark's controller uses a few more outcomes than those
// above: see [Outcome].
//
// When the context of [Pool.Run] ends, no new run starts. Current runs may
// finish within [PoolOptions].DrainTimeout. After that their contexts end with
// the cause [ErrDrainTimeout]. If runs then fail, their items are queued again,
// and Run returns a [DrainError] with these items. Run waits for at most
// [PoolOptions].StuckGrace more. The error names the runs that have not returned.
//
// # Resources
//
// The memory is bounded by the number of different items. The queue starts no
// goroutine: one timer serves all delays, and ShutDown stops it.
//
// Reading the clock takes as long as the rest of Add and Get. So the queue keeps
// the times for [Queue.Snapshot] and [Queue.Stats] only if it has a Pool, or one
// of the options Fair, Lane, Debounce, Pace and RetryLimit.
//
// # Files
//
// Begin with queue.go, which contains Add, Get and Done. Then follow an item:
//
//	entry.go      what the queue remembers about it; also history.go and entries.go
//	schedule.go   when it is due; own.go if it made the change itself
//	timer.go      how it is queued when that time comes
//	order.go      when it is its turn
//	turns.go      that order alone, for client-go's queue
//	worker.go     how a Pool runs it
//	verdict.go    what the result of the run leads to
//	failure.go    how its backoff grows
package workqueue
