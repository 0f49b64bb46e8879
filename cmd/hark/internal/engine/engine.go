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

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// Program handles one object. It must be safe for concurrent use, and end soon
// after ctx.
type Program interface {
	// Run returns hook.ErrAgain to be run again without a failure, and a
	// *hook.ParkError to park the key. Any other error is a failure.
	Run(ctx context.Context, r *hook.Request) (hook.Result, error)
}

// Options of an Engine. Program and the functions whose names begin with On are
// required.
type Options struct {
	// Options of the controller. The engine sets Reconcile, OnEnd and Lane, and
	// calls AfterEnd only for runs.
	controller.Options

	Program Program

	// On has the types of changes that cause runs.
	On map[watch.EventType]bool

	// When selects the changes that cause runs, by the states after and before.
	// A state is nil if the object does not exist. A nil When selects all.
	When func(object, old map[string]any) (bool, error)

	// EdgeTriggered says that On and When select changes which a list of the
	// objects does not show.
	EdgeTriggered bool

	// Relations has the relations of all calls of AddRelated and AddOptional.
	Relations []Relation

	// Finalizer and FormerFinalizers are the names of finalizer.Options; ""
	// means none.
	Finalizer        string
	FormerFinalizers []string

	// LaneLabel is the label whose value is the lane of an object. Objects
	// without it get the lane of Queue.Lane.
	LaneLabel string

	// Resync is passed on as informer.HandlerOptions.Resync.
	Resync time.Duration

	// ManagerNamed says that the program certainly writes under FieldManager.
	ManagerNamed bool

	// Once ends Run when the objects of the first lists are done or parked.
	// RequeueAfter is then ignored, or fails a clean-up. Every try counts for
	// MaxTries, so that no program can keep the engine running.
	Once bool

	// WaitsForNamespaces makes Once wait for the namespaces whose lists are
	// forbidden.
	WaitsForNamespaces bool

	// ManagedFields keeps metadata.managedFields in requests.
	ManagedFields bool

	// State is the state that an earlier engine saved, or nil.
	State *State

	// Save is called with the changed state, at most once a second and at the
	// end. It may be nil.
	Save func(*State) error

	// OnCheck is called before the input of a run is checked with the server.
	// The function that it returns is called after the check. OnCheck may be
	// nil.
	OnCheck func() (done func())

	// OnPatch is passed on as finalizer.Options.OnPatch.
	OnPatch func() (done func())

	// OnLeft is called with keys whose changes were not run, and which no other
	// process may see.
	OnLeft func([]controller.Key)

	// OnFinalizersLeft is passed on as finalizer.Options.OnLeftScope.
	OnFinalizersLeft func([]controller.Key)

	// OnWhenError is called with each error of When.
	OnWhenError func(controller.Key, error)

	// OnSaveError is called when a periodic Save fails.
	OnSaveError func(error)
}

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

// source is an informer with the engine's handler.
type source struct {
	selection *listwatch.Source
	informer  *informer.Informer
	handler   *informer.Handler // nil for a related source
	sorter    *listSorter       // nil for a related source

	// optional is the name of an optional type in a request, or "".
	optional string

	// groupOf returns the same value for all objects that a run gets together.
	// It reads only metadata.
	groupOf   func(*wire.Object) string
	snapshots snapshots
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

// AddPrimary adds an informer for whose objects the program runs. Call it
// before Sync.
func (e *Engine) AddPrimary(selection *listwatch.Source, i *informer.Informer) error {
	for _, r := range e.options.Relations {
		if err := r.addIndex(i, r.primaryValue); err != nil {
			return err
		}
	}

	e.core.AddSource(&controller.Source{Informer: i, Selection: selection, Primary: true})
	e.requireNamespaces(i)

	options := informer.HandlerOptions{Name: e.options.Name, Resync: e.options.Resync}
	if e.finalizer != nil {
		options.OnMissedChanges = e.core.RequeueAll
		startInformer := func(o listwatch.Options) (*listwatch.Source, *informer.Informer) {
			return e.startFinalizerInformer(listwatch.New(selection.Client(), selection.Kind(), o),
				i.Scope())
		}
		err := e.finalizer.AddSource(selection, startInformer)
		if err != nil {
			return err
		}
	}

	sorter := &listSorter{
		deliver: func(event informer.Event) { e.deliver(new(selection.Kind()), selection, event) },
	}
	handler, err := i.Handle(sorter.handle, options)
	if err != nil {
		return err
	}

	s := &source{selection: selection, informer: i, handler: handler, sorter: sorter}
	s.groupOf = func(o *wire.Object) string { return o.Key().String() }

	// The first list is released as soon as it is complete, without waiting for
	// the other sources. Sync reports the error.
	e.watches.Go(func() { _ = s.waitSync(e.following) })

	e.adding.Lock()
	defer e.adding.Unlock()
	e.primary = append(e.primary, s)
	return nil
}

// waitSync waits until the mailboxes have the first list of a primary source.
func (s *source) waitSync(ctx context.Context) error {
	if err := s.handler.WaitSync(ctx); err != nil {
		return err
	}
	s.sorter.release()
	return nil
}

// FinalizerFailed is the first argument of Options.OnProblem if the finalizer's
// own watch fails.
const FinalizerFailed = "a request for the finalizer failed, retrying"

// startFinalizerInformer runs an informer for the finalizer until the last run
// has ended.
func (e *Engine) startFinalizerInformer(
	selection *listwatch.Source, scope scope.Scope,
) (*listwatch.Source, *informer.Informer) {
	onStatus := func(status reflector.Status) {
		if status.Reason == nil || status.Reason.Type == watch.ErrorExpired {
			return
		}
		e.options.OnProblem(FinalizerFailed, status.Reason)

		// One forbidden namespace does not stop the others.
		if scope.Namespaces != nil && status.Reason.Type == watch.ErrorForbidden {
			return
		}
		hasUsedAllTries := e.options.MaxTries > 0 && status.Failures >= e.options.MaxTries
		if e.options.Once && hasUsedAllTries {
			e.fail(nil) // the summary is incomplete
		}
	}

	i := informer.New(selection, informer.Options{
		Scope:      scope,
		AllowStale: selection.Options().AllowStale,
		Restores:   selection.Restores(),
		Reflector:  reflector.Options{OnStatus: onStatus},
	})
	e.requireNamespaces(i)
	e.watches.Go(func() { _ = i.Run(e.following) }) // it ends only with its context
	return selection, i
}

func (e *Engine) primarySources() []*source {
	e.adding.Lock()
	defer e.adding.Unlock()
	return e.primary
}

// Sync waits until the mailboxes have all objects. Call it once, after the last
// source was added. If ctx ends first, the error says what is missing.
func (e *Engine) Sync(ctx context.Context) error {
	for _, s := range e.primarySources() {
		if err := s.waitSync(ctx); err != nil {
			return err
		}
	}
	if err := e.followRelated(ctx); err != nil {
		return err
	}

	close(e.synced)
	select {
	case <-e.core.Synced():
		// Without replicas the term is open by now, so no later change is missed.
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Synced reports whether the engine has seen all objects.
func (e *Engine) Synced() bool { return chans.IsClosed(e.synced) && chans.IsClosed(e.core.Synced()) }

// flush waits until the mailboxes have the changes that are in the stores.
func (e *Engine) flush(ctx context.Context) error {
	for _, s := range e.primarySources() {
		if err := s.handler.Flush(ctx); err != nil {
			return err
		}
	}
	return nil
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
