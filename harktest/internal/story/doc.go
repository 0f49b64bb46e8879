// Package story simulates the controllers and nodes of a cluster, as far as
// tests and demonstrations need them: a scheduler, kubelets, the controllers of
// deployments, replica sets, stateful sets, claims, jobs, disruption budgets and
// namespaces, and the garbage collector.
//
// [Story] runs them all in one goroutine. Each controller is a method such as
// reconcilePod, in the file that is named for its kind.
package story
