// Package hark runs Kubernetes controllers.
//
// A Controller watches the objects of one kind, and calls a function for each object that has
// changed. It can watch and read further kinds:
//
//	controller := hark.New(client, hark.Options[appsv1.Deployment]{Reconcile: reconcile})
//	err := hark.Run(ctx, controller)
//
// Hark keeps objects as the bytes that the server sent, and decodes an object when it is read.
// An event takes this path:
//
//	Watch → Reflector → Store → handlers → work queue → workers
//
// docs/guarantees.md lists what Hark promises, and the tests that check it. docs/scale.md
// describes how several processes share the work.
//
// # Packages
//
// These packages can be used without a Controller:
//
//	key        namespace and name of an object
//	watch      objects, events, errors, and the Source of a list and watch
//	informer   keeps a local copy of the objects of one kind, and calls handlers
//	workqueue  holds the keys that need work, with delays and backoff
//	worker     runs a function for every item of a work queue
//	kube       connects to a server, lists, watches and decodes
//	observe    the interface of observers; dash, metrics, tracing and record are below it
//	harktest   an in-process API server for tests
//
// Internal packages, in the order of the path:
//
//	wire       reads objects and their metadata from the server's bytes
//	reflector  the list and watch protocol
//	store      the newest version of each object, with indexes
//	delta      the events that wait for a handler
//	informers  informers that controllers share
//	lease      decides which process may work
//	controller joins all of these, for Controller and for "hark run"
package hark
