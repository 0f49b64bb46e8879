// Package telemetry is the interface between a controller and its observers:
// the dashboard, the metrics and the traces. A controller calls their Hooks,
// and they ask it for its Status. So neither side imports the other.
//
// There are three kinds of controller:
//
//   - those of a hark.Manager
//   - that of the command "hark run", which runs a script for each reconcile
//   - those of controller-runtime that package harkctrl wraps. Their queue and
//     workers are not Hark's, so less is known about them. They are said to
//     have a foreign queue: see Status.ForeignQueue.
//
// Users see an Observer only as the opaque observe.Observer.
package telemetry

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// ErrNotWorking means that a key cannot be queued, because this process is not
// the leader for it. The error of Controller.Requeue may wrap it, but never with a
// foreign queue, whose election Hark does not run.
var ErrNotWorking = errors.New("this process does not work on the key")

// Observer observes controllers. One Observer may serve several of them.
type Observer interface {
	// Attach is called once for each controller, when that is created.
	Attach(Controller) Hooks
}

// ObserverFunc lets a function serve as an Observer.
type ObserverFunc func(Controller) Hooks

// Attach implements Observer.
func (f ObserverFunc) Attach(c Controller) Hooks { return f(c) }

// Public wraps o in the opaque value that users pass around as an
// observe.Observer. Attach unwraps it again.
func Public(o Observer) opaque.Handle[Observer] { return opaque.Wrap(o) }

// Attach attaches a public observe.Observer to a controller. A program may pass
// a nil pointer for an observer that it has turned off, which gets no hooks.
func Attach(public opaque.Wrapper[Observer], c Controller) Hooks {
	if public == nil || reflect.ValueOf(public).IsZero() {
		return Hooks{}
	}
	return opaque.Unwrap(public).Attach(c)
}

// Hooks are the functions that a controller calls, in the style of
// httptrace.ClientTrace. Each may be nil. They must be safe for concurrent use
// and must not panic.
//
// The controller holds no lock during a call. A hook that blocks stops the
// worker or event handler that called it, but does not keep the controller from
// noticing the loss of a Lease, or from releasing it.
type Hooks struct {
	// Run is called in a goroutine of its own. ctx ends when the controller
	// stops, and Run must then return, because the controller waits for it. With
	// Hark's own queue, ctx ends only after the controller has stopped waiting
	// for its reconciles.
	Run func(ctx context.Context)

	// Connected is called with the client of each informer that the controller
	// gets, so it may see the same client several times.
	Connected func(*kube.Client)

	// Changed is called for each change of a watched object, whether or not a
	// filter drops it. The events of a first list or a resync are not changes:
	// see Cause.IsChange. It runs in the event handler, so it must be quick.
	Changed func(Cause)

	// Filtered is called when a filter has dropped an event of an object of the
	// kind that the controller reconciles. It is not called with a foreign queue.
	Filtered func(Cause)

	// Started is called before a reconcile. It returns the context for the
	// reconcile, which is ctx or derived from it.
	Started func(ctx context.Context, r *Reconcile) context.Context

	// Ended is called once for each Started, with the reconcile's context. The
	// calls for one key are in order. It is also called for a reconcile that was
	// skipped or has to wait for a cache: see Reconcile.IsCounted.
	Ended func(ctx context.Context, r *Reconcile)
}

// Controller is a controller as observers see it. Its methods are safe for
// concurrent use.
type Controller interface {
	// Status returns the current state. Its cost does not grow with the number
	// of keys.
	Status() Status

	// Keys returns the state of each object that has one of the States. That
	// leaves out the objects for which this process is the leader and has nothing
	// to do. Queued objects are in the order in which they are expected to run.
	Keys() []KeyStatus

	// Objects iterates over the keys of the cached objects of the kind that the
	// controller reconciles.
	Objects(yield func(watch.Key) bool)

	// Object returns the newest cached version of one of these objects, and
	// whether there is one.
	Object(watch.Key) (*wire.Object, bool)

	// Requeue queues an object ahead of all others. In a foreign queue, the
	// object waits for its turn. Requeue returns an error if it cannot queue the
	// object, for example because the controller has not started, or because this
	// process is not the leader for it: see ErrNotWorking.
	Requeue(watch.Key) error
}

// ReadTracker is implemented by a Controller that can remember what each
// reconcile has read from the cache, in order to reconcile the key again when
// the result changes: see hark.Reads.
type ReadTracker interface {
	// Reads returns the Gets and Lists that are remembered for a key, sorted.
	Reads(watch.Key) []Read

	// MissingObjects returns the keys that have asked for an object which does
	// not exist, each with the first such Get. Its cost grows with the number of
	// reads.
	MissingObjects() map[watch.Key]Read
}

// Read is a Get or a List that a reconcile has made.
type Read struct {
	Kind *kube.Kind

	// Key names the object of a Get. For a List, only its namespace is set, and
	// "" means all namespaces.
	Key watch.Key

	// IsList is set for a List, and false for a Get.
	IsList bool

	// Selector describes the conditions of a List other than the namespace, such
	// as "app=web, owner=UID". If Secrets are listed by an index, the value that
	// was looked up may be secret itself, so it is replaced by REDACTED.
	Selector string

	// IsEmpty is set if the read would find nothing in the cache now. It is not
	// set if the cache cannot tell.
	IsEmpty bool
}

// Reconcile is one call of the user's function. Observers must not modify it.
type Reconcile struct {
	// Attempt holds the key as its Item. Until the reconcile ends, only the
	// fields that workqueue.AttemptOf returns are set. The values of the Secrets
	// that the reconcile has read are removed from the text of Err, as a best
	// effort: see Secrets.
	workqueue.Attempt[watch.Key]

	// Kind is the kind of the key's object.
	Kind *kube.Kind

	// Object is the object that is reconciled. If it is nil, Absence says why.
	Object  *wire.Object
	Absence Absence

	// Last is the last known state of an absent object, or nil. It is set when a
	// controller with a finalizer cleans up after the object, which then counts
	// as Deleted even if it is still terminating. It is also set when "hark run"
	// tells its script that the object was removed.
	Last *wire.Object

	// Causes holds the causes since the last success, the oldest first. Their
	// number is limited, and report.AppendCauses merges further ones into the
	// last.
	Causes []Cause
}

// IsCounted reports whether a reconcile that has ended is in Status.Counts. It
// is false for the outcomes workqueue.Skipped and workqueue.Waiting, whose
// errors are not failures.
func (r *Reconcile) IsCounted() bool { return r.Outcome.IsCounted() }

// Absence says why a reconcile has no object. Its zero value, Present, means
// that the object is not absent.
type Absence uint8

const (
	// Present means that the key has an object.
	Present Absence = iota
	// NotFound means that the cache has no such object. It may be deleted,
	// outside of the selectors, or so new that the cache does not have it yet.
	NotFound
	// Deleted means that the object was deleted. A new object may have its name.
	Deleted
	// Unselected means that the object exists, but the controller's selectors no
	// longer match it. A watch reports that like a deletion, and only "hark run"
	// asks the server which of the two has happened.
	Unselected
)

// String returns present, not found, deleted or unselected.
func (a Absence) String() string {
	return map[Absence]string{
		Present:    "present",
		NotFound:   "not found",
		Deleted:    "deleted",
		Unselected: "unselected",
	}[a]
}

// Reason is the type of a Cause.
type Reason string

// These reasons come from the events of an informer. CauseOf converts the name
// of a watch.Cause, so the strings must equal those of watch.Cause.String.
const (
	ReasonInitial Reason = "initial" // the object was in the first list
	ReasonWatch   Reason = "watch"   // the watch has delivered a change
	ReasonRelist  Reason = "relist"  // a list has shown a change that the watch missed
	ReasonResync  Reason = "resync"  // a periodic resync, without a change
	ReasonScope   Reason = "scope"   // a namespace has entered or left the cache
)

// These reasons come from the controller.
const (
	// ReasonTakeover means that this process has acquired a Lease. Another
	// process may have handled the change already.
	ReasonTakeover Reason = "takeover"
	// ReasonRequeueAll means that all keys are reconciled, because a change
	// could not be mapped to its keys, or an optional kind has come or gone. It is
	// also the reason for a key that the retry of a failed mapping has found.
	ReasonRequeueAll Reason = "requeue-all"
	// ReasonRequeue is the fallback for a key that comes out of Hark's queue
	// without a recorded cause. Usually the last reconcile has returned
	// RequeueAfter. A call of Controller.Requeue yields ReasonProgram instead.
	ReasonRequeue Reason = "requeue"
	// ReasonProgram means that the program or a person has asked for the
	// reconcile, through Enqueue or Unpark of a hark.Controller, or through
	// Controller.Requeue.
	ReasonProgram Reason = "program"
	// ReasonOther is the fallback for a foreign queue, which does not say why it
	// has a key. It means that no change is known since the last reconcile.
	ReasonOther Reason = "other"
)

// Cause is a reason for a reconcile, such as the change of an object.
type Cause struct {
	Reason Reason

	// Received is when the informer received the change, and Queued is when the
	// change reached the controller. Both are zero if the cause was inferred
	// afterwards, as for a foreign queue.
	Received, Queued time.Time

	// Merged is the number of earlier causes that were merged into this one.
	Merged int

	// WasTried is set if an earlier reconcile had this cause too, but failed or
	// was interrupted.
	WasTried bool

	// IsViaRead is set if the key was queued because an earlier reconcile of it
	// has read the changed object: see ReadTracker.
	IsViaRead bool

	// Kind, Key and Type describe the changed object. They are zero without one.
	Kind *kube.Kind
	Key  watch.Key
	Type watch.EventType

	// Old and New are the object before and after the change. Old is nil for an
	// addition, and New for a deletion. Both are nil if the controller has
	// dropped them to save memory, because too many changes wait.
	Old, New *wire.Object
}

// IsChange reports whether an object was created, updated or deleted on the
// server. It is false for events that only present an unchanged object, such as
// those of the first list or a resync.
func (c *Cause) IsChange() bool { return c.Reason == ReasonWatch || c.Reason == ReasonRelist }

// CauseOf returns the cause for an event. It sets Queued to the current time,
// so call it when the event reaches the controller.
func CauseOf(kind *kube.Kind, e informer.Event) Cause {
	return Cause{
		Reason:   Reason(e.Cause.String()),
		Received: e.Received,
		Queued:   time.Now(),
		Merged:   e.Merged,
		Kind:     kind,
		Key:      e.Key,
		Type:     e.Type,
		Old:      e.Old,
		New:      e.New,
	}
}
