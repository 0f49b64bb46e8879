// Package hark runs Kubernetes controllers, made of an informer and a workqueue.
//
// A Controller watches the objects of one kind, and calls a function for each object that has
// changed. It can watch and read further kinds:
//
//	manager := hark.NewManager(client, hark.ManagerOptions{})
//	hark.New(manager, hark.Options[appsv1.Deployment]{Reconcile: reconcile})
//	err := manager.Run(ctx)
//
// The Manager has what the controllers of a process share: namespaces, leader election, observers and informers.
// An operator on controller-runtime can keep its Reconcile instead: see package controllerruntime/harkctrl.
//
// Hark keeps objects as the bytes that the server sent, and decodes an object when it is read.
// An event takes this path:
//
//	Watch → Reflector → Store → DeltaFIFO → handlers → work queue → workers
//
// Start with docs/start/tutorial.md, and see docs/operate/troubleshooting.md if something does not work. docs/reference/guarantees.md lists what
// Hark promises, and the tests that check it. docs/guide/replicas.md describes how several processes share the work.
//
// # Packages
//
// These packages can be used without a Controller:
//
//	informer          shared informers of Go types, with handlers, reads and indexes
//	clientgo          the informer and the queue behind the interfaces of client-go
//	workqueue         the work queue, with delays, backoff and workers
//	watch             keys, objects, errors, and the status of a list and watch
//	kube              connects to a server, finds kinds and decodes objects
//	replicas          leader election and shards
//	observe           the hooks for observers; its subpackages have the dashboard, metrics and tracing
//	harktest          an in-process API server for tests
//
// ARCHITECTURE.md describes the internal ones.
package hark
