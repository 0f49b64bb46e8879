// Package dash serves a web dashboard that shows what the controllers of a
// program do: the state of each object, why it was reconciled, and its errors.
// The command "hark inspect" prints the same in a terminal.
//
// Put the result of [New] into
// [github.com/gocampus/hark.ManagerOptions.Observers], and serve it as an
// http.Handler, usually on 127.0.0.1:8088.
//
// The Dashboard is read-only unless Options.Actions is set. It answers only
// requests to an IP address, to localhost or to Options.Hosts. Pages of other
// sites cannot read it. Its page loads nothing from other sites. It hides the
// values of Secrets in objects and in changes. The controller hides them in
// errors, as a best effort.
//
// The overview says who causes the load: queued keys, worker time and cached
// bytes by namespace, and changes by field manager. Times and changes are those
// of the last minute. Above 5 changes a second, their writers are estimated
// from a random sample.
//
// The overview also lists the problems, one for each cause, and below them what
// may be fine, such as a backlog that shrinks. It says that all is well only if
// there is neither. See
// https://github.com/gocampus/hark/blob/main/docs/operate/alerts.md.
//
// The Dashboard's memory follows the objects that exist. The reconciles of a
// deleted object can be looked up for an hour if it is among the last 100
// deletions of its controller, and otherwise for a minute.
//
// A Dashboard knows only the reconciles of its own process. With leader
// election or shards, it names the replicas that reconcile the other objects.
//
// Programs can read the same data as JSON, for example from /api/state.
// [github.com/gocampus/hark/internal/display/dashapi] describes the documents.
package dash
