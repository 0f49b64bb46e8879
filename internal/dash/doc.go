// Package dash implements the dashboard of the public package observe/dash and
// of the tool. It records what controllers report through package telemetry, and
// serves that as the JSON documents of package dashapi. The folder page holds the
// web page that displays them.
//
// Each controller has a recorder, whose hooks keep a bounded history of each key.
// A request combines these histories with a snapshot of the controller's queue.
//
// As in dashapi, a "run" is one reconcile. A "problem" needs the attention of an
// operator, whereas a "notice" describes something that may well be fine.
package dash
