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
// Errors that differ only in names and IDs are grouped together, and the overview
// lists the five most frequent ones. A controller is "falling behind" if a key has
// waited for over 30 s, and the queue grows by at least one key for every ten
// reconciles. Missing objects are known only for tracked reads. These notices have
// no alert:
//
//   - All workers are busy. If reconciles are not meant to be slow, open the page of
//     a running key to see its stack trace.
//   - An object has triggered 8 reconciles in a row by its own writes, which can
//     also be a workflow of several steps.
//   - An object was reconciled 120 times in the last minute. Look for a short
//     RequeueAfter, or for a watched object that keeps changing.
//
// A change is shown with its author only if the object's managedFields prove who
// made it. They do not for a deletion, for the mere removal of a field, for the
// binding of a pod, or for changes of several writers that were merged into one.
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
//
// # Several clusters
//
// If a Dashboard observes several clusters, the overview begins with a line for each
// cluster whose informers fail, and can be searched for the address of any cluster.
// Its informers are the sums of all clusters. The page of an object warns only of
// failing informers in its controller's own cluster.
//
// # Under controller-runtime
//
// controller-runtime owns the event handlers, the workers and the election, so the
// dashboard has these limits with harkctrl:
//
//   - An object's page shows what had changed before each reconcile, but not which
//     event triggered it. An object is shown as parked after a TerminalError.
//   - An object that has changed since its last reconcile began, but is not queued,
//     counts as done, and its page mentions the change. That is normal after a write
//     of the status that a predicate drops.
//   - Predicates and event handlers are not visible. So the overview's arrows and its
//     list of writers lack the kinds of Owns and Watches.
//   - Hot loops cause no alert, and fights are not detected. A notice names an object
//     that changes during each reconcile, or is reconciled very often.
//   - A standby says only that it is not the leader, so ask "kubectl get lease". It
//     usually has no watches yet, so it cannot warn of a missing permission.
package dash
