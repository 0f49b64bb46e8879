package manager

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/authorship"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/controller/tracking"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// ControllerOptions configure a Controller. They are hark.Options without the
// type parameter, and are documented there.
type ControllerOptions struct {
	Name      string
	Reconcile Func
	Finalizer *FinalizerOptions // nil for no finalizer

	// Primary selects the objects to reconcile, and Watches the related ones.
	Primary Watch
	Watches []Watch
	Indexes []Index
	Resync  time.Duration

	// These fields say when and where reconciles run.
	Queue        workqueue.Options[controller.Key]
	Lane         LaneFunc // may be nil
	MaxTries     int
	Workers      int
	Timeout      time.Duration
	EveryReplica bool
}

// LaneFunc assigns a key to a lane: a group of keys that gets an equal share of
// the workers' time.
type LaneFunc func(context.Context, Cache, watch.Key) string

// Controller connects the user's functions and a Cache to a
// controller.Controller, the "core", which owns the queue and the workers. A
// reconcile passes through these layers:
//
//	core → authorship → finalizer, if any → Reconcile or Cleanup
//
// A Controller runs only once. Its exported methods are safe for concurrent use.
type Controller struct {
	// These fields do not change after NewController.
	name       string
	manager    *Manager
	resync     time.Duration
	cache      *Cache
	core       *controller.Controller
	authorship *authorship.Tracker // recognizes the events of a key's own writes
	elector    *election.Elector   // nil if the controller needs no Lease
	tracker    *reads.Tracker      // nil if no kind's reads are tracked

	// These fields are set by addFinalizer, and are zero without a finalizer.
	finalizer          *finalizer.Finalizer
	finalizerNames     []string // the current name, then the former ones
	finalizerSelectors string   // the controller's selectors; "" without SelectedOnly

	// started is set by the call of Run that claims the controller. That call
	// then sets factory.
	started atomic.Bool
	factory *factory.Factory

	// mu guards the fields below.
	mu sync.Mutex

	// missing stands in for the informers in the status until they exist. It is
	// in the order of Cache.kinds.
	missing []telemetry.Informer

	// lost holds the first maxLost keys whose cleanups were given up.
	lost []controller.Key
}

// NewController adds a controller to m. It panics for invalid options, as
// hark.New describes.
func (m *Manager) NewController(o ControllerOptions) *Controller {
	c := &Controller{name: o.Name, manager: m, resync: o.Resync}
	if !o.EveryReplica {
		c.elector = m.options.Elector
	}

	c.cache = newCache(&o, &m.options)
	c.cache.rule.Shards = controller.ShardsOf(c.elector)
	c.setLogger(m.options.Logger)
	c.authorship = authorship.New(c.enqueueChange)
	c.core = controller.New(c.coreOptions(&o))

	// The finalizer, the tracker and the observers need the core, so they come
	// last.
	if o.Finalizer != nil {
		c.addFinalizer(&o)
	}
	if slices.ContainsFunc(c.cache.kinds, (*watchedKind).isTracked) {
		c.tracker = tracking.NewTracker(c.core)
	}
	for _, observer := range m.options.Observers {
		c.core.Observe(telemetry.Attach(observer, c.Observed()))
	}

	m.add(c)
	return c
}

const defaultDrainTimeout = 30 * time.Second

// coreOptions returns the options of the core, with Reconcile wrapped in its
// layers.
func (c *Controller) coreOptions(o *ControllerOptions) controller.Options {
	m := c.manager

	reconcile := c.bind(o.Reconcile)
	if o.Finalizer != nil {
		reconcile = c.reconcileWithFinalizer
	}

	// The API server takes the default field manager from the user agent.
	fieldManager, _, _ := strings.Cut(m.client.Config().UserAgent, "/")
	options := controller.Options{
		Name:         c.name,
		FieldManager: fieldManager,
		Reconcile:    authorship.ReportBypass(m.client, c.authorship.Wrap(reconcile), c.logBypass),
		AuthorOf:     c.authorOf,
		OnEnd:        c.endReconcile,
		AfterEnd:     c.logReconcile,
		Queue:        o.Queue,
		Lane:         c.protectLane(o.Lane),
		Workers:      o.Workers,
		Timeout:      o.Timeout,
		MaxTries:     o.MaxTries,
		DrainTimeout: cmp.Or(m.options.DrainTimeout, defaultDrainTimeout),
		MaxPending:   m.options.MaxPending,
		Replicas:     c.elector,
	}
	setLogHooks(&options, c.log)
	return options
}

// bind returns a function that calls f with the object of each reconcile.
func (c *Controller) bind(f Func) controller.Func {
	return func(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
		return f(ctx, c, r, r.Object)
	}
}

// authorOf implements controller.Options.AuthorOf. Progress of the finalizer
// counts as another writer's change, so that the next step does not wait for a
// backoff.
func (c *Controller) authorOf(
	k controller.Key, cause telemetry.Cause,
) (author workqueue.Author, isDecided bool) {
	// The finalizer is only on the key's own object, and not on related ones.
	concernsFinalizer := c.finalizer != nil && cause.Key == k.Key && cause.Kind.String() == k.Resource
	event := informer.Event{Type: cause.Type, Key: cause.Key, Old: cause.Old, New: cause.New}
	if concernsFinalizer && c.finalizer.IsProgress(event) {
		return workqueue.Other, true
	}
	return c.authorship.AuthorOf(k, cause)
}

// enqueueChange passes a change to the core once its author is known. It looks
// the core up at each call, because the authorship tracker is created first.
func (c *Controller) enqueueChange(
	k controller.Key, cause telemetry.Cause, author workqueue.Author,
) {
	c.core.EnqueueChange(k, cause, author, "")
}

// endReconcile tells the tracker of reads that a reconcile has ended.
func (c *Controller) endReconcile(ended *controller.Reconcile) {
	if c.tracker != nil {
		tracking.End(c.tracker, ended)
	}
}

// protectLane adapts lane for the core, or returns nil if lane is nil. If lane
// panics, the key's namespace serves as its lane.
func (c *Controller) protectLane(lane LaneFunc) func(controller.Key) string {
	if lane == nil {
		return nil
	}

	return func(k controller.Key) (name string) {
		err := controller.Protect(&c.cache.primary().kind, k.Key, func() error {
			name = lane(c.cache.running, c.cache.forHandlers(), k.Key)
			return nil
		})
		if err != nil {
			c.log().Warn("lane failed", "error", err,
				"hint", "the namespace is used instead; fix Options.Queue.Lane")
		}

		// After a panic name is "", which leaves the choice to the queue.
		return name
	}
}

// Name returns ControllerOptions.Name.
func (c *Controller) Name() string { return c.name }

// Cache returns the cache for reads outside of a reconcile.
func (c *Controller) Cache() Cache { return *c.cache }

// Core returns the controller that owns the queue and the workers.
func (c *Controller) Core() *controller.Controller { return c.core }

// Enqueue adds a key at the request of the program or of an observer. See
// hark.Controller.Enqueue for the errors.
func (c *Controller) Enqueue(k watch.Key, o workqueue.AddOptions) error {
	if !chans.IsClosed(c.core.Synced()) {
		return watch.ErrNotSynced
	}

	key := c.cache.queueKey(k)
	isCovered := c.core.Covers(key)
	isDivided := c.cache.rule.Shards != nil
	switch {
	case isDivided && !isCovered && !c.core.WorksOn(key):
		// Each replica caches only its own shards, and the key is in another.
		return controller.ErrNotWorking
	case !isCovered:
		return informer.ErrOutsideSelection
	case !c.core.HasNamespace(key):
		return watch.ErrNotSynced
	}
	return c.core.Enqueue(key, controller.CauseWithoutObject(telemetry.ReasonProgram), o)
}

// Unpark enqueues a key that is no longer retried. It returns false if the key
// is not such a key, or cannot be enqueued.
func (c *Controller) Unpark(k watch.Key) bool {
	if !chans.IsClosed(c.core.Synced()) || !c.core.IsParked(c.cache.queueKey(k)) {
		return false
	}
	return c.Enqueue(k, workqueue.AddOptions{}) == nil
}
