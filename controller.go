package hark

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/redact"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Key is the namespace and name of an object: see watch.Key.
type Key = watch.Key

// Result of a successful reconcile. RequeueAfter asks for another one later.
type Result = workqueue.Result

// Permanent marks an error that a retry cannot cure. The key is parked: it is reconciled again when
// its object or a related one changes, or when Unpark is called.
func Permanent(err error) error { return workqueue.Permanent(err) }

// Reconcile brings the cluster to the state that an object describes.
//
// object is the newest version. Reconcile may modify it unless Options.ReadOnly is set. If it is nil,
// LastState says why: nil alone does not mean deleted. c has the objects of all kinds that the
// controller watches. Reconciles of one key never overlap. After an error or a panic the key is
// retried with a growing pause.
type Reconcile[T any] func(ctx context.Context, c *Cache, k Key, object *T) (Result, error)

// The results of LastState: see observe.Absence.
const (
	Present    = observe.Present
	NotFound   = observe.NotFound
	Deleted    = observe.Deleted
	Unselected = observe.Unselected
)

// LastState says why Reconcile has got no object. For Deleted and Unselected, last is the last known
// state, with its UID. If that state cannot be decoded, last has only the metadata. c is the
// argument of Reconcile. LastState panics if T is not the controller's type.
//
// A retry gets the same last state, also if a new object has the name by then. The new object waits until
// that reconcile has succeeded or is parked. When it has waited for a minute, the next failure is logged as
// final. It does not wait for a RequeueAfter.
//
// After a crash, only Options.Finalizer guarantees that a deletion is reconciled.
func LastState[T any](c *Cache) (last *T, why observe.Absence) {
	if c.last != nil {
		last = c.last.(*T)
	}
	return last, c.absence
}

// Options of a Controller for objects of the Go type T, such as appsv1.Deployment.
// Reconcile is required.
type Options[T any] struct {
	// Name for logs, errors and metrics; "" means the Go type's name.
	Name string
	// Namespaces to watch; none means all. Each has its own watch, so Roles in them are enough.
	Namespaces []string
	// LabelSelector and FieldSelector in the API's text form; "" selects all. An object that leaves
	// the selection is reconciled once more, as Unselected. To tell that from a deletion, the
	// controller sends one request before each reconcile without an object.
	LabelSelector string
	FieldSelector string
	// GVK is needed for types that the client's scheme does not have, such as
	// unstructured.Unstructured.
	GVK schema.GroupVersionKind
	// Reconcile is called for each key that has changed. It is required.
	Reconcile Reconcile[T]
	// Finalizer is a name such as "example.com/dns" that no other controller uses; "" means none. The
	// controller adds it to each object before the first reconcile, and needs the right to patch. Reconcile
	// then gets only living objects, and never nil. See docs/finalizers.md.
	Finalizer string
	// Cleanup is required with Finalizer. It gets an object whose deletion has begun, or that has left the
	// selectors: LastState says which. It is retried like Reconcile, and may be repeated after a success.
	// The controller removes the finalizer when Cleanup returns no error and no RequeueAfter.
	Cleanup Reconcile[T]
	// Filter reports whether an update leads to a reconcile. Nil means that every update does. It
	// must not modify the objects. Creation and deletion always lead to one, and so does the
	// update that sets deletionTimestamp. See GenerationChanged.
	Filter func(old, new *T) bool
	// Watches are further kinds to watch and to read: see Owns and Watches.
	Watches []Watch
	// Indexes find objects of any watched kind by a value: see IndexField.
	Indexes []Index
	// Resync is the interval at which every object is reconciled again, unless it fails. It causes
	// no requests. 0 means never.
	Resync time.Duration
	// MaxPending bounds the events that wait for a slow filter or mapping: see
	// informer.HandlerOptions. At the bound all keys are reconciled, so no change is lost.
	MaxPending int
	// Backoff after failures; the zero value is 10 ms, doubled up to 1000 s.
	Backoff workqueue.Backoff
	// Workers, Timeout and MaxTries are those of workqueue.PoolOptions.
	Workers  int
	Timeout  time.Duration
	MaxTries int
	// DrainTimeout limits the work after the context of Run has ended. 0 means 30 s, and a negative
	// value interrupts it at once.
	DrainTimeout time.Duration
	// DropManagedFields removes metadata.managedFields from the objects of all watched kinds, which
	// saves memory. client-go's Extract functions need them, and so does the dashboard to name writers.
	DropManagedFields bool
	// ReadOnly promises that Reconcile does not modify objects. Then each version is decoded
	// once for all readers: see kube.View.
	ReadOnly bool
	// Replicas divides the keys among several processes, or lets one of them work while the
	// others stand by. Nil means that this process works alone. Run also runs the Elector.
	// Controllers that share one must be passed to the same Run.
	Replicas *replicas.Elector
	// Factory shares the controller's informers with its other users. It must have the same client. Run
	// starts only the informers that the controller needs, and they run while they have a user. Nil means
	// one factory for the controllers of a Run, with the Logger of the first.
	Factory *informer.Factory
	// Observers, such as a dashboard, metrics or traces. Controllers may share them.
	Observers []observe.Observer
	// Logger for changes of state and failures; nil means slog.Default().
	Logger *slog.Logger
}

// Controller watches objects of type T and calls Reconcile for each key that has changed. Its
// methods are safe for concurrent use. Only Run blocks.
type Controller[T any] struct {
	runner    untypedController
	reconcile Reconcile[T]
	cleanup   Reconcile[T] // may be nil
}

// New returns a controller. It does nothing before Run. New panics if Reconcile is missing, if only one of
// Finalizer and Cleanup is set, if an index is given twice or for a type that is not watched, or if one Go
// type is watched both with and without a GVK.
func New[T any](client *kube.Client, o Options[T]) *Controller[T] {
	if o.Reconcile == nil {
		panic("hark: Options.Reconcile is missing")
	}
	if (o.Finalizer == "") != (o.Cleanup == nil) {
		panic("hark: Options.Finalizer and Options.Cleanup need each other")
	}
	c := &Controller[T]{reconcile: o.Reconcile, cleanup: o.Cleanup}
	r := &c.runner
	r.name, r.client, r.elector = cmp.Or(o.Name, reflect.TypeFor[T]().Name()), client, o.Replicas
	r.logger = cmp.Or(o.Logger, slog.Default())
	if o.Factory != nil {
		r.factory = factory.Of(o.Factory)
	}
	r.log = r.logger.With("controller", r.name)
	r.cache = newCache(r.name, &o)
	r.cache.log, r.finalizer = r.log, o.Finalizer

	loops := controller.LoopOptions{Named: true}
	loops.FieldManager, _, _ = strings.Cut(client.Config().UserAgent, "/")
	if len(o.Observers) > 0 {
		loops.Runs, loops.Window = 10, time.Minute
	}
	r.core = controller.New(controller.Options{
		Name: r.name, Reconcile: c.decodeAndReconcile, OnEnd: r.logReconcile, Finalizer: o.Finalizer, Validate: checkDecodable[T],
		OnProblem: func(what string, err error) { r.log.Warn(what, "error", err) },
		Workers:   o.Workers, Timeout: o.Timeout, MaxTries: o.MaxTries, DrainTimeout: cmp.Or(o.DrainTimeout, 30*time.Second),
		Backoff: o.Backoff, Resync: o.Resync, MaxPending: o.MaxPending, Replicas: o.Replicas, InPartition: client.InPartition, Loops: loops,
	})
	for _, observer := range o.Observers {
		r.core.Attach(observer, "")
	}
	return c
}

// checkDecodable keeps the finalizer from an object that could not be cleaned up.
func checkDecodable[T any](r *controller.Reconcile) error {
	if err := r.Kind.Decode(r.Object, new(T)); err != nil {
		return Permanent(err)
	}
	return nil
}

func (c *Controller[T]) decodeAndReconcile(ctx context.Context, r *controller.Reconcile) (Result, error) {
	cache := *c.runner.cache
	cache.secrets, cache.absence, cache.key = &r.Secrets, r.Absence, &r.Item
	raw := cmp.Or(r.Object, r.Last)
	if raw == nil {
		return c.reconcile(ctx, &cache, r.Item, nil)
	}
	state, err := decode[T](&cache, cache.kinds[0], raw)
	if r.Object == nil && c.cleanup == nil {
		if err != nil { // the removal still counts
			state = decodeMetadata[T](raw)
		}
		cache.last = state
		return c.reconcile(ctx, &cache, r.Item, nil)
	}
	if err != nil {
		return Result{}, Permanent(err) // a change of the object wakes the key
	}
	if redact.Applies(r.Kind.GVK.Group, r.Kind.GVK.Kind) {
		defer func() {
			modified, _ := kube.Encode(state) // nil after an error
			r.Secrets.Add(r.Kind, modified)
		}()
	}
	if r.Object == nil {
		cache.last = state
		return c.cleanup(ctx, &cache, r.Item, state)
	}
	return c.reconcile(ctx, &cache, r.Item, state)
}

// Run runs this controller alone: see the function Run, also for the errors.
func (c *Controller[T]) Run(ctx context.Context) error { return Run(ctx, c) }

func (c *Controller[T]) untyped() *untypedController { return &c.runner }

// Name returns Options.Name, or the name of the Go type.
func (c *Controller[T]) Name() string { return c.runner.name }

// Cache returns the objects of all kinds that the controller watches, for use outside of Reconcile.
func (c *Controller[T]) Cache() *Cache { return c.runner.cache }

// Synced is closed when the cache is complete.
func (c *Controller[T]) Synced() <-chan struct{} { return c.runner.core.Synced() }

// ErrNotWorking is wrapped by the error of Enqueue if this process stands by for the key, or stops.
var ErrNotWorking = controller.ErrNotWorking

// Enqueue reconciles a key, after a delay if that is positive. It does not pass the key to another
// process, and skips a key whose object exists but does not match the selectors. With a Finalizer it
// skips all keys without an object.
// The error wraps ErrNotWorking, ErrOutsideSelection, or before Synced ErrNotSynced.
func (c *Controller[T]) Enqueue(k Key, after time.Duration) error {
	err := ErrNotSynced
	if r := &c.runner; isClosed(r.cache.connected) {
		err = r.core.Enqueue(r.cache.queueKey(k), after)
	}
	if err != nil {
		return fmt.Errorf("hark: enqueue: %w", err)
	}
	return nil
}

// Parked returns the last reconcile of each parked key, the oldest first. Of parked keys without an
// object the controller keeps the newest 1,000.
func (c *Controller[T]) Parked() []workqueue.Attempt[Key] { return c.runner.core.Parked() }

// Unpark reconciles a parked key again, and reports whether it was parked.
func (c *Controller[T]) Unpark(k Key) bool {
	r := &c.runner
	return isClosed(r.cache.connected) && r.core.Unpark(r.cache.queueKey(k))
}

// Status returns the current state.
func (c *Controller[T]) Status() observe.Status { return c.runner.core.Status() }
