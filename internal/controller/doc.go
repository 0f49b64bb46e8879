// Package controller joins informers, a work queue, workers and Leases into a
// controller. It knows no Go types of objects. It has two clients:
// hark.Controller, and the command "hark run", which starts a program for each
// change.
//
//	event → Source.Map → queue → worker → gate of the term → Options.Reconcile
//
// The controller remembers only that a key is dirty, that is, needs a
// reconcile, and not which changes have made it so. Reconcile gets the newest
// object, or nil. The package uses these words:
//
//   - A layer is a wrapper around the user's Reconcile that remembers more than
//     the controller does, such as package finalizer.
//   - A shard is a subset of the keys with a Lease of its own. With plain
//     leader election, or with none, all keys form one shard.
//   - A term is a period in which this process may reconcile the keys of a
//     shard. Its gate is the check that lets no reconcile start at other times.
//   - The scope of an informer is the set of namespaces that it caches at the
//     moment. A part is a namespace or a shard that enters or leaves the scope
//     as a whole.
//
// # The states of a key
//
// The work queue holds the state. It also decides the order of keys and the
// time of retries. The controller tells it whether a change has caused the
// work, or whether the work is routine and so has a lower priority, as it is
// for first lists, RequeueAll and resyncs.
//
//	idle      not dirty. A change, a resync, RequeueAll, Enqueue or a new term
//	          makes it queued or delayed.
//	queued    dirty. It waits for a worker. Then it is running, or deferred if
//	          its term is catching up.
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
//	          keys without an object, all but the newest 1,000 become idle, unless
//	          they have been woken.
//	deferred  due while its term is catching up: see Term.deferred. It is
//	          queued when the term opens.
//
// A change that a reconcile has made to its own object does not end its backoff:
// see Options.AuthorOf.
//
// A key without a term is idle, which loses nothing because the next term
// queues every key. So the end of a term makes its keys idle. The exception is
// a stop of the controller, after which the keys keep their states so that the
// last status can show them. A key whose namespace is not in the stores becomes
// idle too, and is queued when the namespace is there: see part.go. A layer
// can make one key idle by Forget, or end its backoff by ResetTries.
//
// # The states of a term
//
// Without Options.Replicas there is one Term. With Options.Replicas, there is one
// for each period in which a Lease is held without a gap.
//
//	catchingUp  The process makes its caches current if it has taken a Lease,
//	            and queues every key. Then the term is open. It ends if the
//	            Lease ends first.
//	open        Reconciles start. A lost Lease cancels them and ends the term.
//	            A stop or a hand-over closes it.
//	closing     The term waits for its running reconciles, and ends. See also
//	            Term.Finish.
//
// A term does not wait for ever for a reconcile that ignores the end of its
// context: see stuckLimit and Run.
//
// # Why no change is lost
//
//   - Every state of a store reaches Source.Map. If a handler overflows or a
//     mapping fails, all keys are queued: see requeueall.go. A failed mapping
//     is also retried, to find its keys without an object: see mappingretry.go.
//   - A part of a scope queues every key when the informers have it.
//   - A term queues every key. With a Lease it first makes every source
//     current: see catchup.go.
//
// # Who owns which state
//
// Each state has one owner. An owner calls only those below it, and none of them
// knows the Controller.
//
//	Controller       the life cycle, the steps of a term (lead.go), and the
//	                 steps of a worker (reconcile.go). It has no lock.
//	readiness        whether this process should have Leases
//	catchUps         making the caches current for a new term
//	scopeFollower    the namespaces that enter and leave the caches
//	mapper           events → keys; failed mappings, and rounds that queue all keys
//	scheduler        the queue, the state of the terms, and the keystate.Table
//	keystate.Table   one record for each key that needs one. It has no lock or clock.
//	sourceSet        the sources
//	report.Reporter  what observers and the log are told. It decides nothing.
//
// # Goroutines
//
// Each worker is a goroutine, which calls Reconcile and the observers' hooks. The
// event handler of each source has one, which calls the user's filters and mappings.
// One runs each term, one follows the scope, the mapper has four, and
// one serves each channel that keys wait for. With Options.Replicas, two more report
// readiness and leave the Elector, and a new term starts one for each informer.
package controller
