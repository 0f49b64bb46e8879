// Package dash implements the dashboard of the public package observe/dash and
// of the hark command. It records what controllers report through package
// telemetry, and serves that as the JSON documents of package dashapi. The
// folder page holds the web page that displays them.
//
// Each controller has a recorder, whose hooks keep a bounded history of each
// key (the namespace and name of an object). To answer a request, the dashboard
// combines these histories with a snapshot of the controller's queue.
//
// As in dashapi, a "run" is one reconcile, and a "document" is a value that is
// served as JSON. A "problem" needs the attention of an operator, whereas a
// "notice" describes something that may well be fine. A queue is "foreign" if
// another library, such as controller-runtime, fills it and runs the workers.
// The dashboard then knows less: see telemetry.Status.ForeignQueue.
//
// dash.go attaches controllers, record.go records their runs, and serve.go
// routes the requests. The three main documents are built in overview.go,
// keys.go and details.go.
package dash
