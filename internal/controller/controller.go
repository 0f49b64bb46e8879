package controller

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Key identifies an object of any kind.
type Key struct {
	Resource string // as kubectl names it: "pods", "deployments.apps"
	watch.Key
}

// String returns pods/default/web, or nodes/node-1.
func (k Key) String() string { return k.Resource + "/" + k.Key.String() }

// Options of a Controller. Reconcile, OnEnd and OnProblem are required.
type Options struct {
	Name string
	// Reconcile does the work for one key. Its errors are those of package workqueue.
	Reconcile func(context.Context, *Reconcile) (workqueue.Result, error)
	// OnEnd is called after each call of Reconcile.
	OnEnd func(*Reconcile)
	// OnProblem is called with failures outside of Reconcile: what has failed, and why.
	OnProblem func(what string, err error)

	// Workers, Timeout and MaxTries are those of workqueue.PoolOptions.
	Workers  int
	Timeout  time.Duration
	MaxTries int
	// DrainTimeout limits the work after the context of Run has ended.
	DrainTimeout time.Duration
	Backoff      workqueue.Backoff
	// Debounce delays a reconcile until its key has had no change for this time, but at most
	// ten times as long.
	Debounce time.Duration
	// FairByNamespace makes namespaces take turns.
	FairByNamespace bool
	// Resync and MaxPending are those of informer.HandlerOptions.
	Resync     time.Duration
	MaxPending int
	// Replicas says which keys this process works on; nil means all.
	Replicas *replicas.Elector
	// InPartition limits the keys further: see kube.Client.InPartition. It is called under the lock, and may be nil.
	InPartition func(watch.Key) bool
	Loops       LoopOptions
	// Finalizer is added to each primary object before its first reconcile; "" means none. A reconcile without
	// an Object is then a clean-up, and its success without RequeueAfter removes the finalizer. Filters and
	// Ignore limit neither. See ValidateFinalizer and docs/finalizers.md.
	Finalizer string
	// Validate fails a reconcile before its object gets the finalizer. It may be nil.
	Validate func(*Reconcile) error

	// FromEvents says that Reconcile reads no store. It gets the state of the last event, and
	// causes that always have their versions. Work begins before all sources are synced.
	FromEvents bool
	// ReadsRelated is an exception to FromEvents: Reconcile reads the stores of sources with a mapping.
	// Work waits for them. Their changes queue only objects that a start would reconcile.
	ReadsRelated bool
	// EdgeTriggered says that filters select changes which a list of the objects does not show.
	// A hand-over then treats all changes like removals.
	EdgeTriggered bool
	// Ignore has the removals that are not reconciled.
	Ignore map[observe.Absence]bool
	// Once ends Run when the objects of the first lists are done or parked. Later changes
	// cause no reconciles.
	Once bool
	// Restore has the failures of an earlier process: see Controller.Failures.
	Restore map[Key]Failure
}

// Some first arguments of Options.OnProblem.
const (
	LeftRemovals    = "deletions were not reconciled" // with an *UnfinishedError
	LookupFailed    = "cannot tell whether an object exists, retrying"
	FinalizerFailed = "a request for the finalizer failed, retrying"
)

// Controller reconciles the keys of its sources. It is safe for concurrent use.
type Controller struct {
	options  Options
	queue    *workqueue.Queue[Key]
	pool     *workqueue.Pool[Key]
	member   *replicas.Member // nil without Options.Replicas
	synced   chan struct{}    // closed by Sync
	idle     chan struct{}    // has a value when the input has ended and all work is done
	stopped  <-chan struct{}  // closed when Run begins to end; nil before Run
	expired  chan struct{}    // closed DrainTimeout later
	sweeps   chan struct{}    // wakes sweepEntries
	remaps   chan struct{}    // wakes enqueueFromRelatedObjects
	searches chan struct{}    // wakes searchUnselected

	mu               sync.Mutex                  // guards the fields below, and all entries and terms
	launch           func(func(context.Context)) // starts a goroutine that ends with Run; nil before Run
	sources          []*Source                   // only appended to
	observers        []observer                  // only appended to
	missing          []observe.Informer          // kinds that the server has not confirmed
	resources        map[string]*primaryResource
	entries          map[Key]*keyEntry
	patched          map[Key]string // the versions that addFinalizer has patched, until the event arrives
	peak             int            // largest len(entries) since the map was made
	busy             int            // entries that are busy
	idleKeys         []Key          // entries without work: see sweepEntries
	parkedRemovals   []Key          // parked keys without an object, the oldest first
	causeBytes       int            // of the old versions in all waiting causes
	shards           []shard
	leftUndone       []Key               // see UnfinishedError
	catchUps         map[*time.Time]bool // the starts of the running calls of refreshStores
	catchUpTime      time.Duration       // of the last one
	inputEnded       bool
	managerConfirmed bool      // the controller is known to write under Loops.FieldManager
	finished         int       // removed objects whose last reconcile succeeded
	abandoned        []Failure // work that was given up: the newest maxParkedRemovals
}

// New returns a controller. It does nothing before Run.
func New(o Options) *Controller {
	c := &Controller{
		options: o, managerConfirmed: o.Loops.Named, resources: map[string]*primaryResource{}, entries: map[Key]*keyEntry{}, catchUps: map[*time.Time]bool{},
		synced: make(chan struct{}), expired: make(chan struct{}), searches: make(chan struct{}, 1), patched: map[Key]string{},
		idle: make(chan struct{}, 1), sweeps: make(chan struct{}, 1), remaps: make(chan struct{}, 1),
	}
	queue := workqueue.Options[Key]{Backoff: o.Backoff, Times: true}
	if o.FairByNamespace {
		queue.Lane = func(k Key) string { return k.Namespace }
	}
	c.queue = workqueue.New(queue)
	c.pool = workqueue.NewPool(c.queue, c.reconcile, workqueue.PoolOptions[Key]{
		Workers: o.Workers, Timeout: o.Timeout, MaxTries: o.MaxTries, DrainTimeout: -1, Logger: slog.New(slog.DiscardHandler), OnEnd: c.endReconcile,
	})
	if o.Replicas == nil {
		c.shards = []shard{{term: &term{phase: working, progress: make(chan struct{}, 1)}}}
		return c
	}
	c.shards = make([]shard, len(o.Replicas.Status().Leases))
	c.member = o.Replicas.Join(c.runTerm)
	return c
}

// Run works until ctx ends, and then for at most DrainTimeout. The caller runs Options.Replicas
// with the same ctx.
//
// feed adds the sources, calls Sync, and keeps the informers running until its context ends. If it
// returns nil earlier, Run ends when all work is done. If it fails earlier, Run ends with its error.
// Run returns an *UnfinishedError if it has interrupted reconciles or has left removals.
func (c *Controller) Run(ctx context.Context, feed func(context.Context) error) error {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	ctx, beginEnd := context.WithCancel(ctx)
	defer beginEnd()
	var goroutines sync.WaitGroup
	c.mu.Lock()
	c.stopped = ctx.Done()
	c.launch = func(f func(context.Context)) { goroutines.Go(func() { f(running) }) }
	for _, o := range c.observers {
		c.startObserver(o)
	}
	c.mu.Unlock()
	c.launch(c.sweepEntries)
	if c.options.Finalizer != "" {
		c.launch(c.searchUnselected)
	}
	if c.member != nil {
		c.launch(c.monitorReplica)
		if !c.options.FromEvents { // it finds keys without an object
			c.launch(c.enqueueFromRelatedObjects)
		}
	}
	failed := make(chan error, 1)
	c.launch(func(ctx context.Context) {
		if err := feed(ctx); err != nil {
			failed <- err
		} else if ctx.Err() == nil {
			c.stopAfterDrain()
		}
	})
	working, interrupt := context.WithCancel(running)
	drained := make(chan error)
	go func() { drained <- c.runWorkers(working) }()

	var err error
	select {
	case <-ctx.Done():
	case <-c.idle:
	case err = <-failed:
	}
	beginEnd()
	deadline := time.AfterFunc(c.options.DrainTimeout, func() {
		close(c.expired)
		interrupt()
	})
	c.endTerms()
	deadline.Stop()
	interrupt()
	interrupted := <-drained
	c.queue.ShutDown()
	stop()
	goroutines.Wait()
	c.closeHandlers()
	if unfinished := c.unfinishedError(interrupted); unfinished != nil {
		return errors.Join(err, unfinished)
	}
	return err
}

func (c *Controller) waitsForSync() bool { return !c.options.FromEvents || c.options.ReadsRelated }

// runWorkers runs the workers until ctx ends, which interrupts them.
func (c *Controller) runWorkers(ctx context.Context) error {
	if c.waitsForSync() {
		select {
		case <-c.synced:
		case <-ctx.Done():
			return nil
		}
	}
	return c.pool.Run(ctx)
}

// Sync waits until the controller has all objects of its sources, and closes Synced. Call it once,
// after the last source was added. If ctx ends first, the error says what is missing.
func (c *Controller) Sync(ctx context.Context) error {
	for _, s := range c.allSources() {
		if err := s.Informer.WaitSync(ctx); err != nil {
			return err
		}
	}
	for _, s := range c.allSources() {
		if s.Map != nil { // a mapping may read all stores
			if err := c.registerHandler(s); err != nil {
				return err
			}
		}
	}
	if err := c.flushHandlers(ctx, true); err != nil {
		return err
	}
	c.mu.Lock()
	clear(c.options.Restore) // of objects that exist no more
	close(c.synced)
	c.mu.Unlock()
	if !c.options.Once {
		trySignal(c.searches)
		return nil
	}
	if c.options.Finalizer != "" {
		if _, err := c.enqueueUnselected(ctx); err != nil {
			return err
		}
	}
	c.stopAfterDrain()
	return nil
}

// Synced is closed when the controller has seen all objects.
func (c *Controller) Synced() <-chan struct{} { return c.synced }

// stopAfterDrain lets Run end when all work is done.
func (c *Controller) stopAfterDrain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inputEnded = true
	c.stopIfIdle()
}

// stopIfIdle ends Run if the input has ended and no key has work. The caller holds mu.
func (c *Controller) stopIfIdle() {
	if c.inputEnded && c.busy == 0 {
		trySignal(c.idle)
	}
}

// trySignal puts a value into a channel that has room for one.
func trySignal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
