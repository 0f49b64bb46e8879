// Package dashapi defines the JSON documents of a dashboard. Package dash
// serves them, and both its web page and "hark inspect" read them:
//
//	GET  api/state       Status, a few KiB whatever the number of keys
//	GET  api/events      the same once a second, as server-sent events named "state"
//	GET  api/informers   InformerList; with the parameter host, that of one cluster
//	GET  api/clusters    ClusterList; the parameter q is text in a cluster's host
//	GET  api/keys        KeyList
//	GET  api/keys/ID     KeyDetails
//	POST api/requeue     {"keys": ["ID"]} → Requeued
//
// Times are in RFC 3339, durations in seconds. Fields that do not apply are
// absent. Errors are {"error": "…"} with a status of 400 or more. If a
// controller does not have a requested key, the error also has a "code":
// not-synced if the kind has not been listed yet, not-known while its informer
// fails, and otherwise not-watched. Other refusals have the codes unknown-host,
// read-only, foreign-origin and bad-token.
//
// A key names the object that a controller reconciles, and a run is one
// reconcile of a key. A fleet is the clusters of a program that has several. Each
// is known by its host, which is the address and path of its API server.
//
// api/keys takes these parameters:
//
//	state        states, separated by commas; also "failing", "stuck" and
//	             "missing-object": see KeyCounts
//	controller   only the keys of this controller
//	namespace    only the keys in this namespace
//	kind         only the keys of this kind
//	failure      only the keys of the problem with this Attention.Failure, or of
//	             all problems with this Attention.Code, if those have More
//	q            text in the name or the last error, without the spaces around
//	             it; the search includes deleted objects whose runs are remembered
//	sort         urgency, age, tries, duration, next or key
//	desc         reverses the order
//	limit        the size of a page: 50 by default, at most 500
//	after        KeyList.Next of the previous page
//
// The states of keys may be some seconds old if there are many. With the
// parameter fresh=true, api/keys and api/keys/ID read them again.
//
// api/requeue has keys reconciled before all others, or in their turn if the
// controller has a ForeignQueue. It needs dash.Options.Actions, the header
// "Authorization: Bearer TOKEN" with Dashboard.Token, and "Content-Type:
// application/json".
package dashapi

import "time"

// Schema is the version of all documents. Fields may be added, but are never
// removed or changed.
const Schema = "hark.dash/v1"

// Status is the document of /api/state: the whole overview.
type Status struct {
	Schema  string    `json:"schema"`  // the constant Schema
	Time    time.Time `json:"time"`    // when the document was built
	Program string    `json:"program"` // the name of the observed program
	Started time.Time `json:"started"` // when its dashboard was created
	// Server is the version of the API server; "" if it is not known, and in a fleet.
	Server string `json:"server,omitempty"`
	// Clusters is the size of the fleet, or 0 if the program has only one cluster.
	Clusters int `json:"clusters,omitempty"`
	// Actions lists what the dashboard allows: "requeue" or nothing.
	Actions []string `json:"actions"`

	// Attention lists the problems, the worst first. The consequences of a listed
	// problem get no entries of their own. In a fleet, the list begins with one entry
	// for each cluster whose informers fail.
	Attention []Attention `json:"attention"`
	// Notices lists conditions that may be harmless, such as a backlog. A client
	// should say that all is well only if both lists are empty.
	Notices []Attention `json:"notices,omitempty"`

	// Moves holds up to five recent changes of a Lease's holder, the newest
	// first. If there are more, routine changes are left out first: those that
	// give a new Lease its first holder, or spread Leases evenly among the
	// replicas.
	Moves []Move `json:"moves,omitempty"`

	Informers   []Informer   `json:"informers"`
	Controllers []Controller `json:"controllers"`
	Load        Load         `json:"load"`
	// Runs holds the last reconciles of all controllers together, the newest
	// first.
	Runs []Run `json:"runs"`
}

// Move records that a Lease changed its holder. From is "" if no former holder
// is known, and Reason is a membership.MoveReason, such as "Expired".
type Move struct {
	Time   time.Time `json:"time"`
	Lease  string    `json:"lease"`
	From   string    `json:"from,omitempty"`
	To     string    `json:"to"`
	Reason string    `json:"reason"`
}

// Load says who causes the load of the whole program.
type Load struct {
	// Namespaces holds the namespaces with the largest share of the queued keys,
	// the worker time or the cached bytes, the largest first. Others holds the
	// sums of the rest.
	Namespaces []NamespaceLoad `json:"namespaces,omitempty"`
	Others     NamespaceLoad   `json:"others,omitzero"`
	// BytesTime is when their Bytes were counted, if that was several seconds ago.
	// With many objects, they are counted only about every 30 s.
	BytesTime time.Time `json:"bytesTime,omitzero"`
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
	// WorkerTime is the total duration of the namespace's runs in about the last
	// minute, including the runs that are still in progress.
	WorkerTime float64 `json:"workerTime"`
	// Bytes is the size of its cached objects as the server sent them.
	Bytes int `json:"bytes"`
}

// WriterLoad counts the changes of a field manager. The Name "" stands for changes
// whose writer is not known, such as deletions.
type WriterLoad struct {
	Name    string `json:"name"`
	Changes int    `json:"changes"`
}

// Attention is a problem that a person should look at, or a notice. Its Code
// determines which of the other fields are set.
type Attention struct {
	// Code says what is wrong:
	//
	//   - with an informer: forbidden, unauthorized, missing, throttled,
	//     unreachable, silent, server-error, undecodable, stale
	//   - with a Lease: no-worker, or lease-unusable if another process works
	//     but this one could not take over
	//   - with a controller: all-stuck, behind, overrun
	//   - with failing keys: panic, abandoned, parked, retrying, unfinished (the
	//     process is stopping), filter-failed
	//   - with keys that have waited some seconds for a cache or the server:
	//     waiting
	//   - with one key: stuck, loop (its own writes keep triggering it), fight
	//     (another writer keeps undoing its change)
	//
	// The codes of notices are:
	//
	//   - stopping, stopped, starting, not-elected, taking-over, unobserved, dry-run
	//   - all-busy, slow, catching-up, backlog, missing-object
	//   - looping, or changing if it is not known whose writes cause the runs
	//   - frequent, for a key with very many Runs in the last minute
	//   - old-keys, if the states of a controller's keys are those at Since
	Code string `json:"code"`

	// Host is set in a fleet, if informers fail. The entry then stands for all failing
	// informers of that cluster, and has the problem that most of them have.
	Host string `json:"host,omitempty"`

	// Unobserved lists some of the controllers for the code "unobserved", those
	// with the most failures first. Keys then counts all of them.
	Unobserved []Unobserved `json:"unobserved,omitempty"`

	// Informer is the first one with the problem. MoreInformers counts the
	// others that cannot reach the server for the same reason, or all other failing
	// ones of the Host.
	Informer      string   `json:"informer,omitempty"`
	MoreInformers int      `json:"moreInformers,omitempty"`
	Controllers   []string `json:"controllers,omitempty"`
	// Keys is the number of keys that fail, or that wait for the informer or
	// controller. For "overrun" it is the number of events that wait for the
	// handler.
	Keys int `json:"keys,omitempty"`
	// Stale is set if the informer is stale, and its readers wait. Keys then
	// counts the waiting keys of its controllers.
	Stale bool `json:"stale,omitempty"`

	// Leases and Reason are set for a problem with a Lease, and for
	// "taking-over". The problem of an informer also has Leases if the same
	// cause leaves them without a leader.
	Leases []string `json:"leases,omitempty"`
	Reason string   `json:"reason,omitempty"`

	// Error is the text of an error behind the problem. If several keys fail, it
	// is that of one key, and the errors of the others differ from it only in
	// names and IDs.
	Error string    `json:"error,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// Failure is set for the problems of failing keys. As a parameter of api/keys,
	// it selects the keys that Keys counts.
	Failure string `json:"failure,omitempty"`

	// PerSecond holds the rates that led to the code "behind" or "catching-up".
	// Left is the time that it takes to catch up at these rates.
	PerSecond *Rates  `json:"perSecond,omitempty"`
	Left      float64 `json:"left,omitempty"`

	// Running lists the first running keys for "all-stuck" and "all-busy". Keys
	// then counts all of them.
	Running []string `json:"running,omitempty"`
	// Object names one of the objects for "missing-object", or the object of a
	// fight, such as "Secret shop/db".
	Object string `json:"object,omitempty"`

	// Key is the ID of the affected key. It is set if only one key fails or lacks
	// an object, and for "slow", "stuck", "fight", "loop", "looping", "changing"
	// and "frequent".
	Key string `json:"key,omitempty"`
	// More counts further keys that get no entry of their own, because only a few
	// entries are listed for each code. It is set in the last of those entries.
	More int `json:"more,omitempty"`
	// Field, By and Runs have the same meaning as in a Loop. In a fight, Field is
	// the contested field, and By is the other writer.
	Field string `json:"field,omitempty"`
	By    string `json:"by,omitempty"`
	Runs  int    `json:"runs,omitempty"`
}

// Unobserved is a controller of which only the numbers of runs and failures are
// known.
type Unobserved struct {
	Name     string `json:"name"`
	Runs     int    `json:"runs"`
	Failures int    `json:"failures"`
}

// Informer is the state of an informer. If several have the same Resource, Version,
// Scope and Content, it has their sums, and the state of the one that is worst off.
type Informer struct {
	// ID is the resource as kubectl names it, such as "deployments.apps". The
	// Scope is appended if several informers have the same resource, and the
	// Content whenever it is set.
	ID       string `json:"id"`
	Resource string `json:"resource"`
	// Scope says which objects are cached. It is "all namespaces", "namespace
	// NAME", "cluster" or the description of a changing set of namespaces,
	// followed by any selectors. In the sums of a fleet, it is "selected" for any
	// informer that has a namespace or a selector.
	Scope string `json:"scope"`
	// Content says how much of each object is cached: "view TYPE" (only the
	// fields of that Go struct), "metadata only" or "identity only". It is empty
	// for whole objects.
	Content string `json:"content,omitempty"`
	Version string `json:"version"`

	// These are set in the sums of a fleet. Clusters counts the clusters that have the
	// informer, and FailingClusters those in which it fails. Host names the one whose
	// problem is shown.
	Clusters        int    `json:"clusters,omitempty"`
	FailingClusters int    `json:"failingClusters,omitempty"`
	Host            string `json:"host,omitempty"`

	// State is watching, listing, stopped, or optional (the server lacks the
	// kind, and the program allows that). Otherwise it names a problem:
	// forbidden, unauthorized, missing, throttled, unreachable, server-error,
	// undecodable, silent (the server does not answer in time), or stale (Stale
	// is set, and no other problem is known).
	State string `json:"state"`
	// Phase is the name of a reflector.Phase.
	Phase string `json:"phase"`
	// Stale is set if the cache may be far behind the server. Readers then
	// wait, unless AllowStale is set.
	Stale      bool `json:"stale,omitempty"`
	AllowStale bool `json:"allowStale,omitempty"`
	// Since is when State began.
	Since  time.Time `json:"since,omitzero"`
	Synced bool      `json:"synced"`

	Reason   *Reason `json:"reason,omitempty"`
	Failures int     `json:"failures,omitempty"`
	// Retry is when the next try is due.
	Retry time.Time `json:"retry,omitzero"`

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

// InformerCounts holds the totals since the informer started. reflector.Counts
// describes each.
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

// Handler is the state of an event handler, which connects an informer to a
// controller. It is listed under both. An entry in Informer.Handlers names the
// Controller, and an entry in Controller.Handlers names the Informer.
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
	// Host names its cluster. It is set only in a fleet.
	Host string `json:"host,omitempty"`
	// Kind is the resource whose keys are run: "deployments.apps".
	Kind string `json:"kind"`
	// ObjectKind is the kind of its objects: "Deployment".
	ObjectKind string `json:"objectKind"`

	// State is not-started, idle, keeping-up, catching-up, behind, all-busy,
	// all-stuck, stopped, or one of these:
	//
	//   - stopping: it has been asked to stop, and waits for its running keys.
	//   - backlog: a key has waited for over 10 s, and there is no clear trend.
	//   - waiting: more keys wait for a cache or the API server than are queued
	//     or running.
	//   - standby: this process leads for none of its Leases, or waits for an
	//     election that Hark does not run. In the latter case, Leases is empty.
	//   - no-worker: neither this process nor any other is known to lead.
	//   - taking-over: the same, for as long as a normal failover may take.
	//
	// With LengthOnly, working replaces keeping-up, and no trend is known. A
	// backlog then means that the last two samples have found keys in the queue,
	// and that no worker is free or more keys are queued than running.
	State string `json:"state"`
	// ForeignQueue is set if another library, such as controller-runtime, fills
	// the queue and runs the workers. Less is then known about them.
	ForeignQueue bool `json:"foreignQueue,omitempty"`
	// LengthOnly is set if a ForeignQueue reveals only its length, and not which
	// keys wait or since when.
	LengthOnly bool `json:"lengthOnly,omitempty"`
	// RunsProgram is set under "hark run", whose keys have no KeyDetails.Stack.
	RunsProgram bool `json:"runsProgram,omitempty"`

	// Identity is the name of this process in the Leases of leader election, and
	// Others names the other processes that hold one. A dashboard shows only the
	// runs and failures of its own process.
	Identity string   `json:"identity,omitempty"`
	Leases   []Lease  `json:"leases,omitempty"`
	Others   []string `json:"others,omitempty"`

	// WaitsFor lists the informers whose first list the controller waits for.
	WaitsFor []string `json:"waitsFor,omitempty"`
	// Manager is the field manager of the program's writes.
	Manager  string    `json:"manager,omitempty"`
	Handlers []Handler `json:"handlers"`

	Keys         KeyCounts `json:"keys"`
	OldestQueued time.Time `json:"oldestQueued,omitzero"`
	Workers      int       `json:"workers"`
	// AllBusySince is set if all workers are busy and none has finished for
	// 30 seconds.
	AllBusySince time.Time `json:"allBusySince,omitzero"`
	// LastHandled is the end of the last successful run that a change led to. It is
	// not known with a ForeignQueue.
	LastHandled time.Time `json:"lastHandled,omitzero"`

	PerSecond Rates            `json:"perSecond"`
	History   History          `json:"history"`
	Counts    ControllerCounts `json:"counts"`
}

// Lease is the state of one Lease of a leader election.
type Lease struct {
	Lease  string    `json:"lease"`
	Holder string    `json:"holder,omitempty"`
	Since  time.Time `json:"since,omitzero"`

	// Working is set while this process holds the Lease and may reconcile. Vacant
	// is set while no process is known to do so. If neither is set, Holder is
	// another process. Changed is when either flag last changed.
	Working bool      `json:"working"`
	Vacant  bool      `json:"vacant,omitempty"`
	Changed time.Time `json:"changed,omitzero"`

	// Reason says in one word what is wrong, if anything, and Message explains
	// it.
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
}

// KeyCounts holds the number of keys in each state: see Key.State. With
// Controller.LengthOnly, Queued is the length of the queue, and overlaps with
// the other states.
type KeyCounts struct {
	Running   int `json:"running"`
	Queued    int `json:"queued"`
	Retrying  int `json:"retrying"`
	Parked    int `json:"parked"`
	Scheduled int `json:"scheduled"`
	Waiting   int `json:"waiting,omitempty"`
	NotReady  int `json:"not-ready,omitempty"`
	Abandoned int `json:"abandoned,omitempty"`
	Done      int `json:"done,omitempty"`
	Skipped   int `json:"skipped,omitempty"`
	Elsewhere int `json:"elsewhere,omitempty"`

	Unfinished   int `json:"unfinished,omitempty"`
	FilterFailed int `json:"filter-failed,omitempty"`
	DryRun       int `json:"dry-run,omitempty"`
	Unreconciled int `json:"unreconciled,omitempty"`
	// Outdated occurs only with Controller.ForeignQueue.
	Outdated int `json:"outdated,omitempty"`

	// Failing is not a state. It counts the keys that have failed since their
	// last success and are not parked. They may be retrying, queued, running or
	// unfinished.
	Failing int `json:"failing,omitempty"`
	// Stuck is not a state. It counts the running keys that have Key.Stuck.
	Stuck int `json:"stuck,omitempty"`
	// MissingObject is not a state either. It counts the keys whose reconciles
	// have tried to read an object that is not in the cache.
	MissingObject int `json:"missing-object,omitempty"`
}

// ControllerCounts holds the totals since the controller was created.
type ControllerCounts struct {
	Queued   uint64 `json:"queued"`
	Runs     uint64 `json:"runs"`
	Failures uint64 `json:"failures"`
	Panics   uint64 `json:"panics"`
}

// Rates holds averages per second. In Controller.PerSecond they cover about the
// last ten seconds, and in Attention.PerSecond the time over which the backlog
// was judged.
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

// ClusterList is the document of /api/clusters.
type ClusterList struct {
	Time time.Time `json:"time"`
	// Matched counts the clusters that match the search. Clusters has the first ten
	// of them: an exact match, then those that fail, and then the others by host.
	Matched  int       `json:"matched"`
	Clusters []Cluster `json:"clusters"`
}

// Cluster sums up the informers of one cluster.
type Cluster struct {
	Host string `json:"host"`
	// State and Since are those of the informer that is worst off. Without any
	// informer, State is "idle".
	State     string    `json:"state"`
	Since     time.Time `json:"since,omitzero"`
	Informers int       `json:"informers"`
	Objects   int       `json:"objects"`
	Bytes     int       `json:"bytes"`
}

// Requeued is the answer to /api/requeue.
type Requeued struct {
	Requeued int       `json:"requeued"`
	Left     []LeftKey `json:"left,omitempty"`
}

// LeftKey is a key that was not requeued. Why is one of these:
//
//   - running: the key is being reconciled.
//   - queued: the key is already queued as urgent.
//   - elsewhere: this process is not the leader for the key.
//   - stopping: the controller is stopping, or has stopped.
//   - abandoned, skipped, filter-failed, unfinished: the controller has no run for
//     a key in this state.
//   - unknown: there is no such key.
//   - the text of any other error that the controller returned.
type LeftKey struct {
	Key string `json:"key"`
	Why string `json:"why"`
}
