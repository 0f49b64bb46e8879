// Package harkctrl runs an unchanged reconcile.Reconciler on Hark's controller, inside a manager of controller-runtime. Two
// calls change. In main.go:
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
// The manager's cache is then Hark's. It keeps objects as compact bytes, and its reads show the writes of the manager's
// clients at once. A controller that is built here also gets Hark's order of work and the dashboard, and writing the
// status after an error does not trigger an immediate retry. Builder.Reads adds tracked reads, and Builder.ReadsOnDemand
// keeps only the Secrets that are read. Controllers that are built by controller-runtime go on working beside them.
//
// docs/adopt.md is the guide, and lists the differences. Require this module and github.com/gocampus/hark at the same version.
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
