// Package story simulates the controllers and nodes of a cluster, as far as
// tests and demonstrations need them: a scheduler, kubelets, the controllers of
// deployments, replica sets, stateful sets, claims, jobs, disruption budgets and
// namespaces, and the garbage collector. It runs in one goroutine.
package story
