// Package engine runs a program as a controller. It is a client of package
// controller.
//
// The controller knows only that a key is dirty, but a program wants to know
// what has happened. So each key has a mailbox. Events pass --on and --when
// into the mailbox, and make the key dirty: see post.go. A reconcile takes the
// next work from the mailbox, and runs the program: see run.go. The queue alone
// decides when: order, debounce, pace and retries are its options. Between two
// runs of a key stands a barrier: see barrier.go. A key whose input is not
// known waits: see wait.go. Namespaces may enter and leave the sources: see
// scope.go.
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
	options   Options
	core      *controller.Controller
	finalizer *finalizer.Finalizer // nil without Options.Finalizer
	manager   fieldManager
	synced    chan struct{} // closed by Sync
	lookups   chan lookup   // from requestLookup to runLookups

	// Set by Run.
	fail      context.CancelCauseFunc
	stopped   <-chan struct{} // Done of the caller's context
	ended     <-chan struct{} // closed a moment after stopped, or by fail
	following context.Context // ends after the last run
	watches   sync.WaitGroup  // of the goroutines that AddPrimary starts

	adding  sync.Mutex // guards the fields below
	primary []*source
	related map[Relation][]*source

	// required has the informers that were passed to requireNamespaces,
	// including those of the finalizer.
	required []*informer.Informer

	// mu guards the fields below, and all mailboxes. Under it the engine calls
	// the controller, but neither the program nor Options.When.
	mu        sync.Mutex
	mailboxes resourcekey.Map[*mailbox]
	backlogs  map[string]*backlog        // by namespace
	terms     []*controller.Term         // that have begun and not ended
	restored  map[controller.Key]Failure // of Options.State, until their objects arrive
	finished  int                        // objects that are gone, and whose last run has succeeded

	// waitingCleanups has the terminating objects that were not cleaned up when
	// the engine stopped. It is only set without replicas.
	waitingCleanups map[controller.Key]bool

	// abandoned has the newest maxAbandoned pieces of work that were given up.
	abandoned []Failure

	// provisional has the counted results of objects whose clean-ups the
	// finalizer owes. An entry ends with the beginning of that clean-up, or
	// with the finalizer's record.
	provisional map[controller.Key]provisionalCount

	// pendingLookups is the number of look-ups that are requested and have not
	// ended.
	pendingLookups int

	// runLog tells the barrier which run a key must wait for.
	runLog runLog

	// unlisted has the namespaces that were not listed when the work ended.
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
// returns the errors of feed and of the last Save. The summary has the
// unfinished work.
func (e *Engine) Run(ctx context.Context, feed func(context.Context) error) (Summary, error) {
	// The informers outlive ctx, because the last runs still need them.
	following, stopFollowing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopFollowing()

	caller := ctx
	ctx, e.fail = context.WithCancelCause(ctx)
	defer e.fail(nil)
	e.stopped = caller.Done()
	e.ended = ctx.Done()
	e.following = following

	var goroutines sync.WaitGroup
	var feedErr error
	goroutines.Go(func() {
		// The controller waits for all sources that it has at its start. Let it
		// start without any, so that a missing type does not hold up the
		// others.
		if e.sourcesAreIndependent() {
			select {
			case <-e.core.Synced():
			case <-following.Done():
			}
		}

		err := feed(following)
		if caller.Err() == nil && following.Err() == nil {
			feedErr = err
			e.fail(nil)
		}
	})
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
	e.fail(nil)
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

// isStopping reports whether Run has begun to end. The Elector follows the
// caller's context, and so may end a term before the engine's own context has
// ended.
func (e *Engine) isStopping() bool { return chans.IsClosed(e.stopped) || chans.IsClosed(e.ended) }

// sourcesAreIndependent reports whether each type can run while another one is
// missing.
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
func (e *Engine) stopWhenDone(ctx context.Context) {
	for sleep.For(ctx, doneInterval) == nil {
		if !e.Synced() {
			continue
		}

		// Look at the namespaces before the flush. The objects of a list that
		// ends after it may not be in the mailboxes yet.
		unlisted := e.unlistedNamespaces()
		if slices.ContainsFunc(unlisted, e.isAwaited) || e.flushScoped(ctx) != nil {
			continue
		}

		if e.isIdle() {
			e.recordUnlisted(unlisted)
			e.fail(nil)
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
		e.fail(fmt.Errorf("%w: %v\n%s", errPanicked, err, p.Stack))
	}
}
