// Package controller joins informers, a work queue, workers and Leases. It is untyped. hark.Controller and
// "hark run" are its clients.
//
//	event → Source.Map → queue → worker → gate of the term → Options.Reconcile
//
// The controller reconciles states, never histories. It knows one fact about a key: that it is dirty.
// Reconcile gets the newest object, or nil. Finalizers and the tool's mailboxes are layers above it: they
// wrap Reconcile, and listen to terms.
//
// # The states of a key
//
// The work queue and its pool hold the state. The controller only adds keys.
//
//	idle     not dirty. A change, a resync, Enqueue or a new term makes it queued.
//	queued   dirty. It waits for a worker, and then runs.
//	delayed  dirty from a later time on: after a failure, RequeueAfter, or Enqueue with a delay.
//	         That time or a change makes it queued. A resync does too, unless the key has failed.
//	running  a worker reconciles it. If it gets dirty meanwhile, it is queued afterwards. Otherwise a
//	         success makes it idle or delayed, and a failure makes it delayed or parked.
//	parked   it has failed for good. It is like idle, but a resync leaves it alone.
//	held     dirty, but its term is not open: see Term.held. It is queued when the term opens.
//
// # The states of a term
//
// A term is the right to work on the keys of one shard. Without Options.Replicas there is one term. A key
// without a term has no state at all, because the next term queues every key.
//
//	listing    The process has the Lease, and makes its caches current. Then the term is open.
//	open       Reconciles start. A lost Lease suspends the term. A stop or a hand-over closes it.
//	suspended  The Lease was not renewed in time. A late renewal opens the term again. It ends if
//	           another process takes the Lease.
//	closing    The term waits for its running reconciles, and ends. See also Term.Finish.
//
// # Why no change is lost
//
//   - Every state of a store reaches Source.Map. If a handler overflows or a mapping fails, all keys
//     are queued: see overflow.go.
//   - A term begins with a consistent list of every source, and queues every key.
//
// # Files
//
// controller.go has the life cycle, source.go makes keys dirty, term.go opens and closes the gate, and
// reconcile.go runs one key. readiness.go tells the Elector whether this process should have Leases.
// observers.go, secrets.go and status.go only report: nothing in them decides anything.
//
// Controller.mu guards the terms. Under it the controller calls only its queue, its pool and the Elector,
// none of which calls back.
package controller
