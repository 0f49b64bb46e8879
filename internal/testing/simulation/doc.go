// Package simulation is a test. It runs whole controllers on harktest, in virtual time and through
// the public API. It is in this module because it checks the Prometheus metrics too.
//
//	make simulate SEEDS=10000
//	make simulate SEED=42
//
// A seed draws a combination of features (combination_test.go), and a history of changes and faults
// (scenario_test.go). Each replica (replica_test.go) has its own connection (network_test.go). Only
// adapter_test.go uses the controller's API. The checker (check_test.go) compares what the
// reconciles have read with what the server has stored (history_test.go). It demands:
//
//   - At rest, the last reconcile of each key has seen the final state of all that is mapped to it.
//   - No key is reconciled twice at once.
//   - No reconcile reads an older state than an earlier one has handled, on any replica.
//   - No object is given as deleted or unselected unless it was.
//   - Each removal is reconciled. The function mayBeLost lists the exceptions.
//   - With a finalizer, each reconciled object gets its clean-up, whatever happens. No living, selected
//     object gets one, and none stays terminating (finalizer_test.go).
//   - Work goes on while one replica is healthy.
//   - Status, metrics and the result of Run agree with what happened.
//   - No goroutine is left.
//
// A seed does not fix the order of goroutines, or the jitter of backoffs. So SEED runs its seed up
// to 20 times, until it fails.
package simulation
