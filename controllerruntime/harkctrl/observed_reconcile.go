package harkctrl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"runtime/pprof"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/stuck"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// This file records each reconcile of a wrapped controller for the observers,
// such as the metrics and the dashboard: why it ran, how long it took, and how
// it ended.

// lastRun is what is remembered about a key's last reconcile.
type lastRun struct {
	outcome workqueue.Outcome
	tries   int   // 1, plus the retried failures directly before it
	err     error // with the values of Secrets hidden
	ended   time.Time
	due     time.Time // when its RequeueAfter expires, or zero

	// written is the object's resourceVersion after a reconcile without an error,
	// if the object changed meanwhile. Otherwise it is "".
	written string

	// loop is the hot loop that the reconcile was part of, or zero.
	loop workqueue.Loop
}

var (
	errGoexit = errors.New("the reconcile has called runtime.Goexit")

	// errTerminal matches any reconcile.TerminalError in errors.Is.
	errTerminal = reconcile.TerminalError(nil)

	secretKind = &kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Secret")}
)

// Reconcile calls the user's Reconciler between the observers' Started and Ended
// hooks. ctx must carry a run.
func (o *observedController) Reconcile(
	ctx context.Context, request reconcile.Request,
) (result reconcile.Result, err error) {
	// The worker gets a profiler label, by which its stack is found if it gets
	// stuck. Restore its own labels at the end.
	defer pprof.SetGoroutineLabels(ctx)

	run := runOf(ctx)
	r, label := o.begin(run.key)

	// The detector of stuck reconciles refuses a key that is already running, and
	// must then not be told of this reconcile's end.
	isWatched := o.runs.Begin(run.key, label, r.Started)
	ctx = stuck.LabelWorker(ctx, label)

	// An error may quote a Secret, so collect those that the reconcile sees.
	if o.versions != nil {
		run.secrets = new(telemetry.Secrets)
		ctx = writes.ReportSecrets(ctx, func(secret *wire.Object) {
			run.secrets.Add(secretKind, secret)
		})
	}

	for _, hooks := range o.hooks {
		if hooks.Started != nil {
			ctx = hooks.Started(ctx, r)
		}
	}

	// If the Reconciler neither returns nor panics, err keeps this value.
	err = errGoexit
	defer func() {
		// The Started hooks have seen r, so the outcome goes into a copy.
		ended := *r
		ended.Duration = time.Since(r.Started)
		panicked := recover()
		setOutcome(&ended, result, err, panicked)
		o.end(&ended, run, label)
		if isWatched {
			o.runs.End(run.key, ended.Duration, ended.Err)
		}

		for _, hooks := range o.hooks {
			if hooks.Ended != nil {
				hooks.Ended(ctx, &ended)
			}
		}

		// Leave the panic to controller-runtime. The stack still has the user's
		// calls at this point.
		if panicked != nil {
			panic(panicked)
		}
	}()

	return o.wrapper.reconciler.Reconcile(ctx, request)
}

// begin records the start of a reconcile, and returns its description. It also
// returns a profiler label that no other running reconcile has.
func (o *observedController) begin(k watch.Key) (r *telemetry.Reconcile, label string) {
	r = &telemetry.Reconcile{
		Attempt: workqueue.Attempt[watch.Key]{Item: k, Started: time.Now(), Tries: 1},
		Kind:    o.kind(),
	}
	if o.versions != nil {
		o.takeCauses(r)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.begun++
	last := o.keys[k]
	if last.outcome == workqueue.Retried {
		r.Tries += last.tries
	}
	if o.continuesLoop(r, last) {
		r.Loop = workqueue.Loop{Runs: last.loop.Runs + 1, Since: cmp.Or(last.loop.Since, r.Started)}
	}
	return r, o.takeLabel()
}

// continuesLoop reports whether a reconcile seems to be caused by a write of the
// last one, which makes it part of a hot loop. The queue does not say why it
// delivers a key, so this is inferred. The caller holds mu.
func (o *observedController) continuesLoop(r *telemetry.Reconcile, last lastRun) bool {
	// The object changed during the last reconcile, and has not changed since.
	followsWrite := r.Object != nil && r.Object.ResourceVersion() == last.written

	// If a RequeueAfter has expired, the key would have run without that write.
	isPolling := !last.due.IsZero() && !r.Started.Before(last.due)

	// A write queues its key at once, so no worker can have been idle for long.
	// The key itself may have waited behind many others, which is why this counts
	// from the end of any reconcile, and not of the key's own.
	tookNextWorker := r.Started.Sub(o.lastEnded) < time.Second
	return followsWrite && !isPolling && tookNextWorker
}

// takeLabel returns an unused profiler label. It reuses free ones, so that there
// are no more labels than workers. The caller holds mu.
func (o *observedController) takeLabel() string {
	if len(o.freeLabels) == 0 {
		return fmt.Sprintf("%p/%d", o, o.begun)
	}
	label := o.freeLabels[len(o.freeLabels)-1]
	o.freeLabels = o.freeLabels[:len(o.freeLabels)-1]
	return label
}

// takeCauses adds to r its object, and what has changed since its last
// reconcile. Each change is reported only once. o.versions must not be nil.
func (o *observedController) takeCauses(r *telemetry.Reconcile) {
	// A worker may get here before the goroutine of rememberFirstList does.
	o.firstList.Do(o.versions.RememberFirstList)

	var change telemetry.Cause
	r.Object, change = o.versions.Advance(r.Kind, r.Item)
	if r.Object == nil {
		r.Absence = telemetry.NotFound
	}
	if change.Reason != "" {
		r.Causes = append(r.Causes, change)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if read, hasChanged := o.changedReads[r.Item]; hasChanged {
		r.Causes = append(r.Causes, read)
		delete(o.changedReads, r.Item)
	}
	if len(r.Causes) == 0 {
		r.Causes = append(r.Causes, telemetry.Cause{Reason: telemetry.ReasonOther})
	}
}

// setOutcome records in r what controller-runtime will do with a result.
// panicked is the result of recover. setOutcome must be called from the deferred
// function, where the stack of a panic is still intact.
func setOutcome(r *telemetry.Reconcile, result reconcile.Result, err error, panicked any) {
	// The methods of an error that is a nil pointer may panic.
	if value := reflect.ValueOf(err); value.Kind() == reflect.Pointer && value.IsNil() {
		err = fmt.Errorf("the error is a nil %T", err)
	}

	r.Err = err
	switch {
	case panicked != nil:
		r.Outcome = workqueue.Retried
		r.Err = &workqueue.PanicError{Value: panicked, Stack: debug.Stack()}
	case errors.Is(err, errTerminal):
		r.Outcome = workqueue.Parked
	case err != nil:
		r.Outcome = workqueue.Retried
	case result.RequeueAfter > 0, result.Requeue: //nolint:staticcheck // the controller still obeys it
		r.Outcome = workqueue.Requeued
		r.Result.RequeueAfter = result.RequeueAfter
		r.Next = result.RequeueAfter
	default:
		r.Outcome = workqueue.Succeeded
	}
}

// end records the end of a reconcile, and frees its label. It replaces r.Err by
// an error that hides the values of Secrets. Without observers, run.secrets and
// r.Object are nil, so it neither hides nor keeps the error, and looks for no
// write.
func (o *observedController) end(r *telemetry.Reconcile, run *run, label string) {
	last := lastRun{outcome: r.Outcome, tries: r.Tries, ended: time.Now(), loop: r.Loop}
	if r.Next > 0 {
		last.due = last.ended.Add(r.Next)
	}

	switch {
	case r.Err != nil && run.secrets != nil:
		hideSecrets(r, run.secrets)
		last.err = r.Err
	case r.Object != nil:
		last.written = o.versionAfter(r.Object)
	}
	_, hasPanicked := errors.AsType[*workqueue.PanicError](r.Err)

	o.mu.Lock()
	defer o.mu.Unlock()
	o.freeLabels = append(o.freeLabels, label)
	o.lastEnded = last.ended

	// A success is remembered only if it may be part of a hot loop.
	o.forget(r.Item)
	if last.outcome != workqueue.Succeeded || last.written != "" {
		o.keys[r.Item.Clone()] = last
		o.outcomes[last.outcome]++
	}

	count(&o.counts, r.Outcome)
	if hasPanicked {
		o.counts.Panics++
	}
}

// hideSecrets replaces r.Err by an error that hides the values of secrets, to
// which it first adds any among the object and the causes of r.
func hideSecrets(r *telemetry.Reconcile, secrets *telemetry.Secrets) {
	secrets.Add(r.Kind, r.Object)
	for _, cause := range r.Causes {
		secrets.Add(cause.Kind, cause.Old, cause.New)
	}
	r.Err = secrets.Hide(r.Err)
}

// count adds one reconcile to c.
func count(c *workqueue.Counts, outcome workqueue.Outcome) {
	c.Runs++
	switch outcome {
	case workqueue.Succeeded:
		c.Succeeded++
	case workqueue.Requeued:
		c.Requeued++
	case workqueue.Retried:
		c.Retried++
	case workqueue.Parked:
		c.Parked++
	}

	c.Failures = c.Retried + c.Parked
}

// versionAfter waits until the cache shows the process's writes to an object,
// and returns its resourceVersion. It returns "" if the object is unchanged or
// gone.
func (o *observedController) versionAfter(before *wire.Object) string {
	for _, i := range o.wrapper.primaryInformers() {
		_ = i.AwaitWrites(context.Background(), before.Key()) // only a context can fail it
		now := i.Get(before.Key())
		if now != nil && now.ResourceVersion() != before.ResourceVersion() {
			return now.ResourceVersion()
		}
	}
	return ""
}

// forget drops the last reconcile of a key. The caller holds mu.
func (o *observedController) forget(k watch.Key) {
	if last, isKnown := o.keys[k]; isKnown {
		o.outcomes[last.outcome]--
		delete(o.keys, k)
	}
}
