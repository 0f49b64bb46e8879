// Package story simulates the controllers and nodes of a cluster, as far as
// tests and demonstrations need them: a scheduler, kubelets, the controllers of
// deployments, replica sets, stateful sets, claims, jobs, disruption budgets
// and namespaces, and the garbage collector. The "story" is what happens in a
// cluster after a write. Without it, harktest's API server only stores objects,
// so a deployment would never get pods.
//
// harktest.Server.RunStory starts a [Story], which runs all of these in one
// goroutine. The controller of a kind is a method such as reconcilePod, in the
// file that is named for the kind. The garbage collector, which handles all
// kinds, is in garbage.go.
package story
