// Package harkctrl runs an unchanged reconcile.Reconciler on Hark's controller, inside a manager of controller-runtime. Two
// calls change. In main.go, and in each test that makes a manager:
//
//	mgr, err := harkctrl.NewManager(cfg, ctrl.Options{…}) // was ctrl.NewManager
//
// and in SetupWithManager:
//
//	return harkctrl.NewControllerManagedBy(mgr). // was ctrl.NewControllerManagedBy
//		For(&v1.Site{}).
//		Owns(&appsv1.Deployment{}).
//		Complete(r)
//
// The manager's cache is then Hark's. It keeps objects as compact bytes, and its reads show the creations, updates and
// deletions of the manager's clients at once. A controller that is built here also handles new changes before the
// startup backlog, and keeps its backoff even if it writes the status after each error. Builder.Reads reconciles an
// object again when something that it has read changes, and Builder.ReadsOnDemand keeps only the Secrets that are read.
// Controllers that are built by controller-runtime go on working beside them.
//
// Pass the context of Reconcile to each read and write. A read with that context fails with hark.ErrNotSynced while the
// cache is stale. Return that error: the object is reconciled again as soon as the cache can answer.
//
// The guide lists all differences: https://github.com/gocampus/hark/blob/main/docs/adopt.md. Require this module and
// github.com/gocampus/hark at the same version.
//
// # How it works
//
// The Builder makes an ordinary controller of controller-runtime, through its public options. So sources, predicates,
// handlers, logs and metrics are controller-runtime's own. Only the queue is replaced, by Hark's controller:
//
//	informer → handler → queue.Add → Hark's controller → queue.Get → worker → Reconcile
//
// cache.go, kind.go, read.go and informer.go are the cache. builder.go and watch.go set up a controller, and controller.go,
// queue.go and reconcile.go run it.
package harkctrl
