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
	// Holder is the process that holds the key's Lease, if State is
	// "elsewhere".
	Holder string `json:"holder,omitempty"`

	// State is "done", "abandoned", or a telemetry.State such as "running",
	// "queued" or "parked" (failed, and not retried until something changes). A
	// key is abandoned if its last run failed, the object is gone, and this
	// process does not try again.
	State string    `json:"state"`
	Since time.Time `json:"since,omitzero"`
	// Failing is set from a failure until the next success, whatever the State.
	Failing bool `json:"failing,omitempty"`
	// Stuck is set if the current run seems to hang: see workqueue.Running.
	Stuck bool `json:"stuck,omitempty"`
	// Terminating is set if the key's object is being deleted, whatever the State.
	Terminating bool `json:"terminating,omitempty"`
	// MissingObject is an object that the key has read and that does not exist,
	// such as "Secret shop/db", or "".
	MissingObject string `json:"missingObject,omitempty"`

	// Class (routine, change or urgent) and Lane determine the place in the
	// queue. They are set for a key that runs or waits for a run.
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
	Counts      KeyCounts `json:"counts"`
	Controllers []string  `json:"controllers"`
	Namespaces  []string  `json:"namespaces"`
	Kinds       []string  `json:"kinds"`
	Keys        []Key     `json:"keys"`
}

// KeyDetails is the document of /api/keys/ID.
type KeyDetails struct {
	Time time.Time `json:"time"`
	Key

	// Ahead is the number of queued keys that are expected to run before this one.
	Ahead int `json:"ahead,omitempty"`
	// Changed is set if the object changed after its last finished run began.
	// It is used only if the queue is not Hark's: see Controller.ForeignQueue.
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

	// Reads are the first 100 reads that the key depends on. MoreReads counts
	// the others.
	Reads     []Read `json:"reads,omitempty"`
	MoreReads int    `json:"moreReads,omitempty"`

	// UnwatchedChildren and Runs hold the most recent entries, the newest
	// first.
	UnwatchedChildren []UnwatchedChild `json:"unwatchedChildren,omitempty"`
	Runs              []Run            `json:"runs"`

	// Object is absent if it does not exist any more.
	Object *Object `json:"object,omitempty"`
}

// Read is a Get or, if List is set, a List that a run made. Empty is set if the
// cache now holds no object that matches it.
type Read struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
	List      bool   `json:"list,omitempty"`
	Selector  string `json:"selector,omitempty"`
	Empty     bool   `json:"empty,omitempty"`
}

// UnwatchedChild is an object whose changes the controller does not see,
// although the key's object controls it. When this process last wrote it, its
// labels matched none of Selectors, with which the controller watches its kind.
// That may be intended, and the child may have been deleted since.
type UnwatchedChild struct {
	Kind      string    `json:"kind"`
	Namespace string    `json:"namespace,omitempty"`
	Name      string    `json:"name"`
	Written   time.Time `json:"written"`
	Selectors []string  `json:"selectors"`
}

// Steps follows the newest change of an object from the watch to the end of its
// run. Each step is given in seconds after Received, and the change is waiting
// for the first one that is missing. A change is stored as soon as it is
// received.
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

// Dropped describes the changes that the controller's filters dropped.
type Dropped struct {
	Count int       `json:"count"`
	Last  time.Time `json:"last"`
	// Unreconciled lists the last dropped changes that no run of this process
	// has seen, the newest first. It is absent while the key is queued,
	// running, or left to another process.
	Unreconciled []Cause `json:"unreconciled,omitempty"`
}

// Loop says that a key runs again and again for its own changes, so that the
// queue slows it down. Runs is the recent number of runs in a minute. If a
// change caused one of the last runs, Field is a field that it changed, and
// By is its writer.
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
	// Outcome is succeeded, requeued, retried, parked or interrupted.
	Outcome string  `json:"outcome,omitempty"`
	Error   string  `json:"error,omitempty"`
	Causes  []Cause `json:"causes,omitempty"`

	// Gap is set only in KeyDetails.Runs. The entry then stands for this number
	// of runs that the dashboard does not remember.
	Gap int `json:"gap,omitempty"`
}

// Cause is why a key ran.
type Cause struct {
	// Type is initial, watch, relist, resync or scope for an event of an object.
	// It is retry after a failure, after for RequeueAfter, and manual for a
	// requeue on the dashboard. For program, other, takeover and requeue-all, see
	// telemetry.Reason.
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
	// Read is set if the key runs because it has read the object.
	Read bool `json:"read,omitempty"`
	// Preceded is set if the change came before the run, but need not have
	// caused it.
	Preceded bool `json:"preceded,omitempty"`
	// By is the field manager that wrote last.
	By   string    `json:"by,omitempty"`
	Time time.Time `json:"time,omitzero"`
	// Merged counts further changes that are merged into this one.
	Merged int `json:"merged,omitempty"`
	// Diff lists the changed fields, as long as the dashboard remembers both
	// versions of the object.
	Diff []FieldChange `json:"diff,omitempty"`
}

// FieldChange is a field that differs. Old is absent if the field was added,
// New if it was removed.
type FieldChange struct {
	Path string          `json:"path"`
	Old  json.RawMessage `json:"old,omitempty"`
	New  json.RawMessage `json:"new,omitempty"`
}
