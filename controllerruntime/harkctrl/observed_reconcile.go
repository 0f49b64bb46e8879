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
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/internal/workqueue/stuck"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// This file records each reconcile of a wrapped controller for the observers,
// such as the metrics and the dashboard: why it ran, how long it took, and how
// it ended.

// lastReconcile is what is remembered about a key's last reconcile.
type lastReconcile struct {
	outcome workqueue.Outcome
	ended   time.Time
	due     time.Time // when its RequeueAfter expires, or zero if it set none

	// tries is 1 for a first attempt, and grows by one with each retry after an
	// error.
	tries int

	// err is the error of the reconcile, with the values of Secrets hidden. It is
	// nil after a success, and always if the manager has no observers.
	err error

	// writtenVersion is the resourceVersion that the reconcile has given to its
	// object, if it has changed the object and returned no error. Otherwise, and
	// always if the manager has no observers, it is 0.
	writtenVersion uint64

	// loop describes the hot loop that the reconcile was part of, or is zero. In
	// a hot loop, each reconcile writes its object, and so triggers the next one.
	loop workqueue.Loop
}

var (
	errGoexit = errors.New("the reconcile has called runtime.Goexit")

	// errTerminal matches any reconcile.TerminalError in errors.Is.
	errTerminal = reconcile.TerminalError(nil)

	secretKind = &kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Secret")}
)

// Reconcile calls the user's Reconciler between the observers' Started and
// Ended hooks. ctx must carry a reconcileCall.
func (o *observedController) Reconcile(
	ctx context.Context, request reconcile.Request,
) (result reconcile.Result, err error) {
	// LabelWorker below gives this goroutine a profiler label, by which the
	// detector finds its stack if the reconcile gets stuck. This restores the
	// goroutine's own labels at the end.
	defer pprof.SetGoroutineLabels(ctx)

	call := callOf(ctx)
	report, label := o.begin(call.key)

	// The detector of stuck reconciles refuses a key that is already running, and
	// must then not be told of this reconcile's end.
	isInDetector := o.detector.Begin(call.key, label, report.Started)
	ctx = stuck.LabelWorker(ctx, label)

	// An error may quote a Secret, so collect those that the reconcile sees.
	if o.versions != nil {
		call.secrets = new(telemetry.Secrets)
		ctx = writes.WithReports(ctx, &writes.Reports{
			OnSecret: func(secret *wire.Object) { call.secrets.Add(secretKind, secret) },

			// The cache may show a write only after the reconcile has ended, so a hot loop
			// is recognized by the server's response.
			OnVersion: call.writtenVersion.Store,
			Resource:  report.Kind.GVR.GroupResource(),
			Key:       call.key,
		})
	}

	for _, hooks := range o.hooks {
		if hooks.Started != nil {
			ctx = hooks.Started(ctx, report)
		}
	}

	// If the Reconciler neither returns nor panics, err keeps this value.
	err = errGoexit
	defer func() {
		// The Started hooks may have kept report, so the outcome goes into a copy.
		ended := *report
		ended.Duration = time.Since(report.Started)
		panicked := recover()
		setOutcome(&ended, result, err, panicked)
		o.end(&ended, call, label)
		if isInDetector {
			o.detector.End(call.key, ended.Duration, ended.Err)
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
func (o *observedController) begin(k watch.Key) (report *telemetry.Reconcile, label string) {
	report = &telemetry.Reconcile{
		Attempt: workqueue.Attempt[watch.Key]{Item: k, Started: time.Now(), Tries: 1},
		Kind:    o.kind(),
	}
	if o.versions != nil {
		o.takeCauses(report)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.begun++
	last := o.keys[k]
	if last.outcome == workqueue.Retried {
		report.Tries += last.tries
	}
	if o.continuesLoop(report, last) {
		report.Loop = workqueue.Loop{
			Runs:  last.loop.Runs + 1,
			Since: cmp.Or(last.loop.Since, report.Started),
		}
	}
	return report, o.takeLabel()
}

// continuesLoop reports whether a reconcile seems to be caused by a write that
// the key's last reconcile made, and so is part of a hot loop. The queue does
// not say why it delivers a key, so this is inferred. The caller holds mu.
func (o *observedController) continuesLoop(report *telemetry.Reconcile, last lastReconcile) bool {
	// The last reconcile has changed the object, and nobody else has since. The
	// version is lower if the watch has delivered only the first of several writes.
	followsWrite := report.Object != nil && last.writtenVersion != 0 &&
		report.Object.Version().Number() <= last.writtenVersion

	// If a RequeueAfter has expired, the key would have run without that write.
	isPolling := !last.due.IsZero() && !report.Started.Before(last.due)

	// A write queues its key at once, so a reconcile that the write has caused
	// starts as soon as a worker is free. The key may have waited behind many
	// others, which is why the time counts from the end of any reconcile, and not
	// of the key's own. After a longer gap, the workers were idle, so the cause
	// is something else.
	tookNextWorker := report.Started.Sub(o.lastEnded) < maxLoopGap
	return followsWrite && !isPolling && tookNextWorker
}

// maxLoopGap is the time within which a reconcile must follow the end of another
// one to count as part of a hot loop.
const maxLoopGap = time.Second

// takeLabel returns an unused profiler label. It reuses free ones, so that there
// are no more labels than workers. The caller holds mu.
func (o *observedController) takeLabel() string {
	if len(o.freeLabels) == 0 {
		// The address tells controllers apart, and begun differs in each call.
		return fmt.Sprintf("%p/%d", o, o.begun)
	}
	label := o.freeLabels[len(o.freeLabels)-1]
	o.freeLabels = o.freeLabels[:len(o.freeLabels)-1]
	return label
}

// takeCauses adds to a report the reconciled object, and what has changed since
// the key's last reconcile. It marks these changes as reported, so the next
// reconcile does not get them again. o.versions must not be nil.
func (o *observedController) takeCauses(report *telemetry.Reconcile) {
	// A worker may get here before the goroutine of rememberFirstList does.
	o.firstList.Do(o.versions.RememberFirstList)

	var change telemetry.Cause
	report.Object, change = o.versions.Advance(report.Kind, report.Item)
	if report.Object == nil {
		report.Absence = telemetry.NotFound
	}
	if change.Reason != "" {
		report.Causes = append(report.Causes, change)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if read, hasChanged := o.changedReads[report.Item]; hasChanged {
		report.Causes = append(report.Causes, read)
		delete(o.changedReads, report.Item)
	}
	if len(report.Causes) == 0 {
		report.Causes = append(report.Causes, telemetry.Cause{Reason: telemetry.ReasonOther})
	}
}

// setOutcome records in a report what controller-runtime will do with a result.
// panicked is the result of recover. setOutcome must be called from the
// deferred function, where the stack of a panic is still intact.
func setOutcome(report *telemetry.Reconcile, result reconcile.Result, err error, panicked any) {
	// The methods of an error that is a nil pointer may panic.
	if value := reflect.ValueOf(err); value.Kind() == reflect.Pointer && value.IsNil() {
		err = fmt.Errorf("the error is a nil %T", err)
	}

	report.Err = err
	switch {
	case panicked != nil:
		report.Outcome = workqueue.Retried
		report.Err = &workqueue.PanicError{Value: panicked, Stack: debug.Stack()}
	case errors.Is(err, errTerminal):
		report.Outcome = workqueue.Parked // Hark's word for "failed, and not retried"
	case err != nil:
		report.Outcome = workqueue.Retried
	case result.RequeueAfter > 0, result.Requeue: //nolint:staticcheck // the controller still obeys it
		report.Outcome = workqueue.Requeued
		report.Result.RequeueAfter = result.RequeueAfter
		report.Next = result.RequeueAfter
	default:
		report.Outcome = workqueue.Succeeded
	}
}

// end records the end of a reconcile, and frees its profiler label. If the
// manager has observers, it also replaces report.Err by an error that hides the
// values of Secrets.
func (o *observedController) end(report *telemetry.Reconcile, call *reconcileCall, label string) {
	last := lastReconcile{
		outcome: report.Outcome,
		ended:   time.Now(),
		tries:   report.Tries,
		loop:    report.Loop,
	}
	if report.Next > 0 {
		last.due = last.ended.Add(report.Next)
	}

	// Without observers, call.secrets and report.Object are nil, so neither case
	// applies.
	switch written := call.writtenVersion.Load(); {
	case report.Err != nil && call.secrets != nil:
		hideSecrets(report, call.secrets)
		last.err = report.Err
	case report.Object != nil && written > report.Object.Version().Number():
		last.writtenVersion = written
	}
	_, hasPanicked := errors.AsType[*workqueue.PanicError](report.Err)

	o.mu.Lock()
	defer o.mu.Unlock()
	o.freeLabels = append(o.freeLabels, label)
	o.lastEnded = last.ended

	// Replace the key's entry. A success needs one only if it changed its object,
	// because the next reconcile may then be part of a hot loop.
	o.forget(report.Item)
	if last.outcome != workqueue.Succeeded || last.writtenVersion != 0 {
		o.keys[report.Item.Clone()] = last
		o.outcomes[last.outcome]++
	}

	countOutcome(&o.counts, report.Outcome)
	if hasPanicked {
		o.counts.Panics++
	}
}

// hideSecrets replaces report.Err by an error that hides the values of Secrets.
// The reconciled object and the objects in the causes may be Secrets too, so
// they are added to secrets first.
func hideSecrets(report *telemetry.Reconcile, secrets *telemetry.Secrets) {
	secrets.Add(report.Kind, report.Object)
	for _, cause := range report.Causes {
		secrets.Add(cause.Kind, cause.Old, cause.New)
	}
	report.Err = secrets.Hide(report.Err)
}

// countOutcome adds one reconcile to c.
func countOutcome(c *workqueue.Counts, outcome workqueue.Outcome) {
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

// forget drops the last reconcile of a key. The caller holds mu.
func (o *observedController) forget(k watch.Key) {
	if last, isKnown := o.keys[k]; isKnown {
		o.outcomes[last.outcome]--
		delete(o.keys, k)
	}
}
