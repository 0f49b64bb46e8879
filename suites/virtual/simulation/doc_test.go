// Package simulation has only tests. They run whole controllers on harktest, in
// virtual time and through the public API.
//
//	make simulate SEEDS=10000
//	make simulate SEED=42
//
// A seed draws a combination of features (combination_test.go), and a history
// of changes and faults (scenario_test.go). Each replica (replica_test.go) has
// its own connection (network_test.go). Further controllers, the guests, come
// and go on its informers and its Elector (guest_test.go). In a quarter of the
// seeds, namespaces or the shards of a divided cache come and go too
// (scope_test.go). The flag -scoped adds them to every seed. Some seeds begin
// with probes, which measure exact times and requests (probe_test.go). Of these files,
// only adapter_test.go uses the controller's API.
//
// The checker (check_test.go) compares what the reconciles have read with what
// the server has stored (history_test.go). The controller is "at rest" when all
// faults and all work have ended. The checker demands:
//
//   - At rest, the last reconcile of each key has seen the final state of all
//     that is mapped to it, or that it reads under Reads, also on demand.
//   - A key without an object is reconciled after the last change of an input
//     that is mapped to it, even if the mapping has failed for a while.
//   - A reconcile follows each failure, RequeueAfter and Enqueue, while the
//     term lasts.
//   - In a third of the seeds, a cancelled reconcile or cleanup returns nil
//     before its work is done. That work is repeated, and no finalizer is
//     removed for it.
//   - In half of the seeds, a cleanup, a mapping or the reconcile of a deleted
//     object swallows a refused read. That work is repeated too.
//   - No key is reconciled twice at once, also beside a stuck reconcile of a
//     process that has stopped.
//   - Waiting for the cache does not count as a failure, and a reconcile
//     follows it. A key is parked by MaxTries only after that many failures.
//   - The numbers of reconciles and requests are bounded by the changes and
//     faults (cost_test.go).
//   - A reconcile begins only under a Lease that was renewed in time. Its
//     context ends when that is no longer so (term_test.go).
//   - A replica that has worked ends before its last Lease expires, and is
//     restarted with the kubelet's pauses. No replica ends without such a
//     reason. Without shards, reconciles give out numbers from their memory, and
//     none twice (exit_test.go).
//   - No reconcile reads an older state than an earlier one has handled, on any
//     replica. So a standby whose watch is late catches up before it works,
//     unless its cache is stale and AllowStale is set.
//   - No read returns a state from before a write of its process, of any sort,
//     even if the response is lost (write_test.go). A list may lack the pending
//     write of another key.
//   - An optional kind that is missing or forbidden stops no key, and its
//     objects are never read as gone.
//   - Reconcile gets nil only if the object was deleted, unselected or not
//     created yet.
//   - A term that has reconciled an object also reconciles its removal, unless
//     it ends or the namespace leaves first.
//   - No read reports an existing object as gone, even in a namespace that
//     enters, leaves or belongs to another shard.
//   - No reconcile begins in a namespace that has left two seconds ago, unless
//     a fault delays that event.
//   - At rest, a process has exactly the objects of its namespaces and shards,
//     and no watch for others. Reads of others are errors, and a list of all
//     namespaces says that a divided cache has only a part.
//   - A forbidden namespace does not stop the work in the others.
//   - With a finalizer, each object that keeps it gets its cleanup, whatever
//     happens. None stays terminating, and the finalizers of others stay
//     (finalizer_test.go). The cleanups of a namespace that has left wait for its
//     return.
//   - With Needed, only an object that has needed the finalizer gets it, and
//     keeps it. Nothing is watched or cleaned up outside of the selector.
//   - With AnyOwner, the change of a child also reconciles an owner that is not
//     its controller.
//   - With EveryReplica, a controller sees all changes in each process, whoever
//     has the Leases.
//   - A cleanup begins only for an object that is terminating with the finalizer.
//     Administrators remove finalizers, and that cancels it, with a warning.
//   - When a controller stops, the others keep getting their events. It leaves
//     no handler, index or watch behind.
//   - Work goes on while one replica is healthy.
//   - Status, metrics and the result of Run agree with what happened.
//   - No goroutine is left.
//
// The probes demand:
//
//   - RequeueAfter is exact.
//   - The pace slows down a key that keeps waking itself, but neither its first
//     steps nor another writer's changes.
//   - A key that fails and patches its object runs at most twice as often as
//     its backoff says. A parked one pauses for a minute.
//   - A key that fails and changes a child runs again at once.
//   - A change right after a read runs the reader again.
//   - A write causes no list of a kind, and ends no watch. Only a lost response
//     costs a small list, which is repeated after Retry-After. Other keys do
//     not wait for that.
//   - A list that shows another writer's change has all earlier ones of its kind.
//   - A key is reconciled every ten hours by default.
//   - A stale cache refuses reads, unless AllowStale is set.
//   - A key runs as soon as its wait ends.
//   - A reconcile that finishes on controller-runtime also finishes here, while
//     the fault lasts (liveness_test.go). A stale cache is the deliberate
//     exception.
//
// A second, smaller random test has lists that stay slow to the end, and demands
// that the replicas stop moving their Leases and do the work (slowlists_test.go).
//
// A third one runs a controller that writes with Apply, Prune and UpdateStatus
// (children_test.go). It demands that no write overwrites a password, reaches a newer
// object of the same name or undoes another writer's status, and that an object is
// adopted or pruned only if the server's parent asks for it. At rest, all drift is
// repaired, even behind a webhook that stamps each apply, and a restart sends no write
// that the webhook does not cause.
//
// A fourth one combines Prune and detached children with an optional kind, a revoked
// namespace and OnDemand (prune_test.go). It demands that no wanted child is deleted, and
// that each unwanted one is gone at rest, or is named by an error.
//
// A seed does not fix the order of goroutines, or the jitter of backoffs. So
// SEED runs its seed up to 20 times, until it fails.
//
// The timers of a paused process go on, because a bubble has one clock. So the
// simulation cannot show that the clock is read after a pause. Package replicas
// tests that.
package simulation
