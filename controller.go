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
	"github.com/gocampus/hark/internal/controller/tracking"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/telemetry"
	queue "github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Key is the namespace and name of an object: see watch.Key.
type Key = watch.Key

// Result is what a successful reconcile returns. Set RequeueAfter to reconcile
// the object again after that time.
type Result = workqueue.Result

// Permanent marks an error that a retry cannot fix, like controller-runtime's
// TerminalError. The object is then "parked": it is not retried until another
// writer changes it or a related object, or until Unpark is called.
//
// There is one exception: if each failing reconcile patches something new into
// an object, such as a timestamp, it is still repeated after a minute or more.
// See
// https://github.com/gocampus/hark/blob/main/docs/guide/order.md#parked-objects.
func Permanent(err error) error { return workqueue.Permanent(err) }

// RetryAfter marks an error so that the object is retried after the given pause,
// and not after QueueOptions.Backoff. If the object changes meanwhile, it is
// reconciled at once.
func RetryAfter(err error, pause time.Duration) error { return workqueue.RetryAfter(err, pause) }

// Reconcile brings the cluster to the state that an object describes. It must be
// idempotent, because it may be called again for the same state.
//
// object is a copy of the newest version, which Reconcile may modify. It is nil
// if the cache has no such object: the object is deleted, does not match the
// selectors, or never existed. Work that must follow a deletion needs
// Options.Finalizer. Without a finalizer the object may also be terminating:
// check its deletionTimestamp before you create its children.
//
// c has the objects of all kinds that the controller watches. Two reconciles of
// one object never run at the same time. After an error or a panic the object is
// retried with exponential backoff.
//
// Write with clients that are made from kube.Client.Config, and pass ctx to
// them. The cache then shows your writes at once, and writing the status after
// an error does not bypass the backoff. Return the errors of Get and List:
// ErrNotSynced is not counted as a failure, and the object is requeued as soon
// as the cache can answer. See
// https://github.com/gocampus/hark/blob/main/docs/guide/reads.md.
type Reconcile[T any] func(ctx context.Context, c *Cache, k Key, object *T) (Result, error)

// Options configure a Controller for objects of the Go type T, such as
// appsv1.Deployment. Reconcile is required. What all controllers of a process
// have in common is in ManagerOptions.
type Options[T any] struct {
	// Name identifies the controller in logs, errors and metrics; "" means the
	// kind in lower case, such as "deployment", as in controller-runtime.
	Name string

	// Reconcile is called for each existing object at the start, and then for
	// each object that has changed.
	Reconcile Reconcile[T]

	// Finalizer runs your cleanup before an object is deleted. The zero value
	// adds no finalizer.
	Finalizer Finalizer[T]

	// GVK is needed for types that the client's scheme does not have, such as
	// unstructured.Unstructured.
	GVK schema.GroupVersionKind

	// LabelSelector and FieldSelector limit the watched objects, in kubectl's
	// syntax, such as "app=web"; "" selects all. When an object stops matching,
	// Reconcile is called once more with a nil object, unless there is a
	// Finalizer.
	LabelSelector string
	FieldSelector string

	// Filter reports whether an update triggers a reconcile, like a predicate in
	// controller-runtime: see GenerationChanged. Nil means that every update
	// does. A creation, a deletion and the update that sets deletionTimestamp
	// always do. Filter must neither modify nor keep the objects, because
	// Reconcile may get the new one.
	Filter func(old, new *T) bool

	// Resync is the interval at which every object is reconciled again from the
	// cache, without a request to the server. 0 means never. Failing objects are
	// left out. To spread the load, the first resync of each object is delayed
	// by up to half the interval, and by 10 minutes at most.
	Resync time.Duration

	// Watches are the other kinds that trigger reconciles and that Reconcile can
	// read: see Owns, Reads and Watches.
	Watches []Watch

	// Indexes find objects of any watched kind by a value: see IndexField.
	Indexes []Index

	// Workers is the number of concurrent reconciles; 0 means 2.
	Workers int

	// Timeout cancels the context of a reconcile that takes longer; 0 means never.
	Timeout time.Duration

	// Queue configures the work queue: backoff, retry limits and debouncing.
	Queue QueueOptions

	// EveryReplica runs the controller in each process, whether or not that is
	// the leader of ManagerOptions.Replicas. It is for work that concerns only
	// the process, such as loading a configuration.
	EveryReplica bool
}

// QueueOptions are the options of a controller's work queue. The zero value is
// ready to use. See
// https://github.com/gocampus/hark/blob/main/docs/guide/order.md.
type QueueOptions struct {
	// Backoff after failures; the zero value is 10 ms, doubled up to 1000 s.
	// Jitter makes each pause longer by up to 10 %, and by 1 minute at most.
	Backoff workqueue.Backoff

	// MaxTries is the number of failures in a row after which an object is no
	// longer retried, as after a Permanent error. 0 means no limit.
	MaxTries int

	// RetryLimit is a rate limit for the retries of all objects together, such
	// as rate.NewLimiter(10, 100). It never delays the reconcile of a change.
	// Controllers may share it. Nil means no limit.
	RetryLimit *rate.Limiter

	// Debounce merges a burst of changes into one reconcile: an object waits
	// until it has not changed for this time, but for ten times this time at
	// most. 0 means no delay.
	Debounce time.Duration

	// Pace slows down a hot loop, in which each reconcile of an object triggers
	// the next one by its own writes. Nil means that after 1,000 such reconciles
	// in a row, the object waits for 1 s after each further one.
	// &Pace{} turns that off. Another writer's change and a
	// RequeueAfter are never delayed.
	Pace *Pace

	// Lane assigns an object to a group, such as its tenant. All groups
	// ("lanes") get an equal share of the workers' time, so that a busy one
	// cannot starve the others. Nil, or the result "", means the object's
	// namespace. Lane is called for each change, so it must be quick. It may
	// read the cache, and must be safe for concurrent use.
	Lane func(ctx context.Context, c *Cache, k Key) string
}

// Pace slows down an object whose reconciles keep triggering each other by their
// own writes. After Burst such reconciles in a row, each further one waits until
// Rest has passed since the previous one. Set both fields, or neither.
type Pace struct {
	Burst int
	Rest  time.Duration
}

// forCore returns the default options of a controller's queue, overridden by o.
// It panics if only one field of Pace is set.
func (o *QueueOptions) forCore() queue.Options[controller.Key] {
	q := controller.QueueOptions()
	q.Backoff = queue.Backoff(o.Backoff)
	q.RetryLimit = o.RetryLimit
	q.Debounce = o.Debounce

	if o.Pace != nil {
		if (o.Pace.Burst > 0) != (o.Pace.Rest > 0) {
			panic("hark: QueueOptions.Pace needs both Burst and Rest, or neither")
		}
		q.Pace = queue.Pace(*o.Pace)
	}
	return q
}

// Controller watches objects of type T and calls Reconcile for each one that has
// changed. Its methods are safe for concurrent use. Only Run blocks.
type Controller[T any] struct {
	handle

	runner    untypedController
	reconcile Reconcile[T]
}

// handle lets Hark's own tests and tools see a Controller as observers do.
type handle = opaque.Handle[telemetry.Controller]

// New adds a controller to a Manager. It does nothing before Manager.Run, or its
// own Run.
//
// New panics if Reconcile is missing, if only one of Finalizer.Name and
// Finalizer.Cleanup is set, if an index is given twice or for a type that is not
// watched, if one Go type is watched both with and without a GVK, if RetryLimit
// has a burst of 0, if Pace has only one of its fields, or in the cases of
// Watch.OnDemand and Watch.AnyOwner.
func New[T any](m *Manager, o Options[T]) *Controller[T] {
	if o.Reconcile == nil {
		panic("hark: Options.Reconcile is missing")
	}
	o.Finalizer.check()

	c := &Controller[T]{reconcile: o.Reconcile}
	r := &c.runner
	c.handle = opaque.Wrap[telemetry.Controller](observedController{r})
	r.name = nameOf(&o, m.client)
	r.manager = m
	r.client = m.client
	r.resync = o.Resync
	if m.options.Replicas != nil && !o.EveryReplica {
		r.elector = opaque.Unwrap(m.options.Replicas)
	}

	r.cache = newCache(&o, m.options.Cache)
	r.cache.rule = opaque.Unwrap(m.options.Namespaces)
	r.cache.rule.Shards = controller.ShardsOf(r.elector)
	r.setLogger(m.options.Logger)

	// The core calls the user's function through its layers: first the tracking
	// of own writes, and then the finalizer, if there is one.
	reconcile := controller.Func(c.callReconcile)
	if o.Finalizer.Name != "" {
		reconcile = r.reconcileWithFinalizer
	}

	r.authorship = authorship.New(r.enqueueChange)

	// The API server takes the default field manager from the user agent.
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
	logReports(&options, r.log)
	r.core = controller.New(options)

	// The finalizer, the tracker and the observers need the core, so they come
	// last.
	if o.Finalizer.Name != "" {
		c.addFinalizer(&o)
	}
	if slices.ContainsFunc(r.cache.kinds, (*cachedKind).isTracked) {
		r.tracker = tracking.NewTracker(r.core)
	}

	for _, observer := range m.options.Observers {
		r.core.Observe(telemetry.Attach(observer, observedController{r}))
	}
	m.add(r)
	return c
}

// nameOf returns Options.Name, or else the kind in lower case. The name of the
// Go type stands in for an unknown kind, which Run reports.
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

func (c *Controller[T]) callReconcile(ctx context.Context, r *controller.Reconcile) (queue.Result, error) {
	return c.call(ctx, c.reconcile, r, r.Object)
}

// call decodes an object, which may be nil, and passes it to a function of the
// user.
func (c *Controller[T]) call(
	ctx context.Context, f Reconcile[T], r *controller.Reconcile, raw *wire.Object,
) (queue.Result, error) {
	if r.NotYet != nil {
		return queue.Result{}, r.NotYet
	}

	var run reads.Run
	if tracker := c.runner.tracker; tracker != nil {
		run = tracker.Begin(r.Key)
	}

	// Each reconcile gets a Cache of its own, which attributes the reads to it.
	cache := &Cache{
		stores:    c.runner.cache.stores,
		reader:    cached.ReaderFor(r, run),
		secrets:   &r.Secrets,
		reconcile: r,
		key:       &r.Item,
	}

	var object *T
	if raw != nil {
		var err error
		object, err = decode[T](cache, cache.kinds[0], raw, decoded.ReadWrite, decoded.NoList)
		if err != nil {
			// A retry would decode the same bytes. A change of the object wakes
			// the key.
			return queue.Result{}, Permanent(err)
		}
	}

	// The function may put new values into a Secret, which must be redacted like
	// those that it has read.
	if raw != nil && redact.Applies(r.Kind.GVK.Group, r.Kind.GVK.Kind) {
		defer func() {
			modified, _ := codec.Encode(object) // nil after an error
			r.Secrets.Add(r.Kind, modified)
		}()
	}

	result, err := f(c.runner.withKeyLogger(ctx, r.Item), cache, r.Item, object)
	return queue.Result(result), c.runner.core.WaitIfOutage(ctx, r, err)
}

// Run is like Manager.Run for this controller alone. It may be called at any
// time, so controllers can come and go while others run: they share informers
// and Leases all the same. The last Run to end releases the Leases, so it also
// waits for the reconciles of other controllers that are still stopping.
// Controllers that are started by different calls of Run may have the same name.
//
// Run returns the errors of Manager.Run, and an error if the controller has been
// run before.
func (c *Controller[T]) Run(ctx context.Context) error {
	r := &c.runner
	if wasStarted := r.started.Swap(true); wasStarted {
		return r.prefixName(errors.New("Run was called twice; create a new controller"))
	}
	return r.manager.run(ctx, []*untypedController{r})
}

// Name returns Options.Name, or else the kind in lower case.
func (c *Controller[T]) Name() string { return c.runner.name }

// Cache returns the objects of all kinds that the controller watches, for use
// outside of Reconcile.
func (c *Controller[T]) Cache() *Cache { return c.runner.cache }

// Synced returns a channel that is closed when the first list of each watched
// kind is in the cache, except for a kind of Reads or Watch.Optional whose
// requests keep failing.
func (c *Controller[T]) Synced() <-chan struct{} { return c.runner.core.Synced() }

// ErrNotWorking is wrapped by the error of Enqueue if this process is not the
// leader for the object, or is stopping.
var ErrNotWorking = controller.ErrNotWorking

// Enqueue requests a reconcile of an object, for example after an event outside
// of the cluster. If after is positive, the request is delayed by that time, and
// is dropped if the object is reconciled earlier. Enqueue does not forward the
// request to another replica. If the object does not match the selectors,
// Reconcile gets nil, or is not called if the controller has a Finalizer.
//
// The error wraps ErrNotWorking, ErrOutsideSelection, or ErrNotSynced before the
// namespace of the key is listed.
func (c *Controller[T]) Enqueue(k Key, after time.Duration) error {
	if err := c.runner.enqueue(k, queue.AddOptions{After: after}); err != nil {
		return fmt.Errorf("hark: enqueue %s: %w", k, err)
	}
	return nil
}

// ParkedObject is an object that is no longer retried: see Permanent.
type ParkedObject struct {
	Key Key
	// Err is the error of its last reconcile.
	Err error
	// Tries is the number of reconciles that failed in a row.
	Tries int
	// Since is when the last one ended.
	Since time.Time
}

// Parked returns the objects that are no longer retried, in the order in which
// they were parked. Of those that do not exist any more, the controller remembers
// only the newest 1,000.
func (c *Controller[T]) Parked() []ParkedObject {
	var parked []ParkedObject
	for _, last := range c.runner.core.Parked() {
		parked = append(parked, ParkedObject{
			Key:   last.Item,
			Err:   last.Err,
			Tries: last.Tries,
			Since: last.Started.Add(last.Duration),
		})
	}
	return parked
}

// Unpark retries an object that is parked (see Permanent), and reports whether
// it was parked.
func (c *Controller[T]) Unpark(k Key) bool {
	r := &c.runner
	if !chans.IsClosed(r.core.Synced()) {
		return false
	}
	return r.core.IsParked(r.cache.queueKey(k)) && r.enqueue(k, queue.AddOptions{}) == nil
}
