// Package telemetry is the interface between a controller and its observers: the
// dashboard, the metrics and the traces. A controller calls their Hooks, and they
// ask it for its Status. So neither side imports the other.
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
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// ErrNotWorking is wrapped by the error of Controller.Requeue if this process is
// not the leader for the key.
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

// Public returns o as a value that implements observe.Observer.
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
// worker or handler that called it. It delays neither the loss nor the release
// of a Lease.
type Hooks struct {
	// Run runs beside the controller. It must return when ctx ends, after the
	// last reconcile.
	Run func(ctx context.Context)
	// Connected is called with the client of each informer that the controller gets.
	Connected func(*kube.Client)
	// Changed is called for each change of a watched object, before any filter.
	// It is not called for a first list or a resync. It runs in the event
	// handler, so it must be quick.
	Changed func(Cause)
	// Filtered is called when a filter has dropped an event of one of the
	// controller's own objects.
	Filtered func(Cause)
	// Started is called before a reconcile. It returns ctx, or a context
	// derived from it.
	Started func(ctx context.Context, r *Reconcile) context.Context
	// Ended is called once for each Started, with the reconcile's context. The
	// calls for one key are in order. The Outcome may also be Skipped or
	// Waiting, and neither is a failure.
	Ended func(ctx context.Context, r *Reconcile)
}

// Controller is a controller as observers see it. Its methods are safe for
// concurrent use.
type Controller interface {
	// Status returns the current state. Its cost does not grow with the number
	// of keys.
	Status() Status
	// Keys returns the state of each object, except for the idle ones that this
	// process is responsible for. Queued objects are in the order in which they
	// are expected to run.
	Keys() []KeyStatus
	// Objects iterates over the keys of all objects of the controller's own kind.
	Objects(yield func(watch.Key) bool)
	// Object returns the newest version of such an object, and whether the
	// controller has it.
	Object(watch.Key) (*wire.Object, bool)
	// Requeue reconciles an object before all others, or in its turn with a
	// Status.ForeignQueue. It returns an error if it cannot, for example because
	// this process is not the leader for it, or the controller has not started.
	Requeue(watch.Key) error
}

// ReadTracker is an optional interface of Controller.
type ReadTracker interface {
	// Reads returns the Gets and Lists whose results requeue an object when
	// they change, sorted: see hark.Reads.
	Reads(watch.Key) []Read
	// MissingObjects returns the keys that depend on an object which does not
	// exist, each with the first of these Gets. Its cost grows with the number
	// of reads.
	MissingObjects() map[watch.Key]Read
}

// Read is a Get or a List that a reconcile has made.
type Read struct {
	Kind *kube.Kind
	// Key names the object of a Get. For a List, only its namespace is set, and
	// "" means all namespaces.
	Key  watch.Key
	List bool
	// Selector describes the other terms of a List: "app=web, owner=UID". It
	// hides the values in indexes of Secrets.
	Selector string
	// IsEmpty is set if the cache has no such object now, or none for a List.
	// It is not set if the cache cannot tell.
	IsEmpty bool
}

// Reconcile is one call of the user's function. Observers must not modify it.
type Reconcile struct {
	// Attempt holds the key as its Item. Until the reconcile ends, only the
	// fields that workqueue.AttemptOf returns are set. The text of Err hides the
	// values of Secrets, as a best effort.
	workqueue.Attempt[watch.Key]
	Kind *kube.Kind
	// Object is nil unless Absence is Present.
	Object  *wire.Object
	Absence Absence
	// Last is the object of a cleanup, or for "hark run" the last known state
	// of a removed object.
	Last *wire.Object
	// Causes holds up to eight causes since the last success, the oldest first.
	// Further ones are merged into the last.
	Causes []Cause
}

// IsCounted reports whether a reconcile that has ended is in Status.Counts. It
// is false for Skipped and Waiting, whose errors are not failures.
func (r *Reconcile) IsCounted() bool { return r.Outcome.IsCounted() }

// Absence says why a reconcile has no object.
type Absence uint8

const (
	// Present: the key has an object.
	Present Absence = iota
	// NotFound: the cache has no such object. It may be deleted, outside of the
	// selectors, or so new that the cache does not have it yet.
	NotFound
	// Deleted: the object was deleted. A new object may have its name.
	Deleted
	// Unselected: the object exists, but the controller's selectors no longer
	// match it. Only "hark run" asks the server about that.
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

// The first five reasons are those of watch.Cause.
const (
	ReasonInitial Reason = "initial"
	ReasonWatch   Reason = "watch"
	ReasonRelist  Reason = "relist"
	ReasonResync  Reason = "resync"

	// ReasonScope means that a namespace has entered or left the cache.
	ReasonScope Reason = "scope"
	// ReasonTakeover means that this process has acquired a Lease. Another
	// process may have handled the change already.
	ReasonTakeover Reason = "takeover"
	// ReasonRequeueAll means that all keys are reconciled, because a change
	// could not be mapped to its keys, or an optional kind has come or gone.
	ReasonRequeueAll Reason = "requeue-all"
	// ReasonRequeue means that the last reconcile returned RequeueAfter.
	ReasonRequeue Reason = "requeue"
	// ReasonProgram means that Enqueue, Unpark or Requeue was called.
	ReasonProgram Reason = "program"
	// ReasonOther means that no change is known: see Status.ForeignQueue.
	ReasonOther Reason = "other"
)

// Cause is a reason for a reconcile, such as the change of an object.
type Cause struct {
	Reason Reason
	// Received is when the informer received the change, and Queued is when it
	// reached the controller.
	Received, Queued time.Time
	// Merged is the number of earlier causes that were merged into this one.
	Merged int
	// Tried is set if an earlier, failed reconcile had this cause too.
	Tried bool
	// Read is set if the key runs because it has read the changed object: see
	// hark.Reads.
	Read bool

	// Kind, Key and Type describe the changed object. They are zero without one.
	Kind *kube.Kind
	Key  watch.Key
	Type watch.EventType
	// Old and New are the object before and after the change. Old is nil for an
	// addition, and New for a deletion. Both are nil if the controller has
	// dropped them because too many changes wait.
	Old, New *wire.Object
}

// IsChange reports whether the cause is a change that happened while the
// controller worked.
func (c *Cause) IsChange() bool { return c.Reason == ReasonWatch || c.Reason == ReasonRelist }

// CauseOf returns the cause for an event.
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
