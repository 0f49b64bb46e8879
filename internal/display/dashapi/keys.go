package dashapi

import (
	"encoding/json"
	"time"
)

// This file defines the documents of /api/keys. A key names the object that a
// controller reconciles, and a run is one reconcile of a key.

// Key is the state of one key of a controller.
type Key struct {
	// ID is CONTROLLER/NAMESPACE/NAME, with "-" for no namespace.
	ID string `json:"id"`
	// Kind is "" for the items of a plain workqueue, which have no objects.
	Kind string `json:"kind"`
	// Holder is set if State is "elsewhere", which means that this process is not
	// the leader for the key. It names the leader, if one is known.
	Holder string `json:"holder,omitempty"`

	// State is "done", "dry-run", "not-ready", or a telemetry.State such as
	// "running", "queued" or "parked" (failed, and not retried until something
	// changes). A key is done only if its last run has succeeded, and "dry-run"
	// replaces that under "hark run --dry-run". A key is not ready while it waits
	// for a retry that its last run has asked for without failing.
	State string    `json:"state"`
	Since time.Time `json:"since,omitzero"`
	// Failing is set from a failure until the next success, even while the key is
	// queued or running again. It is not set while State is "waiting".
	Failing bool `json:"failing,omitempty"`
	// Stuck is set if the current run seems to hang: see workqueue.Running.
	Stuck bool `json:"stuck,omitempty"`
	// Absent is set if the cache does not have the key's object.
	Absent bool `json:"absent,omitempty"`
	// Terminating is set if the key's object is being deleted, whatever the State.
	Terminating bool `json:"terminating,omitempty"`
	// MissingObject names an object that the key's reconcile has tried to read
	// but that is not in the cache, such as "Secret shop/db". It is "" if there
	// is none.
	MissingObject string `json:"missingObject,omitempty"`

	// Class and Lane determine the key's place in the queue. Class is its
	// priority: routine, change or urgent. Lane is the group of keys, such as a
	// namespace, that takes turns with other groups. They are set only if State
	// is running, queued, retrying, not-ready or scheduled. Class is absent with a
	// Controller.ForeignQueue.
	Class string `json:"class,omitempty"`
	Lane  string `json:"lane,omitempty"`
	// Wait is how much longer a queued key is expected to wait, if no other key
	// is added.
	Wait float64 `json:"wait,omitempty"`
	// Limited is set if the backoff of a retry has passed, and the key waits
	// for the rate limit that all retries share.
	Limited bool `json:"limited,omitempty"`

	// Tries is the number of runs since the last success.
	Tries int    `json:"tries,omitempty"`
	Error string `json:"error,omitempty"`
	// Duration is how long the last run took, in seconds.
	Duration float64 `json:"duration,omitempty"`
	// Next is when a retrying or scheduled key will be queued.
	Next time.Time `json:"next,omitzero"`
	// Cause is the reason for the next run or, if none is due, for the last
	// one.
	Cause *Cause `json:"cause,omitempty"`
}

// KeyList is the document of /api/keys.
type KeyList struct {
	Time time.Time `json:"time"`
	// Total counts the keys before the filters, and Matched those that pass.
	Total   int `json:"total"`
	Matched int `json:"matched"`
	// Next is the parameter "after" of the next page; "" on the last one.
	Next string `json:"next,omitempty"`

	// Counts covers the keys that pass all filters except that for the state.
	Counts KeyCounts `json:"counts"`
	// Controllers, Namespaces and Kinds list the values that a client can offer as
	// filters. They include those of keys that do not pass the current filters.
	Controllers []string `json:"controllers"`
	Namespaces  []string `json:"namespaces"`
	Kinds       []string `json:"kinds"`
	// Keys is the requested page.
	Keys []Key `json:"keys"`
}

// KeyDetails is the document of /api/keys/ID.
type KeyDetails struct {
	Time time.Time `json:"time"`
	Key

	// Ahead is the number of queued keys that are expected to run before this one.
	Ahead int `json:"ahead,omitempty"`
	// Changed is set if the object changed after its last finished run began.
	// It is used only with a Controller.ForeignQueue, and once the controller stops.
	Changed bool `json:"changed,omitempty"`
	// FrequentRuns is the number of runs in the last minute, if there were very
	// many.
	FrequentRuns int `json:"frequentRuns,omitempty"`
	// Stack shows where the current run hangs, or where the last one panicked.
	Stack string `json:"stack,omitempty"`

	// WaitsFor lists the informers whose first list the controller waits for.
	WaitsFor []string `json:"waitsFor,omitempty"`
	Steps    *Steps   `json:"steps,omitempty"`
	// Stale lists the informers of the controller that do not receive changes.
	Stale   []Stale  `json:"stale,omitempty"`
	Dropped *Dropped `json:"dropped,omitempty"`
	Loop    *Loop    `json:"loop,omitempty"`

	// Reads lists up to 100 of the reads that the key's runs have made, and whose
	// results requeue the key when they change. MoreReads counts the others.
	Reads     []Read `json:"reads,omitempty"`
	MoreReads int    `json:"moreReads,omitempty"`

	// UnwatchedChildren and Runs hold the most recent entries, the newest
	// first.
	UnwatchedChildren []UnwatchedChild `json:"unwatchedChildren,omitempty"`
	Runs              []Run            `json:"runs"`

	// Object is absent if the cache does not have the key's object.
	Object *Object `json:"object,omitempty"`
}

// Read is a read from the cache that a run made. It is a List if List is set,
// and otherwise a Get of the object with Name. Empty is set if the cache now
// holds no object that matches the read.
type Read struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
	List      bool   `json:"list,omitempty"`
	Selector  string `json:"selector,omitempty"`
	Empty     bool   `json:"empty,omitempty"`
}

// UnwatchedChild is an object that the key's object owns, but whose changes the
// controller does not see. The controller watches the child's kind only with
// the label selectors in Selectors, and when this process last wrote the child,
// its labels matched none of them. That may be intended, and the child may have
// been deleted since.
type UnwatchedChild struct {
	Kind      string    `json:"kind"`
	Namespace string    `json:"namespace,omitempty"`
	Name      string    `json:"name"`
	Written   time.Time `json:"written"`
	Selectors []string  `json:"selectors"`
}

// Steps follows the newest change of an object from the watch to the end of its
// run. The informer receives and stores the change, and delivers it to the
// controller's event handler. Then the key is queued, and its run starts and
// ends.
//
// Each step is given in seconds after Received. The steps that the change has
// not reached yet are absent. Stored is always 0, because a change is stored as
// soon as it is received.
type Steps struct {
	Received  time.Time `json:"received"`
	Stored    *float64  `json:"stored,omitempty"`
	Delivered *float64  `json:"delivered,omitempty"`
	Queued    *float64  `json:"queued,omitempty"`
	Started   *float64  `json:"started,omitempty"`
	Ended     *float64  `json:"ended,omitempty"`
}

// Stale is an informer that does not receive changes, and since when.
type Stale struct {
	Informer string    `json:"informer"`
	Since    time.Time `json:"since"`
}

// Dropped describes the events of an object that the controller's filters
// (predicates) dropped. Count is their number, and Last is the time of the
// newest.
type Dropped struct {
	Count int       `json:"count"`
	Last  time.Time `json:"last"`
	// Unreconciled lists the last dropped changes that no run of this process
	// has seen, the newest first. It is absent while the key is queued,
	// running, or left to another process.
	Unreconciled []Cause `json:"unreconciled,omitempty"`
}

// Loop describes a key whose runs keep triggering the next one by their own
// writes, so that the queue slows it down. Runs is the recent number of runs
// per minute, and Since is when the loop began. If the diff of a recent run is
// known, Field is a field that changed, and By is the field manager that
// changed it.
type Loop struct {
	Field string    `json:"field"`
	By    string    `json:"by,omitempty"`
	Runs  int       `json:"runs"`
	Since time.Time `json:"since"`
}

// Object is the newest cached version of a key's object. YAML is truncated
// after 64 KiB, with a comment that says so.
type Object struct {
	ResourceVersion string `json:"resourceVersion"`
	YAML            string `json:"yaml"`
	// Finalizers holds the metadata.finalizers of an object that is being deleted.
	Finalizers []string `json:"finalizers,omitempty"`
}

// Run is a finished run, or a placeholder for several: see Gap.
type Run struct {
	Key     string    `json:"key,omitempty"`
	Try     int       `json:"try,omitempty"`
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`

	// Waited is how long the key was queued, Duration how long it ran, in seconds.
	Waited   float64 `json:"waited,omitempty"`
	Duration float64 `json:"duration,omitempty"`
	// WaitUnknown is set in place of Waited if the queue does not reveal it.
	WaitUnknown bool `json:"waitUnknown,omitempty"`

	// Absence says why the run had no object: deleted, unselected or "not found".
	Absence string `json:"absence,omitempty"`
	// Outcome is succeeded, requeued, dry-run, not-ready, retried, parked or
	// interrupted.
	Outcome string  `json:"outcome,omitempty"`
	Error   string  `json:"error,omitempty"`
	Causes  []Cause `json:"causes,omitempty"`

	// Gap is set only in KeyDetails.Runs. The entry then stands for this number
	// of runs that the dashboard does not remember.
	Gap int `json:"gap,omitempty"`
}

// Cause is why a key ran.
type Cause struct {
	// Type is one of these:
	//
	//   - initial, watch, relist, resync or scope for an event of an object: see
	//     watch.Cause.
	//   - retry if the previous run failed.
	//   - after if the previous run returned RequeueAfter.
	//   - manual if a user requeued the key on the dashboard.
	//   - program, other, takeover or requeue-all: see telemetry.Reason.
	Type string `json:"type"`
	// Backoff is the pause before a retry. After is the pause that the previous run
	// asked for. Both are in seconds.
	Backoff float64 `json:"backoff,omitempty"`
	After   float64 `json:"after,omitempty"`

	// Event is added, modified, deleted or unselected (the object no longer
	// matches the selectors). It and the fields below describe a change of an
	// object.
	Event     string `json:"event,omitempty"`
	Kind      string `json:"kind,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
	// Read is set if the key runs because an earlier run has read the changed
	// object.
	Read bool `json:"read,omitempty"`
	// Preceded is set if the change came before the run, but need not have caused
	// it. No more is known with a Controller.ForeignQueue.
	Preceded bool `json:"preceded,omitempty"`
	// By is the field manager that made the change, or "" if that is not known.
	By   string    `json:"by,omitempty"`
	Time time.Time `json:"time,omitzero"`
	// Edit is set if the change is more than an update of the status, and is not
	// known to be the controller's own. A person may have made it.
	Edit bool `json:"edit,omitempty"`
	// Merged counts further changes that are merged into this one.
	Merged int `json:"merged,omitempty"`
	// Diff lists the first changed fields. It is absent if the dashboard had to
	// forget the two versions of the object before it compared them.
	Diff []FieldChange `json:"diff,omitempty"`
}

// FieldChange is a field that differs. Old is absent if the field was added,
// New if it was removed.
type FieldChange struct {
	Path string          `json:"path"`
	Old  json.RawMessage `json:"old,omitempty"`
	New  json.RawMessage `json:"new,omitempty"`
}
