// Package controller joins informers, a work queue, workers and Leases. It is untyped.
// hark.Controller and "hark run" are both built on it.
//
//	source → filter → mapping → entry and queue → term → worker → Options.Reconcile
//
// These rules keep changes from being lost:
//
//   - Every state of a store reaches the filters and mappings. If a handler overflows or a
//     mapping fails, all keys are reconciled.
//   - The objects of one name are reconciled in the order of their lives. A removal keeps its
//     last state until it has succeeded or is parked.
//   - A reconcile needs a term. A term begins with a consistent list of every source, and ends
//     with the work that a successor cannot see.
//   - With a finalizer, the server's object decides whether a clean-up runs, and no cache does.
//
// One mutex guards the state. Under it the controller calls its queue, its pool, stores and
// replicas.Elector, none of which calls back. It calls no code of the user and no observer.
package controller
