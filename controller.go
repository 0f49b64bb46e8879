package hark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/authorship"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/informer/decoded"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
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

// RetryAfter marks an error with the pause before its retry, in the place of QueueOptions.Backoff. A change of the
// object ends the pause.
func RetryAfter(err error, pause time.Duration) error { return workqueue.RetryAfter(err, pause) }

// Reconcile brings the cluster to the state that an object describes.
//
// object is a copy of the newest version, which Reconcile may modify. It is nil if the cache has no such object: the object
// is deleted, does not match the selectors, or never existed. Work that must follow a deletion needs Options.Finalizer.
// Without a finalizer the object may also be terminating: check its deletionTimestamp before you create its children.
//
// c has the objects of all kinds that the controller watches. Reconciles of one key never overlap. After an
// error or a panic the key is retried with a growing pause.
//
// Write with clients that are made from kube.Client.Config, and pass ctx to them. Reads then show these writes,
// and writing the status after an error does not defeat the backoff. Return the errors of Get and List: ErrNotSynced
// is no failure, and the key runs again as soon as the cache can answer. See docs/reads.md.
type Reconcile[T any] func(ctx context.Context, c *Cache, k Key, object *T) (Result, error)

// Options of a Controller for objects of the Go type T, such as appsv1.Deployment. Reconcile is required. What all
// controllers of a process have in common is in ManagerOptions.
type Options[T any] struct {
	// Name for logs, errors and metrics; "" means the kind in lower case, such as "deployment", as in controller-runtime.
	Name string
	// Reconcile is called for each key that has changed.
	Reconcile Reconcile[T]
	// Finalizer calls a clean-up before an object is deleted. The zero value means none.
	Finalizer Finalizer[T]

	// GVK is needed for types that the client's scheme does not have, such as unstructured.Unstructured.
	GVK schema.GroupVersionKind
	// LabelSelector and FieldSelector in the API's text form; "" selects all. An object that leaves
	// the selection is reconciled once more, as nil.
	LabelSelector string
	FieldSelector string
	// Filter reports whether an update leads to a reconcile. Nil means that every update does. It must neither modify
	// nor keep the objects: Reconcile may get the new one. Creation and deletion always lead to one, and so does the
	// update that sets deletionTimestamp. See GenerationChanged.
	Filter func(old, new *T) bool
	// Resync is the interval at which every object is reconciled again, unless it fails. It causes
	// no requests. Each object has its own phase, so its first resync is late by up to half the interval,
	// and by 10 minutes at most. 0 means never.
	Resync time.Duration

	// Watches are further kinds to watch and to read: see Owns, Reads and Watches.
	Watches []Watch
	// Indexes find objects of any watched kind by a value: see IndexField.
	Indexes []Index

	// Workers is the number of reconciles at a time; 0 means 2.
	Workers int
	// Timeout ends the context of a reconcile; 0 means never.
	Timeout time.Duration
	// Queue says when keys run, and when again.
	Queue QueueOptions
	// EveryReplica runs the controller in each process, without regard to ManagerOptions.Replicas. It is for work that
	// concerns only the process, such as loading a configuration.
	EveryReplica bool
}

// QueueOptions are the options of a controller's work queue. The zero value is ready to use. See docs/order.md.
type QueueOptions struct {
	// Backoff after failures; the zero value is 10 ms, doubled up to 1000 s. Jitter makes each pause longer by
	// up to 10 %, and by 1 minute at most.
	Backoff workqueue.Backoff
	// MaxTries is the number of failures in a row after which a key is parked, as by Permanent. 0 means no limit.
	MaxTries int
	// RetryLimit limits the retries of all keys together, such as rate.NewLimiter(10, 100). It never delays a
	// change. Controllers may share it. Nil means no limit.
	RetryLimit *rate.Limiter
	// Debounce delays the reconcile of a change until its key has had no further change for this time, but at
	// most ten times as long. 0 means no delay.
	Debounce time.Duration
	// Pace slows down a key whose every reconcile causes the next one by its own writes. Nil means that after 1,000 of
	// them in a row the key rests for 1 s after each. A zero Pace slows down no key. It never delays another writer's
	// change or a RequeueAfter.
	Pace *workqueue.Pace
	// Lane returns the lane of a key, such as its tenant. Lanes share the workers' time equally. Nil, or the
	// result "", means the key's namespace. Lane is called for each change, so it must be quick. It may read
	// the cache, and must be safe for concurrent use.
	Lane func(ctx context.Context, c *Cache, k Key) string
}

func (o *QueueOptions) forCore() controller.Queue {
	q := controller.QueueOptions()
	q.Backoff = o.Backoff
	q.RetryLimit = o.RetryLimit
	q.Debounce = o.Debounce
	if o.Pace != nil {
		if (o.Pace.Burst > 0) != (o.Pace.Rest > 0) {
			panic("hark: QueueOptions.Pace needs both Burst and Rest, or neither")
		}
		q.Pace = *o.Pace
	}
	return q
}

// Controller watches objects of type T and calls Reconcile for each key that has changed. Its
// methods are safe for concurrent use. Only Run blocks.
type Controller[T any] struct {
	runner    untypedController
	reconcile Reconcile[T]
}

// New adds a controller to a Manager. It does nothing before Manager.Run, or its own Run.
//
// New panics if Reconcile is missing, if only one of Finalizer.Name and Finalizer.Cleanup is set, if an index is given twice
// or for a type that is not watched, if one Go type is watched both with and without a GVK, if RetryLimit has a burst
// of 0, if Pace has only one of its fields, or in the cases of Watch.OnDemand and Watch.AnyOwner.
func New[T any](m *Manager, o Options[T]) *Controller[T] {
	if o.Reconcile == nil {
		panic("hark: Options.Reconcile is missing")
	}
	o.Finalizer.check()
	c := &Controller[T]{reconcile: o.Reconcile}
	r := &c.runner
	r.name = nameOf(&o, m.client)
	r.manager = m
	r.client = m.client
	r.resync = o.Resync
	if !o.EveryReplica {
		r.elector = m.options.Replicas
	}
	r.cache = newCache(&o, m.options.Cache)
	r.cache.rule = factory.RuleOf(m.options.Namespaces)
	r.cache.rule.Shards = controller.ShardsOf(r.elector)
	r.setLogger(m.options.Logger)

	reconcile := controller.Func(c.callReconcile)
	if o.Finalizer.Name != "" {
		reconcile = r.reconcileWithFinalizer
	}
	r.authorship = authorship.New(r.enqueueChange)
	fieldManager, _, _ := strings.Cut(m.client.Config().UserAgent, "/")
	options := controller.Options{
		Name:         r.name,
		FieldManager: fieldManager,
		Reconcile:    authorship.ReportBypass(m.client, r.authorship.Wrap(reconcile), r.logBypass),
		AuthorOf:     r.authorOf,
		OnEnd:        r.endReconcile,
		AfterEnd:     r.logReconcile,
		Queue:        o.Queue.forCore(),
		Lane:         r.protectLane(o.Queue.Lane),
		Workers:      o.Workers,
		Timeout:      o.Timeout,
		MaxTries:     o.Queue.MaxTries,
		DrainTimeout: cmp.Or(m.options.DrainTimeout, 30*time.Second),
		MaxPending:   m.options.Cache.MaxPending,
		Replicas:     r.elector,
	}
	options.LogTo(r.log)
	r.core = controller.New(options)
	if o.Finalizer.Name != "" {
		c.addFinalizer(&o)
	}
	if slices.ContainsFunc(r.cache.kinds, (*cachedKind).isTracked) {
		r.tracker = reads.New(r.core.Covers)
		r.core.Listen(r.tracker)
		r.core.ListenToScope(r.tracker)
	}
	for _, observer := range m.options.Observers {
		r.core.Observe(observer.Attach(observedController{r}))
	}
	m.add(r)
	return c
}

// nameOf returns Options.Name, or else the kind in lower case. The name of the Go type stands in for an unknown kind, which
// Run reports.
func nameOf[T any](o *Options[T], client *kube.Client) string {
	if o.Name != "" {
		return o.Name
	}
	gvk := o.GVK
	if gvk.Empty() {
		gvk, _ = client.GVKFor(new(T))
	}
	return strings.ToLower(cmp.Or(gvk.Kind, reflect.TypeFor[T]().Name()))
}

func (c *Controller[T]) callReconcile(ctx context.Context, r *controller.Reconcile) (Result, error) {
	return c.call(ctx, c.reconcile, r, r.Object)
}

// call decodes an object, which may be nil, and passes it to a function of the user.
func (c *Controller[T]) call(ctx context.Context, f Reconcile[T], r *controller.Reconcile, raw *watch.Object) (Result, error) {
	if r.Unknown != nil {
		return Result{}, factory.NotSynced(*r.Kind, r.Unknown)
	}
	var run reads.Run
	if tracker := c.runner.tracker; tracker != nil {
		run = tracker.Begin(r.Key)
	}
	cache := &Cache{stores: c.runner.cache.stores, reader: cached.ReaderFor(r, run), secrets: &r.Secrets, refusals: &r.Refusals, key: &r.Item}
	var object *T
	if raw != nil {
		var err error
		object, err = decode(cache, cache.kinds[0], raw, decoded.Take[T])
		if err != nil {
			return Result{}, Permanent(err) // a change of the object wakes the key
		}
	}
	if raw != nil && redact.Applies(r.Kind.GVK.Group, r.Kind.GVK.Kind) {
		defer func() {
			modified, _ := kube.Encode(object) // nil after an error
			r.Secrets.Add(r.Kind, modified)
		}()
	}
	result, err := f(c.runner.withKeyLogger(ctx, r.Item), cache, r.Item, object)
	return result, c.runner.core.WaitIfOutage(ctx, r, err)
}

// Run is like Manager.Run for this controller alone. It may be called at any time, so controllers can come and go while
// others run: they share informers and Leases all the same. The last call that ends releases the Leases, so it also waits for
// the reconciles of calls that are still ending. Controllers of different calls may have the same name.
//
// Run returns the errors of Manager.Run, and an error if the controller has been run before.
func (c *Controller[T]) Run(ctx context.Context) error {
	r := &c.runner
	if wasStarted := r.started.Swap(true); wasStarted {
		return r.prefixName(errors.New("Run was called twice; create a new controller"))
	}
	return r.manager.run(ctx, []*untypedController{r})
}

// Name returns Options.Name, or else the kind in lower case.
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
