package telemetry

import (
	"fmt"
	"iter"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Status is the state of a controller at one moment. Observers poll it through
// Controller.Status, for example on each scrape of the metrics.
type Status struct {
	// Name of the controller, and of its event handlers.
	Name string
	// Host names the cluster of the controller and its Informers, as HostOf does. It
	// may be "" in a program that can have only one cluster.
	Host string
	// Kind of the objects that it reconciles. It may be zero until the controller
	// runs, and is then a guess until the server has confirmed it.
	Kind kube.Kind
	// FieldManager is the name under which the controller writes.
	FieldManager string
	// Synced is set once the controller has seen all existing objects.
	Synced bool
	// Waiting says what keeps the controller from working, or is "". Until Synced
	// is set, that is a first list or the like. Later it is the first list of a kind
	// that did not hold up the start, or a kind whose watches have all stopped
	// following the server, unless the controller may work with a stale cache.
	Waiting string
	// Stopping is set once the controller has been asked to stop. Its running
	// reconciles go on for a while, but the keys in its queue must not be expected
	// to run.
	Stopping bool

	// RunsProgram is set if a reconcile runs an external program, as in "hark run".
	RunsProgram bool
	// DryRun is set if a reconcile only says what it would do, so that its success
	// does not mean that any work was done.
	DryRun bool

	// Informers are the informers that the controller uses. Those of the kind
	// that it reconciles come first.
	Informers []Informer
	// InformersOnly is set if the status describes a cache without a queue or
	// workers, such as that of a controller-runtime manager. Of the fields below,
	// only Unobserved and AwaitsElection then apply.
	InformersOnly bool
	// Unobserved lists the controllers of the process to which no observer is
	// attached, because harkctrl does not wrap them.
	Unobserved []Unobserved

	// Replicas is the state of the leader election. It has no Leases if there is
	// no election. A controller that has just got a Lease first brings its caches
	// up to date. Meanwhile that Lease is shown as not Working, with
	// membership.ReasonCatchingUp.
	Replicas membership.Status
	// AwaitsElection is set if the controller has not started only because this
	// process is not the leader in an election that Hark does not run, such as
	// controller-runtime's. Synced is then false, and it is not known whether
	// there is a leader.
	AwaitsElection bool

	// ForeignQueue is set if another library, such as controller-runtime, fills
	// the queue and runs the workers. Hark then sees less. Informers lacks the
	// watches that only the other library knows, and Looping and Fights are
	// empty. Reconcile.Causes says what has changed since the last reconcile,
	// which need not be what has triggered this one.
	ForeignQueue bool
	// LengthOnly is set if a ForeignQueue tells nothing but its length: neither
	// which keys wait, nor since when, nor with which priority.
	LengthOnly bool
	// Queue holds the statistics of the workqueue.
	Queue workqueue.Stats

	// Counts are those of the reconciles that have ended.
	Counts workqueue.Counts
	// Workers is the limit of concurrent reconciles.
	Workers int
	// Running holds the start time of each reconcile in progress.
	Running []time.Time
	// Stuck is the number of reconciles in progress that seem to hang. Package
	// stuck defines when that is.
	Stuck int
	// AllBusySince is zero unless all workers are busy and none has finished for
	// a while: see workqueue.PoolStats.
	AllBusySince time.Time
	// Looping is the number of keys that are slowed down for a hot loop, in which
	// the writes of each reconcile trigger the next one. It counts up to 1,000.
	Looping int
	// Fights lists up to 1,000 fights that were active in the last minute, the
	// oldest first.
	Fights []Fight
}

// Unobserved is a controller without observers, of which only the numbers of
// reconciles and of failures are known.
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
	// Kind and Object name the object that the key's reconcile keeps changing.
	Kind   *kube.Kind
	Object watch.Key
	// Field is the path of the first field that it changes. It is "" if the
	// reconcile creates or deletes the object.
	Field string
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

// IsMissingOptional reports whether the informer's kind is marked as optional,
// and the server does not have it. Its requests then fail, but that is expected
// until the CRD is installed.
func (i *Informer) IsMissingOptional() bool {
	reason := i.Reflector.Reason
	return i.Options.Optional && reason != nil && reason.Type == watcherr.NotFound
}

// State says what a controller is doing with a key. A key with nothing to do
// has no State.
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
	// An Abandoned key has work that has failed or was lost, and that is not tried
	// again, typically because its object is gone.
	Abandoned State = "abandoned"
	// A Skipped key was never queued, because a filter dropped all its changes.
	Skipped State = "skipped"
	// FilterFailed means that the newest change of the object got no reconcile,
	// because a filter could not judge it. KeyStatus.Error says why.
	FilterFailed State = "filter-failed"
	// An Unfinished key has work that this process leaves undone, because it is
	// stopping or hands its Lease over.
	Unfinished State = "unfinished"
	// A key is Elsewhere if this process is not the leader for it.
	Elsewhere State = "elsewhere"

	// The other states occur only with a Status.ForeignQueue. They are inferred
	// from the versions of the object, and do not say whether the key is queued.
	Unreconciled State = "unreconciled" // no reconcile of the object has begun in this process
	Outdated     State = "outdated"     // the object has changed since its last reconcile began
)

// KeyStatus is a key and its state.
type KeyStatus struct {
	Key   watch.Key
	State State
	// Since is when the State began, or zero.
	Since time.Time

	// Class is the key's priority in the queue.
	Class workqueue.Class
	// Lane is the group of keys, such as a namespace, that the key belongs to.
	// The queue shares the workers fairly among the lanes.
	Lane string
	// Wait is how much longer a Queued key is expected to wait. It is 0 until a
	// reconcile has ended, and while all workers are stuck.
	Wait time.Duration

	// Failing is set from a failure until the next success, whatever the State.
	Failing bool
	// NotReady is set in place of Failing if the last reconcile has only asked for a
	// retry, with workqueue.ErrAgain.
	NotReady bool
	// Tries counts the reconciles of the current series of failures, as
	// workqueue.Attempt.Tries does.
	Tries int
	// Error is the text of the last reconcile's error, or "".
	Error string
	// Next is when a delayed key, such as one that is Retrying or Scheduled, is
	// due to be queued. It is zero for other keys.
	Next time.Time
	// Limited is set if Next has passed, but the retry still waits for the rate
	// limit that all retries share: see workqueue.Options.RetryLimit.
	Limited bool

	// Stuck is set if the key is Running, and its reconcile seems to hang.
	Stuck bool
	// Stack shows where the reconcile of a Running key hangs, or where that of a
	// Retrying key has panicked. It is "" if there is nothing to show.
	Stack string
	// Cause is the newest cause of the current or the next reconcile, or nil.
	Cause *Cause
	// Holder is the other process that holds the Lease of a key that is
	// Elsewhere, or "".
	Holder string
	// Loop is nil unless the key is slowed down for a hot loop: see
	// Status.Looping.
	Loop *workqueue.Loop
}

// WaitingFor returns the Status.Waiting of a controller that has these
// informers and is not synced yet.
func WaitingFor(informers []Informer) string {
	if len(informers) == 0 {
		return "waiting for the kinds that it watches"
	}

	waiting := "handling the existing objects"
	for _, i := range informers {
		if i.Reflector.Synced {
			continue
		}
		if i.IsScopeUnset {
			return scope.WaitingForSet
		}
		waiting = "waiting for the first list of " + i.Name

		// An informer that fails explains more than one that is merely slow.
		if i.Reflector.Reason != nil {
			return fmt.Sprintf("%s: %v", waiting, i.Reflector.Reason)
		}
	}
	return waiting
}
