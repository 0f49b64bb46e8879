// Package dashapi defines the JSON documents of a dashboard. Package dash
// serves them, and both its web page and "hark inspect" read them:
//
//	GET  api/state       Status, a few KiB whatever the number of keys
//	GET  api/events      the same once a second, as server-sent events named "state"
//	GET  api/informers   InformerList
//	GET  api/keys        KeyList
//	GET  api/keys/ID     KeyDetails
//	POST api/requeue     {"keys": ["ID"]} → Requeued
//
// Times are in RFC 3339, durations in seconds. Fields that do not apply are
// absent. Errors are {"error": "…"} with a status of 400 or more. The error for
// an unknown key also has a "code": not-synced, not-watched, or not-known while
// its informer fails.
//
// api/keys takes the parameters state (several with commas; also "failing" and
// "missing-object": see KeyCounts), controller, namespace, kind, q (text in the
// name or the last error), sort (urgency, age, tries, duration, next or key),
// desc, limit (50, at most 500) and after (KeyList.Next of the page before).
// With q the list also has deleted objects whose runs are remembered.
//
// The states of keys may be some seconds old if there are many. With the
// parameter fresh=true, api/keys and api/keys/ID read them again.
//
// api/requeue runs keys before all others. It needs dash.Options.Actions,
// the header "Authorization: Bearer TOKEN" with
// Dashboard.Token, and "Content-Type: application/json".
package dashapi

import "time"

// Schema is the version of all documents. Fields may be added, but are never
// removed or changed.
const Schema = "hark.dash/v1"

// Status is the document of /api/state: the whole overview.
type Status struct {
	Schema  string    `json:"schema"`
	Time    time.Time `json:"time"`
	Program string    `json:"program"`
	Started time.Time `json:"started"`
	// Server is the version of the API server; "" if it is not known.
	Server string `json:"server,omitempty"`
	// Actions that the dashboard allows: "requeue" or none.
	Actions []string `json:"actions"`
	// Attention lists the problems, the worst first. One cause has one entry.
	Attention []Attention `json:"attention"`
	// Notices describe what need not be a problem, but rules out an all-clear.
	// All is well only if both lists are empty.
	Notices []Attention `json:"notices,omitempty"`
	// Moves are the last five changes of a Lease's holder, the newest first. If
	// there are more, those that only create or balance shards are dropped
	// first.
	Moves       []Move       `json:"moves,omitempty"`
	Informers   []Informer   `json:"informers"`
	Controllers []Controller `json:"controllers"`
	Load        Load         `json:"load"`
	// Runs are the last ones of all controllers, the newest first.
	Runs []Run `json:"runs"`
}

// Move is a replicas.Move.
type Move struct {
	Time   time.Time `json:"time"`
	Lease  string    `json:"lease"`
	From   string    `json:"from,omitempty"`
	To     string    `json:"to"`
	Reason string    `json:"reason"`
}

// Load says who causes the load of the whole program.
type Load struct {
	// Namespaces are those with the largest share of any figure, the largest
	// first. Others has the sums of the rest.
	Namespaces []NamespaceLoad `json:"namespaces,omitempty"`
	Others     NamespaceLoad   `json:"others,omitzero"`
	// Writers are the field managers with the most changes in about the last
	// minute, the busiest first. OtherChanges is the sum of the rest. A change
	// counts once for each controller that watches the object.
	Writers      []WriterLoad `json:"writers,omitempty"`
	OtherChanges int          `json:"otherChanges,omitempty"`
	// Sampled is set if the numbers of changes are estimated from a random sample.
	Sampled bool `json:"sampled,omitempty"`
}

// NamespaceLoad is the load that a namespace causes. The Name "" stands for
// objects without a namespace.
type NamespaceLoad struct {
	Name string `json:"name"`
	// Waiting is the number of queued keys. It is incomplete if a controller has
	// LengthOnly.
	Waiting int `json:"waiting"`
	// WorkerTime is the duration of its runs in about the last minute, with
	// those that have not ended.
	WorkerTime float64 `json:"workerTime"`
	// Bytes is the size of its cached objects as the server sent them.
	Bytes int `json:"bytes"`
}

// WriterLoad has the changes of a field manager. The Name "" stands for changes
// whose writer is not known, such as deletions.
type WriterLoad struct {
	Name    string `json:"name"`
	Changes int    `json:"changes"`
}

// Attention is a problem that a person should look at.
type Attention struct {
	// Code says what is wrong:
	//
	//   - with an informer: forbidden, unauthorized, missing, throttled, unreachable, silent,
	//     server-error, undecodable, stale
	//   - with a Lease: no-worker, or lease-unusable if another process works but this one could not take over
	//   - with a controller: all-stuck, behind, overrun
	//   - with failing keys: panic, parked, retrying
	//   - with keys that have waited for a cache or the server for some seconds: waiting
	//   - with one key: stuck, loop, fight
	//
	// The codes of notices are stopped, starting, not-elected, taking-over,
	// all-busy, slow, looping, catching-up, backlog and missing-object. Further
	// ones are unobserved, frequent for a key with very many Runs in the last
	// minute, and changing, which is looping without knowing whose writes they
	// are.
	Code string `json:"code"`
	// Unobserved has the first controllers of the notice unobserved, those with
	// the most failures first. Keys then counts all of them.
	Unobserved []Unobserved `json:"unobserved,omitempty"`
	// Informer is the first one with the problem. MoreInformers counts the
	// others that cannot reach the server for the same reason.
	Informer      string   `json:"informer,omitempty"`
	MoreInformers int      `json:"moreInformers,omitempty"`
	Controllers   []string `json:"controllers,omitempty"`
	// Keys is the number of keys that fail, or that wait for the informer or
	// controller.
	Keys int `json:"keys,omitempty"`
	// Stale is set if the informer is stale, and its readers wait. Keys then
	// counts the waiting keys of its controllers.
	Stale bool `json:"stale,omitempty"`
	// Leases and Reason are set for a problem with a Lease, and for
	// taking-over. The problem of an informer has Leases if its cause also
	// keeps all processes from working with these.
	Leases []string `json:"leases,omitempty"`
	Reason string   `json:"reason,omitempty"`
	// Error is an example. The errors of the other failing Keys differ from it
	// only in names and ids.
	Error string    `json:"error,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// PerSecond is set for behind and catching-up. It has the rates that this
	// verdict rests on. Left is the time that catching-up takes at these rates.
	PerSecond *Rates  `json:"perSecond,omitempty"`
	Left      float64 `json:"left,omitempty"`
	// Running has the first keys of all-stuck and all-busy. Keys then counts
	// all of them.
	Running []string `json:"running,omitempty"`
	// Object is an example for missing-object, and what a fight is about:
	// "Secret shop/db".
	Object string `json:"object,omitempty"`
	// Key is set if only one key fails or lacks an object, and for slow, stuck,
	// loop, looping and fight. Only a few of these are listed. The last one has
	// the number of the rest as More.
	Key  string `json:"key,omitempty"`
	More int    `json:"more,omitempty"`
	// Field, By and Runs are those of a Loop. In a fight, By is the other writer.
	Field string `json:"field,omitempty"`
	By    string `json:"by,omitempty"`
	Runs  int    `json:"runs,omitempty"`
}

// Unobserved is an observe.Unobserved.
type Unobserved struct {
	Name     string `json:"name"`
	Runs     int    `json:"runs"`
	Failures int    `json:"failures"`
}

// Informer is the state of an informer.
type Informer struct {
	// ID is the resource as kubectl names it, such as "deployments.apps". The
	// Scope is appended if several informers have the same resource, and the
	// Content whenever it is set.
	ID       string `json:"id"`
	Resource string `json:"resource"`
	// Scope is "all namespaces", "namespace NAME" or "cluster", and the selectors.
	Scope string `json:"scope"`
	// Content is "view TYPE", "metadata only" or "identity only". It is empty
	// for whole objects.
	Content string `json:"content,omitempty"`
	Version string `json:"version"`
	// State is watching, listing or stopped, or a problem: forbidden,
	// unauthorized, missing, optional, throttled, unreachable, silent,
	// server-error or undecodable. Optional is a missing kind that may be
	// missing. Silent means that the server does not answer in time. It is
	// stale if Stale is set and no other problem is known.
	State string `json:"state"`
	Phase string `json:"phase"`
	// Stale is that of watch.Status. Readers then wait, unless AllowStale is set.
	Stale      bool `json:"stale,omitempty"`
	AllowStale bool `json:"allowStale,omitempty"`
	// Since is when State began.
	Since    time.Time `json:"since,omitzero"`
	Synced   bool      `json:"synced"`
	Reason   *Reason   `json:"reason,omitempty"`
	Failures int       `json:"failures,omitempty"`
	// Retry is when the next try is due.
	Retry           time.Time `json:"retry,omitzero"`
	LastEvent       time.Time `json:"lastEvent,omitzero"`
	ResourceVersion string    `json:"resourceVersion,omitempty"`
	Objects         int       `json:"objects"`
	// Bytes is the size of the objects as the server sent them.
	Bytes           int            `json:"bytes"`
	EventsPerSecond float64        `json:"eventsPerSecond"`
	Counts          InformerCounts `json:"counts"`
	Handlers        []Handler      `json:"handlers"`
}

// Reason is the last error of an informer.
type Reason struct {
	Kind    string `json:"kind"`
	Message string `json:"message"`
}

// InformerCounts are counts since the informer started.
type InformerCounts struct {
	Lists          uint64 `json:"lists"`
	Watches        uint64 `json:"watches"`
	Relists        uint64 `json:"relists"`
	Events         uint64 `json:"events"`
	Bookmarks      uint64 `json:"bookmarks"`
	BadObjects     uint64 `json:"badObjects"`
	Contradictions uint64 `json:"contradictions"`
	Timeouts       uint64 `json:"timeouts"`
}

// Handler is the state of an event handler. The handlers of an
// Informer have Controller, those of a Controller have Informer.
type Handler struct {
	Informer   string `json:"informer,omitempty"`
	Controller string `json:"controller,omitempty"`
	Synced     bool   `json:"synced"`
	// Pending is the number of events that wait for the handler.
	Pending   int    `json:"pending"`
	Delivered uint64 `json:"delivered"`
	Panics    uint64 `json:"panics"`
}

// Controller is the state of a controller.
type Controller struct {
	Name string `json:"name"`
	// Kind is the resource whose keys are run: "deployments.apps".
	Kind string `json:"kind"`
	// ObjectKind is the kind of its objects: "Deployment".
	ObjectKind string `json:"objectKind"`
	// State is not-started, idle, keeping-up, backlog, catching-up, behind,
	// all-busy, all-stuck or stopped. With a backlog a key has waited for over
	// 10 s, and the trend is not known yet. If this process works with none of
	// its Leases, it is standby, or no-worker if no other process is known to
	// work either. It is also standby, without Leases, while it waits for an
	// election that Hark does not run.
	//
	// With LengthOnly, working replaces keeping-up, and no trend is known. A
	// backlog then means that the last two samples have found keys in the queue,
	// and that no worker is free or more keys are queued than running.
	State string `json:"state"`
	// ForeignQueue and LengthOnly are those of observe.Status.
	ForeignQueue bool `json:"foreignQueue,omitempty"`
	LengthOnly   bool `json:"lengthOnly,omitempty"`
	// Identity is the name of this process in the Leases. Others are the other
	// processes that work. All documents know only the runs and failures of
	// this process.
	Identity string   `json:"identity,omitempty"`
	Leases   []Lease  `json:"leases,omitempty"`
	Others   []string `json:"others,omitempty"`
	// WaitsFor has the informers whose first list the controller waits for.
	WaitsFor []string `json:"waitsFor,omitempty"`
	// Manager is the field manager of the program's writes.
	Manager      string    `json:"manager,omitempty"`
	Handlers     []Handler `json:"handlers"`
	Keys         KeyCounts `json:"keys"`
	OldestQueued time.Time `json:"oldestQueued,omitzero"`
	Workers      int       `json:"workers"`
	// AllBusySince is that of observe.Status.
	AllBusySince time.Time `json:"allBusySince,omitzero"`
	// LastHandled is the end of the last successful run that a change led to. It is
	// not known with a ForeignQueue.
	LastHandled time.Time        `json:"lastHandled,omitzero"`
	PerSecond   Rates            `json:"perSecond"`
	History     History          `json:"history"`
	Counts      ControllerCounts `json:"counts"`
}

// Lease is a replicas.LeaseStatus.
type Lease struct {
	Lease   string    `json:"lease"`
	Holder  string    `json:"holder,omitempty"`
	Since   time.Time `json:"since,omitzero"`
	Working bool      `json:"working"`
	Vacant  bool      `json:"vacant,omitempty"`
	Changed time.Time `json:"changed,omitzero"`
	Reason  string    `json:"reason,omitempty"`
	Message string    `json:"message,omitempty"`
}

// KeyCounts are numbers of keys by state.
type KeyCounts struct {
	Running   int `json:"running"`
	Queued    int `json:"queued"`
	Retrying  int `json:"retrying"`
	Parked    int `json:"parked"`
	Scheduled int `json:"scheduled"`
	Waiting   int `json:"waiting,omitempty"`
	Done      int `json:"done,omitempty"`
	Skipped   int `json:"skipped,omitempty"`
	Elsewhere int `json:"elsewhere,omitempty"`
	// With Controller.LengthOnly, Queued is the length of the queue, and overlaps
	// with the other states.
	Unreconciled int `json:"unreconciled,omitempty"`
	Outdated     int `json:"outdated,omitempty"`
	// Failing is not a state. It counts the keys that have failed since their
	// last success and are not parked. They may be retrying, queued or running.
	Failing int `json:"failing,omitempty"`
	// MissingObject is not a state either. It counts the keys that have read an
	// object that does not exist.
	MissingObject int `json:"missing-object,omitempty"`
}

// ControllerCounts are counts since the controller was made.
type ControllerCounts struct {
	Queued   uint64 `json:"queued"`
	Runs     uint64 `json:"runs"`
	Failures uint64 `json:"failures"`
	Panics   uint64 `json:"panics"`
}

// Rates are averages per second over about the last ten seconds.
type Rates struct {
	Queued   float64 `json:"queued"`
	Runs     float64 `json:"runs"`
	Failures float64 `json:"failures"`
}

// History holds the depth of the queue and the runs per second for up to ten
// minutes, the oldest first.
type History struct {
	Step  int       `json:"step"` // seconds
	Depth []int     `json:"depth"`
	Runs  []float64 `json:"runs"`
}

// InformerList is the document of /api/informers.
type InformerList struct {
	Time      time.Time  `json:"time"`
	Informers []Informer `json:"informers"`
}

// Requeued is the answer to /api/requeue.
type Requeued struct {
	Requeued int       `json:"requeued"`
	Left     []LeftKey `json:"left,omitempty"`
}

// LeftKey is a key that was not requeued: running, queued (and urgent already),
// elsewhere or unknown.
type LeftKey struct {
	Key string `json:"key"`
	Why string `json:"why"`
}
