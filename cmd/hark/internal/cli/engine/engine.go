// Package engine runs a program as a controller. It is the tool's face of package controller: it turns
// reconciles into requests, applies --on and --when, and saves the state file.
package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/cmd/hark/internal/cli/tracing"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Program handles one object. It must be safe for concurrent use, and end soon after ctx.
type Program interface {
	// Run returns hook.ErrAgain to be run again without a failure, and a
	// *hook.ParkError to park the key. Any other error is a failure.
	Run(ctx context.Context, r *hook.Request) (hook.Result, error)
}

// Options of an Engine. Program and the functions whose names begin with On are required.
type Options struct {
	// Options of the controller. The engine sets Reconcile, FromEvents, ReadsRelated, Ignore and Restore.
	controller.Options
	Program Program
	// On has the types of changes that cause runs.
	On map[watch.EventType]bool
	// When selects the changes that cause runs, by the states after and before. A state is nil if
	// the object does not exist. A nil When selects all.
	When func(object, old map[string]any) (bool, error)
	// Relations has the relations of all calls of AddRelated.
	Relations []Relation
	// Finite means that the engine ends by itself. RequeueAfter is then ignored, or fails a clean-up. Every try
	// counts for MaxTries, so that no program can keep the engine running.
	Finite bool
	// ManagedFields keeps metadata.managedFields in requests.
	ManagedFields bool
	// State is the state that an earlier engine saved, or nil.
	State *State
	// Save is called with the changed state, at most once a second and at the end. It may be nil.
	Save func(*State) error

	// OnLoop is called when a hot loop begins or gets a longer delay.
	OnLoop      func(*hook.Request, *observe.Loop)
	OnWhenError func(controller.Key, error)
	OnSaveError func(error)
}

// Engine runs a program for the changes of its sources.
type Engine struct {
	*controller.Controller
	options Options
	fail    context.CancelCauseFunc // set by Run

	adding  sync.Mutex // guards the fields below until Sync; then they are only read
	primary []*controller.Source
	related map[Relation][]*controller.Source
}

// errPanicked is wrapped by the error of Run after a panic, which is a bug of the tool.
var errPanicked = errors.New("engine: a run panicked")

// errGaveUp is wrapped by the error of Run after MaxTries failed requests for the finalizer, with Once.
var errGaveUp = errors.New("engine: too many failed requests")

// New returns an engine. It does nothing before Run.
func New(o Options) *Engine {
	e := &Engine{options: o, related: map[Relation][]*controller.Source{}}
	core := o.Options
	core.Reconcile, core.FromEvents, core.Restore, core.Loops.Throttle = e.reconcile, true, o.State.failures(), true
	core.ReadsRelated = len(o.Relations) > 0
	core.Ignore = map[observe.Absence]bool{observe.Deleted: !o.On[watch.EventDeleted], observe.Unselected: !o.On[hook.Unselected]}
	core.OnEnd = func(r *controller.Reconcile) {
		if p, ok := errors.AsType[*workqueue.PanicError](r.Err); ok {
			e.fail(fmt.Errorf("%w: %v\n%s", errPanicked, r.Err, p.Stack))
		}
		o.OnEnd(r)
	}
	if o.Once && o.Finalizer != "" {
		var failures atomic.Int64 // of requests outside of runs, which the controller retries for ever
		core.OnProblem = func(what string, err error) {
			if (what == controller.FinalizerFailed || what == controller.LookupFailed) && failures.Add(1) == int64(o.MaxTries) {
				e.fail(&markedError{err, errGaveUp})
				return
			}
			o.OnProblem(what, err)
		}
	}
	e.Controller = controller.New(core)
	return e
}

// Source returns a source with the engine's filter.
func (e *Engine) Source(selection *kube.Source, i *untyped.Informer) *controller.Source {
	return &controller.Source{Informer: i, Selection: selection, Primary: true, Filter: e.causesRun}
}

// Run is controller.Controller.Run. It returns the errors of the feed and of the last Save. The
// summary has the unfinished work.
func (e *Engine) Run(ctx context.Context, feed func(context.Context) error) (controller.Summary, error) {
	ctx, e.fail = context.WithCancelCause(ctx)
	defer e.fail(nil)
	var saving sync.WaitGroup
	if e.options.Save != nil {
		restored := e.Failures()
		saving.Go(func() { e.saveStatePeriodically(ctx, restored) })
	}
	var err error
	ended := false
	_ = e.Controller.Run(ctx, func(running context.Context) error {
		result := feed(running)
		if ctx.Err() == nil && running.Err() == nil {
			err, ended = result, result == nil
		}
		return result
	})
	if cause := context.Cause(ctx); errors.Is(cause, errPanicked) || errors.Is(cause, errGaveUp) {
		err = errors.Join(cause, err)
	}
	e.fail(nil)
	if saving.Wait(); e.options.Save != nil {
		err = errors.Join(err, e.options.Save(stateOf(e.Failures())))
	}
	summary := e.Summary()
	if e.options.Finite && !e.options.Once {
		summary.Complete = ended
	}
	return summary, err
}

// causesRun reports whether a change causes a run.
func (e *Engine) causesRun(kind *kube.Kind, event untyped.Event) bool {
	if on := e.options.On; !on[event.Type] && !(event.Type == watch.EventDeleted && on[hook.Unselected]) {
		return false
	}
	if e.options.When == nil {
		return true
	}
	object, err := follow.Decode(*kind, event.New)
	old, oldErr := follow.Decode(*kind, event.Old)
	if err != nil || oldErr != nil {
		return true // the run reports the error
	}
	selected, err := e.options.When(object, old)
	if err != nil {
		e.options.OnWhenError(controller.Key{Resource: kind.String(), Key: event.Key}, err)
	}
	return selected
}

// reconcile runs the program, and gives its errors the meanings of package workqueue.
func (e *Engine) reconcile(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
	request, err := e.buildRequest(ctx, r)
	if err != nil {
		return workqueue.Result{}, workqueue.Permanent(err)
	}
	if request.TraceParent = tracing.Parent(ctx); r.Loop != nil {
		e.options.OnLoop(request, r.Loop)
	}
	result, err := e.options.Program.Run(ctx, request)
	if e.options.Finite {
		if err == nil && result.RequeueAfter > 0 && e.isCleanup(r) {
			err = errors.New("the clean-up is unfinished: the program has answered with requeueAfter")
		}
		result.RequeueAfter = 0
	}
	switch _, parks := errors.AsType[*hook.ParkError](err); {
	case err == nil:
	case errors.Is(context.Cause(ctx), workqueue.ErrTimeout):
		text := "timed out after " + e.options.Timeout.String()
		if errors.Is(err, hook.ErrSilent) {
			text += ": " + hook.ErrSilent.Error()
		}
		err = &markedError{errors.New(text), workqueue.ErrTimeout}
	case parks && ctx.Err() == nil:
		err = workqueue.Permanent(err)
	case errors.Is(err, hook.ErrAgain) && !e.options.Finite:
		err = &markedError{err, workqueue.ErrAgain}
	}
	return workqueue.Result{RequeueAfter: result.RequeueAfter}, err
}

// markedError wraps a second error, which its text does not name.
type markedError struct {
	error
	mark error
}

func (e *markedError) Unwrap() []error { return []error{e.error, e.mark} }
