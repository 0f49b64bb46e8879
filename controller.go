package hark

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/authorship"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Key is the namespace and name of an object: see watch.Key.
type Key = watch.Key

// Result of a successful reconcile. RequeueAfter asks for another one after exactly that time.
type Result = workqueue.Result

// Permanent marks an error that a retry cannot cure. The key is parked: it is reconciled again when
// another writer changes its object or a related one, or when Unpark is called. A reconcile that changes an object
// by a patch each time is still repeated, after a minute or more: see docs/reads.md.
func Permanent(err error) error { return workqueue.Permanent(err) }

// RetryAfter marks an error with the pause before its retry, in the place of Options.Backoff. A change of the
// object ends the pause.
func RetryAfter(err error, pause time.Duration) error { return workqueue.RetryAfter(err, pause) }

// Reconcile brings the cluster to the state that an object describes.
//
// object is the newest version. Reconcile may modify it, unless it is a kube.View or Options.ReadOnly is set. It is nil if the
// cache has no such object: the object is deleted, does not match the selectors, or never existed. Work that
// must follow a deletion needs Options.Finalizer.
//
// c has the objects of all kinds that the controller watches. Reconciles of one key never overlap. After an
// error or a panic the key is retried with a growing pause.
//
// Write with clients that are made from kube.Client.Config, and pass ctx to them. Reads then show these writes,
// and writing the status after an error does not defeat the backoff. Return the errors of Get and List: ErrNotSynced
// is no failure, and the key runs again as soon as the cache can answer. See docs/reads.md.
type Reconcile[T any] func(ctx context.Context, c *Cache, k Key, object *T) (Result, error)

// Options of a Controller for objects of the Go type T, such as appsv1.Deployment.
// Reconcile is required.
type Options[T any] struct {
	// Name for logs, errors and metrics; "" means the Go type's name.
	Name string
	// Namespaces to watch; none means all. Each has its own watch, so Roles in them are enough, and one that
	// is forbidden stops no other.
	Namespaces []string
	// NamespaceSelector is a label selector for Namespaces. The controller works in those that match it at each
	// moment. A namespace that leaves causes no deletion. It needs the rights to list and watch Namespaces, and
	// a Role in each namespace or a ClusterRole. See docs/scope.md.
	NamespaceSelector string
	// NamespaceSet is like NamespaceSelector, but the program sets the namespaces. Use at most one of these three options.
	NamespaceSet *informer.NamespaceSet
	// LabelSelector and FieldSelector in the API's text form; "" selects all. An object that leaves
	// the selection is reconciled once more, as nil.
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
	// FormerFinalizers are names that earlier versions of the program have used. Objects with such a name get
	// their Cleanup too. On living objects the controller replaces the name by Finalizer.
	FormerFinalizers []string
	// Cleanup is required with Finalizer. It gets an object whose deletion has begun, also if that has left
	// the selectors. It is retried like Reconcile, and may be repeated after a success. The controller
	// removes the finalizer when Cleanup returns no error and no RequeueAfter.
	Cleanup Reconcile[T]
	// Filter reports whether an update leads to a reconcile. Nil means that every update does. It
	// must neither modify nor keep the objects: Reconcile may get the new one. Creation and deletion always lead to one, and so does the
	// update that sets deletionTimestamp. See GenerationChanged.
	Filter func(old, new *T) bool
	// Watches are further kinds to watch and to read: see Owns, Reads and Watches.
	Watches []Watch
	// Indexes find objects of any watched kind by a value: see IndexField.
	Indexes []Index
	// Resync is the interval at which every object is reconciled again, unless it fails. It causes
	// no requests. Each object has its own phase, so its first resync is late by up to half the interval,
	// and by 10 minutes at most. 0 means never.
	Resync time.Duration
	// MaxPending bounds the events that wait for a slow filter or mapping: see
	// informer.Handler. At the bound all keys are reconciled, so no change is lost.
	MaxPending int
	// Backoff after failures; the zero value is 10 ms, doubled up to 1000 s. Jitter makes each pause longer by
	// up to 10 %, and by 1 minute at most.
	Backoff workqueue.Backoff
	// RetryLimit limits the retries of all keys together, such as rate.NewLimiter(10, 100). It never delays a
	// change. Controllers may share it. Nil means no limit.
	RetryLimit *rate.Limiter
	// Debounce delays the reconcile of a change until its key has had no further change for this time, but at
	// most ten times as long. 0 means no delay.
	Debounce time.Duration
	// Pace slows down a key whose every reconcile causes the next one by its own writes. The zero value means
	// workqueue.DefaultPace: after 1,000 of them in a row the key rests for 1 s after each. It never delays another
	// writer's change or a RequeueAfter. A negative Burst turns it off.
	Pace workqueue.Pace
	// Lane returns the lane of a key, such as its tenant. Lanes share the workers' time equally. Nil, or the
	// result "", means the key's namespace. Lane is called for each change, so it must be quick. It may read
	// the cache, and must be safe for concurrent use.
	Lane func(c *Cache, k Key) string
	// Workers, Timeout and MaxTries are those of workqueue.PoolOptions.
	Workers  int
	Timeout  time.Duration
	MaxTries int
	// DrainTimeout limits the work after the context of Run has ended. 0 means 30 s, and a negative
	// value interrupts it at once. Run returns at most 1 s later, also if a reconcile ignores its context.
	// Without a Timeout it also limits the work on a shard that is handed over.
	DrainTimeout time.Duration
	// DropManagedFields removes metadata.managedFields from the objects of all watched kinds, which
	// saves memory. client-go's Extract functions need them, and so does the dashboard to name writers.
	DropManagedFields bool
	// AllowStale is for a program that must go on with an old cache, for example to keep configuring a proxy while the
	// API server is down. Without it, keys wait while a kind that they need is stale: see watch.Status.Stale. With it, the
	// controller may also start from an old list, if the API server has lost etcd.
	AllowStale bool
	// ReadOnly promises that Reconcile does not modify objects. Then each version is decoded
	// once for all readers of this controller, as long as one of them holds the result.
	ReadOnly bool
	// Replicas divides the keys among several processes, or lets one of them work while the
	// others stand by. Nil means that this process works alone. Run also runs the Elector.
	// Controllers may share one, and start and stop at any time: see docs/scale.md.
	Replicas *replicas.Elector
	// Factory shares the controller's informers with its other users. It must have the same client. Run
	// starts only the informers that the controller needs, and they run while they have a user. Nil means
	// one factory for the controllers of a Run, with the Logger of the first.
	Factory *informer.Factory
	// Observers, such as a dashboard, metrics or traces. Controllers may share them.
	Observers []observe.Observer
	// Logger for changes of state and failures. Nil means the logr logger in the context of Run, or else slog.Default().
	// In Reconcile, klog.FromContext and logr.FromContext return it with the key. If there is no such logger, they
	// return klog's own with the key.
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
// Finalizer and Cleanup is set, if an index is given twice or for a type that is not watched, if one Go
// type is watched both with and without a GVK, if RetryLimit has a burst of 0, or in the cases of Watch.OnDemand.
func New[T any](client *kube.Client, o Options[T]) *Controller[T] {
	if o.Reconcile == nil {
		panic("hark: Options.Reconcile is missing")
	}
	if (o.Finalizer == "") != (o.Cleanup == nil) {
		panic("hark: Options.Finalizer and Options.Cleanup need each other")
	}
	if o.Finalizer == "" && len(o.FormerFinalizers) > 0 {
		panic("hark: Options.FormerFinalizers needs Options.Finalizer")
	}
	c := &Controller[T]{reconcile: o.Reconcile, cleanup: o.Cleanup}
	r := &c.runner
	r.name = cmp.Or(o.Name, reflect.TypeFor[T]().Name())
	r.client = client
	r.elector = o.Replicas
	r.resync = o.Resync
	r.cache = newCache(&o)
	r.setLogger(o.Logger)
	if o.Factory != nil {
		r.factory = factory.Of(o.Factory)
	}

	reconcile := controller.Func(c.callReconcile)
	if o.Finalizer != "" {
		reconcile = r.reconcileWithFinalizer
	}
	r.authorship = authorship.New(r.enqueueChange)
	fieldManager, _, _ := strings.Cut(client.Config().UserAgent, "/")
	r.core = controller.New(controller.Options{
		Name:         r.name,
		FieldManager: fieldManager,
		Reconcile:    r.authorship.Wrap(reconcile),
		AuthorOf:     r.authorOf,
		OnEnd:        r.endReconcile,
		AfterEnd:     r.logReconcile,
		OnProblem:    func(what string, err error) { r.log().Warn(what, "error", err) },
		OnLoop:       r.logLoop,
		OnFight:      r.logFight,
		OnStuck:      r.logStuck,
		Queue:        queueOptions(&o),
		Lane:         r.protectLane(o.Lane),
		Workers:      o.Workers,
		Timeout:      o.Timeout,
		MaxTries:     o.MaxTries,
		DrainTimeout: cmp.Or(o.DrainTimeout, 30*time.Second),
		MaxPending:   o.MaxPending,
		Replicas:     o.Replicas,
	})
	if o.Finalizer != "" {
		r.finalizerNames = append([]string{o.Finalizer}, o.FormerFinalizers...)
		r.finalizer = finalizer.New(r.core, finalizer.Options{
			Name:        o.Finalizer,
			Former:      o.FormerFinalizers,
			Reconcile:   c.callReconcile,
			Cleanup:     c.callCleanup,
			Validate:    checkDecodable[T],
			OnLeftScope: r.reportLeftFinalizers,
			OnLost:      r.reportLostCleanups,
		})
	}
	if slices.ContainsFunc(r.cache.kinds, (*cachedKind).isTracked) {
		r.tracker = reads.New(r.core.Covers)
		r.core.Listen(r.tracker)
		r.core.ListenToScope(r.tracker)
	}
	for _, observer := range o.Observers {
		r.core.Observe(observer.Attach(observedController{r}))
	}
	return c
}

func queueOptions[T any](o *Options[T]) controller.Queue {
	q := controller.QueueOptions()
	q.Backoff = o.Backoff
	q.RetryLimit = o.RetryLimit
	q.Debounce = o.Debounce
	q.Pace.Burst = cmp.Or(o.Pace.Burst, q.Pace.Burst)
	q.Pace.Rest = cmp.Or(o.Pace.Rest, q.Pace.Rest)
	return q
}

// checkDecodable keeps the finalizer from an object that could not be cleaned up.
func checkDecodable[T any](r *controller.Reconcile) error {
	if err := r.Kind.Decode(r.Object, new(T)); err != nil {
		return Permanent(err)
	}
	return nil
}

func (c *Controller[T]) callReconcile(ctx context.Context, r *controller.Reconcile) (Result, error) {
	result, err := c.call(ctx, c.reconcile, r, r.Object)
	return result, c.runner.waitForOutage(ctx, r, err)
}

func (c *Controller[T]) callCleanup(ctx context.Context, r *controller.Reconcile) (Result, error) {
	result, err := c.call(ctx, c.cleanup, r, r.Last)
	return result, c.runner.waitForOutage(ctx, r, err)
}

// call decodes an object, which may be nil, and passes it to a function of the user.
func (c *Controller[T]) call(ctx context.Context, f Reconcile[T], r *controller.Reconcile, raw *watch.Object) (Result, error) {
	if r.Unknown != nil {
		return Result{}, factory.NotSynced(*r.Kind, r.Unknown)
	}
	ctx = c.runner.withKeyLogger(ctx, r.Item)
	cache := &Cache{stores: c.runner.cache.stores, secrets: &r.Secrets, refusals: &r.Refusals, key: &r.Item, ctx: ctx}
	cache.patience = &factory.ReconcilePatience
	if r.FollowsWait {
		cache.patience = &factory.RepeatPatience
	}
	if tracker := c.runner.tracker; tracker != nil {
		cache.run = tracker.Begin(r.Key)
	}
	if raw == nil {
		return f(ctx, cache, r.Item, nil)
	}
	object, err := decode[T](cache, cache.kinds[0], raw)
	if err != nil {
		return Result{}, Permanent(err) // a change of the object wakes the key
	}
	if redact.Applies(r.Kind.GVK.Group, r.Kind.GVK.Kind) {
		defer func() {
			modified, _ := kube.Encode(object) // nil after an error
			r.Secrets.Add(r.Kind, modified)
		}()
	}
	return f(ctx, cache, r.Item, object)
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

// Enqueue reconciles a key, after a delay if that is positive. An earlier reconcile of the key takes the
// place of a delayed one. Enqueue does not pass the key to another process. Reconcile gets nil for an object
// that does not match the selectors. With a Finalizer it is not called then.
//
// The error wraps ErrNotWorking, ErrOutsideSelection, or ErrNotSynced before the namespace of the key is listed.
func (c *Controller[T]) Enqueue(k Key, after time.Duration) error {
	if err := c.runner.enqueue(k, workqueue.AddOptions{After: after}); err != nil {
		return fmt.Errorf("hark: enqueue %s: %w", k, err)
	}
	return nil
}

// Parked returns the last reconcile of each parked key, the oldest first. Of parked keys without an
// object the controller keeps the newest 1,000.
func (c *Controller[T]) Parked() []workqueue.Attempt[Key] { return c.runner.core.Parked() }

// Unpark reconciles a parked key again, and reports whether it was parked.
func (c *Controller[T]) Unpark(k Key) bool {
	r := &c.runner
	if !chans.IsClosed(r.core.Synced()) {
		return false
	}
	return r.core.IsParked(r.cache.queueKey(k)) && r.enqueue(k, workqueue.AddOptions{}) == nil
}

// Status returns the current state.
func (c *Controller[T]) Status() observe.Status { return c.runner.status() }
