// Package controller joins informers, a work queue, workers and Leases. It is
// untyped. hark.Controller and "hark run" are its clients.
//
//	event → Source.Map → queue → worker → gate of the term → Options.Reconcile
//
// The controller reconciles states, never histories. It knows one fact about a
// key: that it is dirty. Reconcile gets the newest object, or nil. Finalizers
// and the tool's mailboxes are layers above it: they wrap Reconcile, and listen
// to terms. A term is a period in which this process may reconcile, and its
// gate is the check that lets no reconcile start at other times.
//
// # The states of a key
//
// The work queue holds the state. It also decides the order of keys and the
// time of retries: the controller only tells it whether a change caused the
// work. First lists, RequeueAll and resyncs are routine.
//
//	idle      not dirty. A change, a resync, RequeueAll, Enqueue or a new term
//	          makes it queued or delayed.
//	queued    dirty. It waits for a worker. Then it is running, or deferred if
//	          the gate is closed.
//	delayed   dirty from a later time on: after a failure, RequeueAfter, a
//	          resync or Enqueue with a delay, or by the queue's Debounce or
//	          Pace. That time makes it queued. Another writer's change or
//	          RequeueAll ends all delays but that of Debounce.
//	waiting   like delayed, but without a failure: a cache could not answer a
//	          read. The key is queued when the cache can answer: see waits.go. A
//	          layer can also make a key wait for the server: see outage.go.
//	running   a worker reconciles it. A change makes it queued afterwards, and a
//	          resync is ignored. Otherwise the result decides: a success makes
//	          it idle or delayed, a failure delayed or parked, and an
//	          interruption queued. If a layer has no work for it, it is idle.
//	parked    it has failed for good. It is like idle, but a resync leaves it
//	          alone, as it does a key that waits for its retry. Of the parked
//	          keys without an object, all but the newest 1,000 become idle.
//	deferred  due while the gate of its term is closed: see Term.deferred. It is
//	          queued if the term opens again.
//
// A change that a reconcile has made to its own object does not end its backoff:
// see Options.AuthorOf.
//
// A key without a term is idle, because the next term queues every key. So the
// end of a term makes its keys idle. Only at a stop do they keep their states,
// for the last status. A key whose namespace is not in the stores becomes idle
// too, and is queued when it is: see scope.go. A layer can make one key idle by
// Forget, or end its backoff by ResetTries.
//
// # The states of a term
//
// A Term is the right to work on the keys of one shard. Without Options.Replicas
// there is one term. With them, a term begins with a grant: a Lease that is held
// without a gap, which package election also calls a term. A late renewal is a
// new grant for the same Term.
//
//	catchingUp  The process makes its caches current if it has taken a Lease,
//	            and queues every key. Then the term is open. It ends if the
//	            grant ends first.
//	open        Reconciles start. A lost Lease suspends the term. A stop or a
//	            hand-over closes it.
//	suspended   The Lease was not renewed in time. A late renewal opens the term
//	            again. It ends at a stop, or if another process takes the Lease.
//	closing     The term waits for its running reconciles, and ends. See also
//	            Term.Finish.
//
// A term does not wait for ever for a reconcile that ignores the end of its
// context: see stuckLimit and Run.
//
// # Why no change is lost
//
//   - Every state of a store reaches Source.Map. If a handler overflows or a
//     mapping fails, all keys are queued: see requeueall.go.
//   - A part of a scope queues every key when the informers have it.
//   - A term queues every key. With a Lease it first makes every source
//     current: see catchUp.
//
// # Files
//
//   - controller.go and options.go contain the life cycle.
//   - source.go and events.go turn events into keys, which enqueue.go queues.
//   - listed.go, requeueall.go, waits.go and outage.go queue keys without an
//     event.
//   - scope.go, remap.go, references.go and shards.go follow the namespaces
//     that enter and leave the caches.
//   - term.go, grant.go, catchup.go and finish.go open and close the gate.
//   - reconcile.go runs one key, and forms.go keeps its reads as new as its
//     events. keys.go inspects and resets the state of a key.
//   - readiness.go tells the Elector whether this process should have Leases.
//   - observers.go, causes.go, loops.go, fights.go, ongoing.go and status.go
//     only report. No decision of the controller depends on them.
//
// Controller.mu guards the terms. Under it the controller takes only the locks
// of its queue, its pool, its notes for observers, loops and RequeueAll, a
// scope, and the Elector. None of them calls back.
package controller
