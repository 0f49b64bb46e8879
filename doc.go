// Package hark runs Kubernetes controllers, made of an informer and a workqueue.
//
// A Controller watches the objects of one kind, and calls a function for each
// object that has changed. It can watch and read further kinds.
//
// The Manager holds what the controllers of a process share: namespaces, leader
// election, observers and informers. An operator on controller-runtime can keep
// its Reconcile instead: see
// [github.com/gocampus/hark/controllerruntime/harkctrl].
//
// Hark keeps objects as the bytes that the server sent, and decodes an object
// when it is read. An event takes this path:
//
//	Watch → Reflector → Store → DeltaFIFO → handlers → work queue → workers
//
// The tutorial and the guides are at
// https://github.com/gocampus/hark/blob/main/docs/README.md.
//
// # Packages
//
// These packages can be used without a Controller:
//
//   - [github.com/gocampus/hark/informer]: shared informers of Go types, with
//     handlers, reads and indexes
//   - [github.com/gocampus/hark/clientgo]: the informer and the queue behind the
//     interfaces of client-go
//   - [github.com/gocampus/hark/workqueue]: the work queue, with delays, backoff
//     and workers
//   - [github.com/gocampus/hark/watch]: keys, types of events, and errors
//   - [github.com/gocampus/hark/kube]: connects to a server and finds kinds
//   - [github.com/gocampus/hark/replicas]: leader election and shards
//   - [github.com/gocampus/hark/observe]: the type of observers; its
//     subpackages provide the dashboard, metrics and tracing
//   - [github.com/gocampus/hark/harktest]: an in-process API server for tests
//
// https://github.com/gocampus/hark/blob/main/ARCHITECTURE.md describes the
// internal ones.
package hark
