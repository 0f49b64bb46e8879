// Package engine is the core of "hark run". It runs an external program as the
// reconcile function of a controller.
//
// The controller knows only that a key is dirty, but a program wants to know
// what happened. The engine therefore keeps a mailbox for each key, which holds
// the changes since its last run. A change takes this path:
//
//	source.go   an informer reports the change
//	post.go     if it passes --on and --when, it enters the mailbox
//	run.go      a reconcile takes the oldest work from the mailbox
//	barrier.go  the input is checked for the writes of the previous run
//	request.go  the input is converted for the program, which then runs
//	record.go   the result is stored in the mailbox
//
// The controller's queue alone decides when a key runs. Order, debouncing,
// pacing and retries are its options.
package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/workqueue"
)

// Engine runs a program for the changes of its sources.
type Engine struct {
	// Set by New.
	options   Options
	core      *controller.Controller
	finalizer *finalizer.Finalizer // nil without Options.Finalizer
	manager   fieldManager
	synced    chan struct{} // closed by Sync
	lookups   chan lookup   // from requestLookup to runLookups

	// Set by Run.
	cancel    context.CancelCauseFunc // ends Run; nil is no error
	stopped   <-chan struct{}         // Done of the caller's context
	ended     <-chan struct{}         // closed a moment after stopped, or by cancel
	following context.Context         // of the informers; ends after the last run
	watches   sync.WaitGroup          // of the goroutines that AddPrimary starts

	// sourcesMu guards the next three fields while sources are added.
	sourcesMu sync.Mutex
	primary   []*source
	related   map[Relation][]*source

	// required holds the informers that were passed to requireNamespaces,
	// including those of the finalizer.
	required []*informer.Informer

	// mu guards the fields below, and all mailboxes. Under it the engine calls
	// the controller, but neither the program nor Options.When.
	mu        sync.Mutex
	mailboxes resourcekey.Map[*mailbox]
	backlogs  map[string]*backlog        // by namespace
	terms     []*controller.Term         // that have begun and not ended
	restored  map[controller.Key]Failure // of Options.State, until their objects arrive
	runLog    runLog                     // tells the barrier which run a key must wait for

	// The remaining fields hold what the summary cannot find in the mailboxes.

	// finished counts the objects that are gone, and whose last run succeeded.
	finished int

	// waitingCleanups holds the terminating objects that were not cleaned up when
	// the engine stopped. It is only set without replicas.
	waitingCleanups map[controller.Key]bool

	// abandoned holds the newest maxAbandoned pieces of work that were given up.
	abandoned []Failure

	// olderAbandoned counts the entries that abandon has pushed out of abandoned.
	olderAbandoned int

	// provisional holds the results that are already counted, but which a
	// cleanup may still replace. An entry is deleted when that cleanup begins,
	// or when the finalizer forgets the object.
	provisional map[controller.Key]provisionalCount

	// pendingLookups is the number of lookups that are requested and have not
	// ended.
	pendingLookups int

	// unlisted holds the namespaces that were not listed when the work ended.
	unlisted []string
}

// errPanicked is wrapped by the error of Run after a panic, which is a bug of
// the tool.
var errPanicked = errors.New("engine: a run panicked")

// New returns an engine. It does nothing before Run.
func New(o Options) *Engine {
	e := &Engine{
		options:     o,
		manager:     fieldManager{name: o.FieldManager},
		synced:      make(chan struct{}),
		related:     map[Relation][]*source{},
		backlogs:    map[string]*backlog{},
		lookups:     make(chan lookup, maxAbandoned),
		provisional: map[controller.Key]provisionalCount{},
		runLog:      runLog{byKey: map[controller.Key]runNumber{}},
		restored:    o.State.failures(),
	}
	e.manager.confirmed.Store(o.ManagerNamed)

	core := o.Options
	core.Reconcile = e.reconcile
	core.OnEnd = e.endReconcile
	core.AfterEnd = e.report
	if o.LaneLabel != "" {
		core.Lane = func(k controller.Key) string { return e.laneOf(e.core.Object(k)) }
	}
	e.core = controller.New(core)

	// The finalizer begins to listen before the engine does, because the
	// mailboxes must not be older than its records.
	if o.Finalizer != "" {
		e.finalizer = finalizer.New(e.core, finalizer.Options{
			Name:        o.Finalizer,
			Former:      o.FormerFinalizers,
			Reconcile:   e.runChanges,
			Cleanup:     e.runCleanup,
			OnPatch:     o.OnPatch,
			OnReleased:  e.keepCount,
			OnLeftScope: o.OnFinalizersLeft,
			OnLost:      func(keys []controller.Key, _ error) { e.reportLostCleanups(keys) },
		})
	}

	e.core.Listen(e)
	e.core.ListenToScope(e)
	return e
}

// Run works until ctx ends, or with Options.Once until all is done. feed adds
// the sources, calls Sync, and runs the informers until its context ends. Run
// returns the errors of feed and of the last Save. The summary lists the
// unfinished work.
func (e *Engine) Run(ctx context.Context, feed func(context.Context) error) (Summary, error) {
	// The informers outlive ctx, because the last runs still need them.
	following, stopFollowing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopFollowing()

	e.stopped = ctx.Done()
	ctx, e.cancel = context.WithCancelCause(ctx)
	defer e.cancel(nil)
	e.ended = ctx.Done()
	e.following = following

	var goroutines sync.WaitGroup
	var feedErr error
	goroutines.Go(func() { feedErr = e.runFeed(following, feed) })
	goroutines.Go(func() { e.runLookups(following) })
	if e.options.Save != nil {
		restored := e.Failures()
		goroutines.Go(func() { e.saveStatePeriodically(ctx, restored) })
	}
	if e.options.Once {
		goroutines.Go(func() { e.stopWhenDone(ctx) })
	}

	// The controller's error is not returned, because the summary says what is
	// incomplete or was interrupted.
	coreErr := e.core.Run(ctx, e.awaitSources)
	if errors.Is(coreErr, informer.ErrStopped) {
		// The feed has stopped an informer, and is about to say why.
		<-ctx.Done()
	}

	// The last run has ended, so the informers can stop too.
	e.cancel(nil)
	e.recordUnlisted(e.unlistedNamespaces())
	stopFollowing()
	goroutines.Wait()
	e.watches.Wait()

	err := feedErr
	if cause := context.Cause(ctx); errors.Is(cause, errPanicked) {
		err = errors.Join(cause, err)
	}
	if e.options.Save != nil {
		err = errors.Join(err, e.options.Save(stateOf(e.Failures())))
	}
	return e.Summary(), err
}

// runFeed calls feed. If that returns before it was asked to stop, runFeed ends
// Run and returns the error of feed.
func (e *Engine) runFeed(ctx context.Context, feed func(context.Context) error) error {
	// The controller waits for all sources that it has at its start. Let it
	// start without any, so that a missing type does not hold up the others.
	if e.sourcesAreIndependent() {
		select {
		case <-e.core.Synced():
		case <-ctx.Done():
		}
	}

	err := feed(ctx)

	// Once a stop has been requested, an error of feed is no longer a failure.
	if chans.IsClosed(e.stopped) || ctx.Err() != nil {
		return nil
	}
	e.cancel(nil)
	return err
}

// isStopping reports whether Run has begun to end. The Elector follows the
// caller's context, and so may end a term before the engine's own context has
// ended.
func (e *Engine) isStopping() bool { return chans.IsClosed(e.stopped) || chans.IsClosed(e.ended) }

// sourcesAreIndependent reports whether each type can run while another one is
// missing. Otherwise the controller starts only after Sync, when all sources
// have been added and listed. For example, a run with related objects would
// else get an incomplete input.
func (e *Engine) sourcesAreIndependent() bool {
	return e.options.Replicas == nil && e.finalizer == nil && len(e.options.Relations) == 0
}

// awaitSources blocks until the controller may start.
func (e *Engine) awaitSources(ctx context.Context) error {
	if e.sourcesAreIndependent() {
		return nil
	}
	select {
	case <-e.synced:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// doneInterval is the time between two checks of stopWhenDone.
const doneInterval = 10 * time.Millisecond

// stopWhenDone ends Run when all objects are known, and each is done or parked.
// It polls, because that depends on the informers, the queue, the mailboxes and
// the lookups together.
func (e *Engine) stopWhenDone(ctx context.Context) {
	for sleep.For(ctx, doneInterval) == nil {
		if !e.Synced() {
			continue
		}

		// Look at the namespaces before the flush. The objects of a list that
		// ends after it may not be in the mailboxes yet.
		unlisted := e.unlistedNamespaces()
		if slices.ContainsFunc(unlisted, e.isAwaited) {
			continue
		}
		if err := e.flushScoped(ctx); err != nil {
			continue
		}

		if e.isIdle() {
			e.recordUnlisted(unlisted)
			e.cancel(nil)
		}
	}
}

// isIdle reports whether no work is queued, running or about to be queued.
func (e *Engine) isIdle() bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	queue := e.core.Status().Queue
	if queue.Queued+queue.Delayed+queue.Processing > 0 || e.pendingLookups > 0 {
		return false
	}

	// A key can have work without being queued, while it waits for the event of
	// the finalizer's patch.
	for k, box := range e.mailboxes.All() {
		if box.hasWork() && e.core.HasNamespace(k) {
			return false
		}
	}
	return true
}

// failAfterPanic ends Run if a run has panicked.
func (e *Engine) failAfterPanic(err error) {
	if p, ok := errors.AsType[*workqueue.PanicError](err); ok {
		e.cancel(fmt.Errorf("%w: %v\n%s", errPanicked, err, p.Stack))
	}
}
