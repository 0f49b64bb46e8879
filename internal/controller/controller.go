package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller/expiring"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/workqueue"
)

// Key identifies an object of any kind. It is the item of the work queue.
type Key = resourcekey.Key

// Controller reconciles the keys of its sources. It owns a work queue and its
// workers, whereas the informers and the Elector belong to the caller. The
// package comment describes the states of its keys and terms.
//
// A Controller is safe for concurrent use.
type Controller struct {
	// These fields do not change during Run.
	options        Options
	queue          *workqueue.Queue[Key]
	pool           *workqueue.Pool[Key]
	listeners      []TermListener
	scopeListeners []ScopeListener

	// These fields do their own synchronization.
	parts      partTable
	observers  observers
	requeueAll requeueAll
	loops      loops
	fights     fights
	waited     expiring.Map[Key, int] // the next Reconcile.Waits of each key

	// stopping is closed when the context of Run ends. If the Elector has the
	// same context, that happens before the shutdown ends any term. Otherwise a
	// term may end first, and the last status then lacks its keys.
	stopping <-chan struct{}

	grants     []chan *grant  // by shard; they pass Leases to runShard
	synced     chan struct{}  // closed when the caches are complete, and Enqueue works
	newTerms   chan struct{}  // signaled when a term sets Term.unmapped
	background sync.WaitGroup // the goroutines that Run waits for

	// mu guards all fields below, and the state of each Term.
	mu          sync.Mutex
	sources     []*Source   // only appended to
	terms       []*Term     // by shard; nil while this process stands by
	termChanged []time.Time // by shard; when its term was last set or cleared
	catchUps    catchUpTimes
	// requestsFailReported is when RequestsFail was last reported, or zero.
	requestsFailReported time.Time

	// running contains each reconcile from beginReconcile until endReconcile.
	running map[Key]*Reconcile
	// waits contains the keys that wait until a cache can answer a read.
	waits waits
	// expected contains the events that the next reconcile of each key must see.
	// See forms.go.
	expected map[Key]expectations
	// refusedSince contains the keys whose last reconcile was refused a read
	// because of a pending write, with the end of the first such reconcile in a
	// row.
	refusedSince map[Key]time.Time

	// The remaining fields hold keys without an object, which cannot be found
	// through the stores.

	// unfinishedAbsent contains those that their last reconcile left delayed,
	// parked or waiting.
	unfinishedAbsent resourcekey.Map[struct{}]
	// dropped contains those whose object left the store although its namespace
	// is still in the scope. See handleDroppedObject.
	dropped resourcekey.Map[struct{}]
	// parkedAbsent lists those that were parked, the oldest first. Some may have
	// been woken since.
	parkedAbsent []Key
}

// New returns a controller. It does nothing before Run.
func New(o Options) *Controller {
	c := &Controller{
		options:      o,
		synced:       make(chan struct{}),
		newTerms:     make(chan struct{}, 1),
		parts:        partTable{changes: scope.NewChanges(), flushes: make(chan chan struct{})},
		running:      map[Key]*Reconcile{},
		expected:     map[Key]expectations{},
		refusedSince: map[Key]time.Time{},
	}
	c.observers.init()
	c.requeueAll.init()

	c.queue = workqueue.New(o.Queue)
	c.pool = workqueue.NewPool(c.queue, c.reconcile, workqueue.PoolOptions[Key]{
		Workers:    o.Workers,
		Timeout:    o.Timeout,
		StuckGrace: o.StuckGrace,
		MaxTries:   o.MaxTries,
		OnEnd:      c.endReconcile,
		OnStuck:    o.OnStuck,
		OnAllBusy:  o.OnAllBusy,

		// The pool interrupts its reconciles at once, because Controller.work
		// stops it only after the drain.
		DrainTimeout: -1,
		// Failures are reported through Options.AfterEnd.
		Logger: slog.New(slog.DiscardHandler),
	})

	shards := 1
	if o.Replicas != nil {
		shards = len(o.Replicas.Status().Leases)
	}
	c.terms = make([]*Term, shards)
	c.termChanged = make([]time.Time, shards)
	for range shards {
		c.grants = append(c.grants, make(chan *grant))
	}
	return c
}

// ErrUnfinished is wrapped by errors about work that was not done.
var ErrUnfinished = errors.New("work is unfinished")

// Unfinished returns an error that wraps ErrUnfinished, and names up to ten
// keys. what describes them, such as "interrupted". Without keys it returns nil.
func Unfinished(what string, keys []Key) error {
	if len(keys) == 0 {
		return nil
	}
	const maxNamed = 10
	named := keys[:min(len(keys), maxNamed)]
	return fmt.Errorf("%w: %d %s: %v", ErrUnfinished, len(keys), what, named)
}

// Run works until ctx ends, and then for at most DrainTimeout and StuckGrace.
// Call it once. The caller runs Options.Replicas with the same ctx, and the
// informers until Run has returned. The controller is a member of the Elector
// until ctx ends.
//
// connect adds the sources. Work begins when it has returned, and these sources
// are synced. Run returns the error of connect, or says that ctx ended before
// the sync. If it has interrupted reconciles, the error wraps ErrUnfinished. A
// reconcile that is stuck goes on after Run.
func (c *Controller) Run(ctx context.Context, connect func(context.Context) error) error {
	c.stopping = ctx.Done()

	// Reconciles go on for a while after ctx has ended, so the goroutines that
	// serve them need a context that lasts until Run returns.
	background, endBackground := context.WithCancel(context.WithoutCancel(ctx))
	c.observers.start(background)
	c.waits.init(background)
	defer func() {
		endBackground()
		c.stopWaits()
		c.closeHandlers()
		c.background.Wait()
		c.observers.wait()
		c.queue.ShutDown()
	}()

	var member membership.Member
	if c.options.Replicas != nil {
		member = c.joinElector(background)
	}

	if err := c.start(ctx, connect); err != nil {
		return err
	}
	for _, s := range c.allSources() {
		c.requeueAtLateSync(background, s)
	}

	c.noteOpenParts()
	c.background.Go(func() { c.followScope(background) })
	c.background.Go(func() { c.runRequeueAll(background) })
	c.background.Go(func() { c.forgetRecentKeys(background) })

	// Without an Elector, the only term maps its keys and closes synced itself.
	// With one, the process may stand by and never have a term.
	if c.options.Replicas != nil {
		close(c.synced)
		c.background.Go(func() { c.enqueueMappedKeysOfNewTerms(background) })
		c.background.Go(func() { c.reportReadiness(background, member) })
	}

	return c.work(ctx, background)
}

// joinElector makes the controller a member of the Elector until it stops.
func (c *Controller) joinElector(background context.Context) membership.Member {
	member := c.options.Replicas.Join(c.lead)
	c.background.Go(func() {
		select {
		case <-c.stopping:
		case <-background.Done(): // the start failed
		}
		member.Leave()
	})
	return member
}

// Discard tells the observers that the controller has ended. Call it instead of
// Run.
func (c *Controller) Discard() {
	// An observer learns of the end from the context of its Hooks.Run, so run
	// these hooks with one that has already ended.
	ended, end := context.WithCancel(context.Background())
	end()
	c.observers.start(ended)
	c.observers.wait()
}

// start calls connect, and waits for the first lists of the sources. Only then
// does it add the handlers, because a mapping may read any store.
func (c *Controller) start(ctx context.Context, connect func(context.Context) error) error {
	err := connect(ctx)
	sources := c.allSources()
	if err == nil {
		err = waitForFirstLists(ctx, sources)
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w while %s", context.Cause(ctx), c.Status().Waiting)
	}

	for _, s := range sources {
		s.otherForms = c.otherFormsOf(s)
		if err == nil {
			err = c.addHandler(s)
		}
	}
	return err
}

// waitForFirstLists waits until the sources are synced, except for dispensable
// ones that keep failing.
func waitForFirstLists(ctx context.Context, sources []*Source) error {
	for _, s := range sources {
		if s.IsDispensable {
			continue
		}
		if err := s.Informer.WaitSync(ctx); err != nil {
			return err
		}
	}

	// The required sources are synced by now, so this waits only for the others.
	return forEachSource(sources, func(s *Source) error {
		return s.Informer.WaitSyncUnlessFailing(ctx)
	})
}

// requeueAtLateSync handles a source that was not synced when the controller
// started. Its initial events will queue no keys, so all keys are queued once it
// has synced. A source that is only read needs no such help, because its readers
// are already waiting for it.
func (c *Controller) requeueAtLateSync(ctx context.Context, s *Source) {
	mapsObjects := s.Map != nil && !s.Read
	if !mapsObjects || chans.IsClosed(s.Informer.Synced()) {
		return
	}

	c.background.Go(func() {
		if s.Informer.WaitSync(ctx) == nil {
			c.RequeueAll()
		}
	})
}

// work runs the workers and the terms until ctx ends, and then lets them end.
// background must outlast ctx, because the last reconciles run under it.
func (c *Controller) work(ctx, background context.Context) error {
	working, interrupt := context.WithCancel(background)
	defer interrupt()
	poolEnded := make(chan error)
	go func() {
		err := c.pool.Run(working)

		// The pool has given up on the reconciles that still run. Their terms must
		// do so too, or shards.Wait below would not return.
		c.stopWaitingForReconciles()
		poolEnded <- err
	}()

	var shards sync.WaitGroup
	for shard := range c.grants {
		shards.Go(func() { c.runShard(background, shard) })
	}
	<-ctx.Done()

	// The terms are closing now, and wait for their running reconciles. Those
	// that have not ended after DrainTimeout are interrupted.
	deadline := time.AfterFunc(c.options.DrainTimeout, interrupt)
	defer deadline.Stop()
	shards.Wait()
	interrupt()

	return describeDrainError(<-poolEnded)
}

// describeDrainError turns the error of the pool into that of Run. It returns
// nil if no reconcile was interrupted.
func describeDrainError(err error) error {
	drain, ok := errors.AsType[*workqueue.DrainError[Key]](err)
	if !ok {
		return nil
	}
	interrupted := slices.DeleteFunc(drain.Left, func(k Key) bool {
		return slices.Contains(drain.Stuck, k)
	})
	return errors.Join(
		Unfinished("interrupted", interrupted),
		Unfinished("stuck and still running", drain.Stuck),
	)
}

// Synced returns a channel that is closed when the caches are complete.
func (c *Controller) Synced() <-chan struct{} { return c.synced }
