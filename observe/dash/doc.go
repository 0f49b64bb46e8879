// Package dash serves a web dashboard that shows what the controllers of a
// program do: the state of each object, why it was reconciled, and its errors.
// The command "hark inspect" prints the same in a terminal.
//
// Create a [Dashboard] with [New], add it to
// [github.com/gocampus/hark.ManagerOptions.Observers], and serve it as an
// http.Handler, usually on 127.0.0.1:8088.
//
// # Security
//
// The dashboard is read-only unless you set [Options].Actions. It only answers
// requests that are addressed to an IP address, to localhost or to one of
// [Options].Hosts. Other websites cannot read it, and it loads nothing from
// them. The values and annotations of Secrets are hidden in objects and diffs.
// Values of six bytes or more are also removed from their labels and from error
// messages, on a best-effort basis.
//
// # What the dashboard shows
//
// The overview shows where the load comes from. It breaks down queued objects,
// worker time and cache size by namespace, and changes by field manager. Worker
// time and changes cover the last minute. If there are more than five changes
// per second, each field manager's share is estimated from a random sample.
//
// The overview also lists problems, grouped by cause, followed by observations
// that may be harmless, such as a shrinking backlog. It reports that all is
// well only if both lists are empty. See
// https://github.com/gocampus/hark/blob/main/docs/operate/alerts.md.
//
// To limit its memory use, the dashboard forgets the reconciles of a deleted
// object after a minute. For each controller's 100 most recent deletions, it
// keeps them for an hour.
//
// A Dashboard knows only the reconciles of its own process. With leader
// election or shards, it names the replicas that reconcile the other objects.
//
// Programs can read the same data as JSON, for example from /api/state.
// [github.com/gocampus/hark/internal/display/dashapi] describes the documents.
package dash
