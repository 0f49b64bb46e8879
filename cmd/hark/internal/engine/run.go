package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/tracing"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/outcome"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

func skip() (workqueue.Result, error) { return workqueue.Result{}, outcome.ErrSkipped }

// reconcile is the function of the controller. It does the oldest work in the mailbox of a key.
func (e *Engine) reconcile(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
	if err := e.flushScoped(ctx); err != nil {
		return workqueue.Result{}, err
	}
	cleanupIsDue := e.finalizer != nil && e.finalizer.IsDue(r.Key)
	e.mu.Lock()
	box := e.mailboxOf(r.Key)
	if cleanupIsDue { // it takes the place of a run for leaving the selection, which could delay it for ever
		for _, l := range box.removed {
			l.removal = ignored
		}
	}
	if box.kind != nil {
		r.Kind = box.kind
	}
	r.Object = box.object() // the store may be ahead of the causes
	r.Absence = observe.Present
	removed := slices.IndexFunc(box.removed, func(l *life) bool { return l.removal != ignored })
	if removed >= 0 {
		l := box.removed[removed]
		e.take(box, l, r)
		box.running.removal = true
		e.mu.Unlock()
		return e.runRemoval(ctx, r, box, l)
	}
	if l := box.present; l != nil && l.restoring {
		l.restoring = false
		saved := l.failure
		e.mu.Unlock()
		return workqueue.Result{}, &outcome.Restored{Tries: saved.Tries, Failures: saved.Failures, Err: errors.New(saved.Error), Parked: saved.Parked}
	}
	e.mu.Unlock()
	if e.finalizer != nil {
		return e.runFinalizer(ctx, r)
	}
	return e.runChanges(ctx, r)
}

// take moves the causes of a life into a run. The caller holds mu.
func (e *Engine) take(box *mailbox, l *life, r *controller.Reconcile) {
	box.running = &run{life: l, causes: l.causes}
	box.running.before.lastRun = box.lastRun
	box.running.before.news = l.news
	box.running.before.removal = l.removal
	box.lastRun = span{started: r.Started}
	r.Causes = l.causes
	if len(r.Causes) == 0 {
		r.Causes = []observe.Cause{controller.CauseWithoutObject(observe.ReasonRequeue)}
	}
	l.causes = nil
	l.requeue = false
	l.news = noNews
}

// runChanges runs the program for the present object, if that has work.
func (e *Engine) runChanges(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
	e.mu.Lock()
	box := e.mailboxOf(r.Key)
	l := box.present
	if !l.is(r.Object) {
		e.mu.Unlock()
		return skip()
	}
	if !l.hasChanges() && !l.requeue {
		defer e.mu.Unlock()
		if l.result == parked { // the key was dirty for another reason, and stays parked
			return workqueue.Result{}, &outcome.Restored{Tries: l.failure.Tries, Failures: l.failure.Failures, Err: errors.New(l.failure.Error), Parked: l.failure.Parked}
		}
		return skip()
	}
	if l.result == notRun { // the failures of an earlier object do not count
		e.core.ResetTries(r)
	}
	e.take(box, l, r)
	r.Object = l.object
	e.mu.Unlock()
	return e.runProgram(ctx, r)
}

// runCleanup runs the program for the finalizer.
func (e *Engine) runCleanup(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
	e.mu.Lock()
	box := e.mailboxOf(r.Key)
	l := box.present
	if !l.is(r.Last) {
		box.removed = slices.DeleteFunc(box.removed, func(l *life) bool { return l.is(r.Last) }) // it counts once
		l = box.lifeWithoutObject()
	}
	e.uncount(r.Key)
	e.take(box, l, r)
	now := time.Now()
	r.Causes = []observe.Cause{{Reason: observe.ReasonWatch, Received: now, Queued: now, Kind: r.Kind, Key: r.Item, Type: watch.EventDeleted, Old: r.Last}}
	e.mu.Unlock()

	result, err := e.runProgram(ctx, r)
	if e.options.Once && result.RequeueAfter > 0 {
		return workqueue.Result{}, errors.New("the clean-up is unfinished: the program has answered with requeueAfter")
	}
	return result, err
}

// lifeWithoutObject returns the life that has the results for an object which only the finalizer knows.
func (b *mailbox) lifeWithoutObject() *life {
	if at := slices.IndexFunc(b.removed, func(l *life) bool { return l.object == nil }); at >= 0 {
		return b.removed[at]
	}
	l := &life{absence: observe.Deleted}
	b.removed = append(b.removed, l)
	return l
}

// newObjectPatience is how long a failing removal may keep a new object of its name waiting.
const newObjectPatience = time.Minute

// runRemoval runs the program for an object that has left the cache.
func (e *Engine) runRemoval(ctx context.Context, r *controller.Reconcile, box *mailbox, l *life) (workqueue.Result, error) {
	e.mu.Lock()
	isFirstTry := l.removal == awaited
	r.Object = nil
	r.Last = l.object
	r.Absence = l.absence
	waited, _ := box.newObjectWaited()
	lastTry := !isFirstTry && waited >= newObjectPatience
	selection := box.selection
	byContent := box.selectsByContent()
	if isFirstTry {
		l.removal = tried
	}
	e.mu.Unlock()
	if isFirstTry {
		e.core.ResetTries(r)
	}

	if r.Absence != observe.Deleted {
		r.Absence = observe.Deleted
		if byContent { // a watch reports an object that leaves its selectors as deleted
			uid, exists, err := selection.Lookup(ctx, r.Item)
			if err != nil {
				return workqueue.Result{}, e.waitForServer(ctx, r, fmt.Errorf("cannot tell whether the object was deleted: %w", err))
			}
			if exists && uid == r.Last.UID() {
				r.Absence = observe.Unselected
			}
		}
	}
	e.mu.Lock()
	l.absence = r.Absence
	hasReturned := box.present.is(r.Last)
	e.mu.Unlock()
	if hasReturned || !e.runsFor(r.Absence) {
		return skip()
	}

	result, err := e.runProgram(ctx, r)
	if err != nil && lastTry && !controller.IsWait(err) {
		err = workqueue.Permanent(fmt.Errorf("given up, because a new object of this name waits: %w", err))
	}
	return result, err
}

// runsFor reports whether the program runs for a removal. With a finalizer, the clean-up is the run for a deletion.
func (e *Engine) runsFor(absence observe.Absence) bool {
	if absence == observe.Unselected {
		return e.options.On[hook.Unselected]
	}
	return e.options.On[watch.EventDeleted] && e.finalizer == nil
}

// newObjectWaited returns how long the later objects of the name have waited behind the first removal. ok is
// false if none waits.
func (b *mailbox) newObjectWaited() (waited time.Duration, ok bool) {
	lives := b.lives()
	for _, l := range lives[min(1, len(lives)):] {
		if len(l.causes) > 0 {
			return time.Since(l.causes[0].Queued), true
		}
	}
	return 0, false
}

// runProgram runs the program, and gives its errors the meanings of package workqueue.
func (e *Engine) runProgram(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
	related, err := e.passBarrier(ctx, r)
	if err != nil {
		return e.stopAtBarrier(ctx, r, err)
	}
	request, err := e.buildRequest(ctx, r, related)
	if err != nil {
		return workqueue.Result{}, workqueue.Permanent(err)
	}
	request.TraceParent = tracing.Parent(ctx)
	answer, err := e.options.Program.Run(ctx, request)
	e.logRun(r.Key)
	switch _, parks := errors.AsType[*hook.ParkError](err); {
	case err == nil:
		if e.options.Once && !e.isCleanup(r) {
			return workqueue.Result{}, nil
		}
		return workqueue.Result{RequeueAfter: answer.RequeueAfter}, nil
	case errors.Is(context.Cause(ctx), workqueue.ErrTimeout):
		text := "timed out after " + e.options.Timeout.String()
		if errors.Is(err, hook.ErrSilent) {
			text += ": " + hook.ErrSilent.Error()
		}
		err = &markedError{errors.New(text), workqueue.ErrTimeout}
	case parks && ctx.Err() == nil:
		err = workqueue.Permanent(err)
	case errors.Is(err, hook.ErrAgain) && !e.options.Once:
		err = &markedError{err, outcome.ErrAgain}
	}
	r.Secrets.Add(r.Kind, r.Object, r.Last)
	return workqueue.Result{}, r.Secrets.Hide(err) // the text goes into the summary and the state file
}

// markedError wraps a second error, which its text does not name.
type markedError struct {
	error
	mark error
}

func (e *markedError) Unwrap() []error { return []error{e.error, e.mark} }

// endReconcile records the result of a reconcile.
func (e *Engine) endReconcile(r *controller.Reconcile) {
	e.mu.Lock()
	defer e.mu.Unlock()
	box := e.mailboxOf(r.Key)
	ended := box.running
	box.running = nil
	if ended != nil {
		box.lastRun.ended = time.Now()
		e.recordRun(r, box, ended)
	} else if e.finalizer != nil {
		e.recordFinalizerStep(r, box)
	}
	e.tidy(r.Key, box)
	if ended != nil {
		e.enqueueNextWork(r, box, ended)
	}
}

// report passes a reconcile on, unless the mailbox had no work.
func (e *Engine) report(r *controller.Reconcile) {
	if r.Outcome.Counts() {
		e.failAfterPanic(r.Err)
		e.options.AfterEnd(r)
	}
}

// setResult stores how a reconcile has ended.
func (l *life) setResult(r *controller.Reconcile) {
	switch r.Outcome {
	case workqueue.Succeeded, workqueue.Requeued:
		l.result = done
	case workqueue.Retried:
		l.result = failing
		l.failure = failureOf(r)
	case workqueue.Parked:
		l.result = parked
		l.failure = failureOf(r)
	case workqueue.Interrupted:
		if !errors.Is(r.Err, replicas.ErrLeaseLost) {
			l.result = interrupted
		}
	}
}

// recordRun updates the life of a run that has ended. The caller holds mu, as for the functions below.
func (e *Engine) recordRun(r *controller.Reconcile, box *mailbox, ended *run) {
	l := ended.life
	l.setResult(r)
	l.requestFailed = false
	isDropped := l != box.present && l.removal == ignored
	switch r.Outcome {
	case workqueue.Retried, workqueue.Interrupted:
		if !isDropped {
			l.causes = controller.AppendCauses(controller.MarkTried(ended.causes), l.causes...)
			l.requeue = len(l.causes) == 0
		}
	case workqueue.Waiting:
		box.lastRun = ended.before.lastRun
		if !isDropped {
			l.causes = controller.AppendCauses(ended.causes, l.causes...)
			l.requeue = len(l.causes) == 0
			l.news = max(l.news, ended.before.news)
		}
		if ended.removal && !isDropped {
			l.removal = ended.before.removal
		}
	case workqueue.Requeued:
		l.requeue = !isDropped
		if ended.removal {
			l.removal = repeated
		}
	case workqueue.Parked:
		if ended.removal {
			e.abandonRemoved(r.Key, l)
			l.removal = ignored
			l.result = notRun // it is counted
		}
	default:
		if ended.removal {
			l.removal = ignored
		}
	}
}

// recordFinalizerStep records a reconcile in which the finalizer has not run the program.
func (e *Engine) recordFinalizerStep(r *controller.Reconcile, box *mailbox) {
	l := box.present
	if _, restored := errors.AsType[*outcome.Restored](r.Err); restored || r.Outcome == workqueue.Waiting {
		return
	}
	if r.Outcome != workqueue.Skipped { // a request has failed
		if l == nil {
			e.uncount(r.Key)
			l = box.lifeWithoutObject()
		}
		l.setResult(r)
		l.requestFailed = true
		l.news = noNews
		return
	}
	box.removed = slices.DeleteFunc(box.removed, func(l *life) bool { return l.object == nil })
	if l == nil {
		return
	}
	if l.object.Deleting() { // the program gets no changes of a terminating object
		l.causes = nil
	}
	if l.requestFailed { // that failure has ended
		l.requestFailed = false
		l.result = notRun
	}
}

// enqueueNextWork makes a key dirty for the work that has waited behind a run.
func (e *Engine) enqueueNextWork(r *controller.Reconcile, box *mailbox, ended *run) {
	isRetried := r.Outcome == workqueue.Retried || r.Outcome == workqueue.Interrupted
	hasOnlyRepeats := box.present == nil && !box.hasRemovals()
	mayHaveWork := box.hasWork() || e.finalizer != nil
	switch {
	case r.Outcome == workqueue.Waiting: // the end of the wait queues the key
	case isRetried && ended.removal:
		if waited, ok := box.newObjectWaited(); ok {
			e.enqueue(r.Key, observe.Cause{}, workqueue.AddOptions{After: newObjectPatience - waited})
		}
	case isRetried:
		if box.isEmpty() && e.finalizer == nil {
			e.core.Forget(r.Key) // a filter has dropped the removal
		}
	case ended.life.removal == repeated && hasOnlyRepeats: // RequeueAfter has set its time
	case ended.removal && mayHaveWork:
		e.enqueue(r.Key, observe.Cause{}, workqueue.AddOptions{})
	}
}
