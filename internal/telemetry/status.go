package telemetry

import (
	"fmt"
	"iter"
	"time"

	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Status is the state of a controller at one moment. Observers poll it through
// Controller.Status, for example on each scrape of the metrics.
type Status struct {
	// Name of the controller, and of its event handlers.
	Name string
	// Kind of the objects that it reconciles. It is a guess until the server
	// has confirmed it.
	Kind kube.Kind
	// FieldManager is the name under which it writes.
	FieldManager string
	// Synced is set once it has seen all objects.
	Synced bool
	// Waiting says what is missing until Synced is set. After that it names a
	// kind whose watches are all stale, unless the controller allows that.
	// Otherwise it is "".
	Waiting string

	// Informers are all that it uses. Those of its own kind come first.
	Informers []Informer
	// InformersOnly is set for informers without a queue. Of the fields below,
	// only Unobserved and AwaitsElection then apply.
	InformersOnly bool
	// Unobserved are controllers of the process that observers do not see.
	Unobserved []Unobserved

	// Replicas is the state of the leader election. It has no Leases if there
	// is none. After this process has acquired a Lease, and until its caches
	// are known to be current, the Lease is not Working and has the reason
	// CatchingUp.
	Replicas membership.Status
	// AwaitsElection is set if the controller has not started only because this
	// process is not the leader in an election that Hark does not run, such as
	// controller-runtime's. Synced is then false, and it is not known whether
	// there is a leader.
	AwaitsElection bool

	// ForeignQueue is set if another library fills the queue and runs the
	// workers. Informers then lacks the controller's other watches, and Looping
	// and Fights are not known. Causes say what has changed since the last
	// reconcile, which need not have triggered this one.
	ForeignQueue bool
	// LengthOnly is set if a ForeignQueue tells nothing but its length: neither
	// which keys wait, nor since when, nor in which class.
	LengthOnly bool
	// Queue holds the statistics of the workqueue.
	Queue workqueue.Stats

	// Counts are those of the reconciles that have ended.
	Counts workqueue.Counts
	// Workers is the limit of concurrent reconciles. Running holds the start
	// time of each current one.
	Workers int
	Running []time.Time
	// Stuck is the number of current reconciles that are stuck: see
	// workqueue.Running.
	Stuck int
	// AllBusySince is set if all workers are busy and none has finished for 30
	// seconds: see workqueue.PoolStats.
	AllBusySince time.Time
	// Looping is the number of keys that are slowed down for a hot loop. It
	// counts up to 1,000.
	Looping int
	// Fights lists up to 1,000 fights that were active in the last minute, the
	// oldest first.
	Fights []Fight
}

// Unobserved is a controller of which only the numbers of its reconciles are known.
type Unobserved struct {
	Name           string
	Runs, Failures int
}

// Fight describes an object whose reconcile makes the same change again and
// again, because another writer keeps undoing it.
type Fight struct {
	Key watch.Key
	// Since is when the controller noticed it.
	Since time.Time
	// Change is the newest change that the key has made.
	Change Cause
	// Writer is the field manager of the other writer, or "" if that is not known.
	Writer string
}

// Informer is the state of one informer.
type Informer struct {
	// Name states the kind and the selection: "deployments.apps in all namespaces
	// (apps/v1)".
	Name    string
	Kind    kube.Kind
	Options listwatch.Options
	informer.Status
	// All iterates over the objects in its store. It may be nil.
	All iter.Seq[*wire.Object] `json:"-"`
}

// IsMissingOptional reports whether the server lacks the informer's optional
// kind. That is not a failure.
func (i *Informer) IsMissingOptional() bool {
	reason := i.Reflector.Reason
	return i.Options.Optional && reason != nil && reason.Type == watch.ErrorNotFound
}

// State is the state of a key.
type State string

// The states of a key.
const (
	Running State = "running"
	Queued  State = "queued"
	// A Retrying key has failed, and waits for its next try.
	Retrying State = "retrying"
	// A Parked key has failed, and is not tried again until its object or a
	// related one changes.
	Parked State = "parked"
	// A Scheduled key will be queued later.
	Scheduled State = "scheduled"
	// A Waiting key has made a read that a cache could not answer.
	// KeyStatus.Error says why.
	Waiting State = "waiting"
	// A Skipped key was never queued, because a filter dropped all its changes.
	Skipped State = "skipped"
	// A key is Elsewhere if this process does not work on it.
	Elsewhere State = "elsewhere"

	// The other states occur only with a Status.ForeignQueue. They do not say
	// whether the key is queued.
	Unreconciled State = "unreconciled" // no reconcile of the object has begun in this process
	Outdated     State = "outdated"     // the object has changed since its last reconcile began
)

// KeyStatus is a key and its state.
type KeyStatus struct {
	Key   watch.Key
	State State
	// Since is when the State began, or zero.
	Since time.Time

	// Class and Lane decide its place in the queue.
	Class workqueue.Class
	Lane  string
	// Wait is how much longer a Queued key is expected to wait. It is 0 until a
	// reconcile has ended, and while all workers are stuck.
	Wait time.Duration

	// Failing is set from a failure until the next success, whatever the State.
	Failing bool
	// Tries is the number of reconciles since the last success. Error is that
	// of the last one.
	Tries int
	Error string
	// Next is when a key that is Retrying or Scheduled is queued. With Limited
	// that time has passed, and the key waits for the limit of all retries.
	Next    time.Time
	Limited bool

	// Stuck and Stack are those of workqueue.Running, for a Running key. A
	// Retrying key has the Stack of its panic.
	Stuck bool
	Stack string
	// Cause is the newest cause of the current or the next reconcile, or nil.
	Cause *Cause
	// Holder is the other process that holds the Lease of a key that is
	// Elsewhere, or "".
	Holder string
	// Loop is nil unless the key is in a hot loop, and so slowed down.
	Loop *workqueue.Loop
}

// WaitingFor says why a controller with these informers is not synced.
func WaitingFor(informers []Informer) string {
	if len(informers) == 0 {
		return "waiting for the kinds that it watches"
	}

	waiting := "handling the existing objects"
	for _, i := range informers {
		if i.Reflector.Synced {
			continue
		}
		waiting = "waiting for the first list of " + i.Name

		// An informer that fails explains more than one that is merely slow.
		if i.Reflector.Reason != nil {
			return fmt.Sprintf("%s: %v", waiting, i.Reflector.Reason)
		}
	}
	return waiting
}
