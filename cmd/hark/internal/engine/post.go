package engine

import (
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// deliver handles an event of a primary source. The events of one key come in
// order.
func (e *Engine) deliver(kind *kube.Kind, selection *listwatch.Source, event informer.Event) {
	k := controller.Key{Resource: kind.String(), Key: event.Key}
	isOfScope := event.Cause == watch.CauseScope
	if isOfScope && event.New == nil {
		e.dropLeavingObject(k)
		return
	}

	cause := telemetry.CauseOf(kind, event)
	if !isOfScope {
		e.core.ReportChange(cause)
	}

	// Decoding and Options.When may be slow, so they come before the lock.
	forFinalizer := e.finalizer != nil && e.finalizer.Needs(event)
	isPatch := forFinalizer && changesOnlyFinalizers(kind, event)
	passes := !isPatch && e.causesRun(kind, event)
	author := e.authorOf(k, &cause)

	e.mu.Lock()
	box := e.mailboxOf(k)
	box.kind = kind
	box.selection = selection

	works := e.worksOn(k)
	isFirstList := isOfScope || event.Cause == watch.CauseInitial
	isLate := e.options.Once && chans.IsClosed(e.synced) && !isOfScope
	wanted := passes && works && !isLate

	var isQueued, backlogIsFull bool
	if event.New == nil {
		isQueued, backlogIsFull = e.postRemoval(k, box, cause, wanted)
	} else {
		box.setObject(event.New)
		if event.Old == nil && !isFirstList {
			box.present.createdDuring = e.backlogs[k.Namespace]
		}

		// The namespace has entered the scope, so a failure from an earlier
		// time in the scope no longer counts.
		if isOfScope {
			e.dropAbandoned(k, event.New.UID())
		}
		if works && isFirstList {
			wanted = e.restore(k, box, wanted)
		}
		if wanted {
			isQueued = e.post(k, box, cause, author, "")
		}
	}

	// With Options.Once, an object that is created after the first list gets no
	// run, so it needs no finalizer.
	isLateObject := isLate && event.Old == nil
	wakesFinalizer := forFinalizer && works && !isLateObject
	// A worker may have taken a queued key already. Queueing it again would end
	// the backoff of that run.
	if wakesFinalizer && !isQueued {
		e.wakeFinalizer(k, box, &cause)
	}

	queueAuthor := box.queueAuthor(&cause, author)
	e.dropFinished(k, box)
	e.mu.Unlock()

	// These calls may print, so they wait until the lock is released.
	if wanted {
		e.core.DetectFight(k, cause, queueAuthor)
	}
	if backlogIsFull {
		e.options.OnLeft([]controller.Key{k})
	}
	if !passes && !isPatch {
		e.core.ReportFiltered(cause)
	}
}

// causesRun reports whether a change passes --on and --when.
func (e *Engine) causesRun(kind *kube.Kind, event informer.Event) bool {
	on := e.options.On

	// A watch reports an object that leaves its selectors as deleted. Only
	// runRemoval can tell the two apart.
	mayBeUnselected := event.Type == watch.EventDeleted && on[hook.Unselected]
	if !on[event.Type] && !mayBeUnselected {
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

// changesOnlyFinalizers reports whether an update looks like the finalizer's
// patch, which does not concern the program.
func changesOnlyFinalizers(kind *kube.Kind, event informer.Event) bool {
	if event.Type != watch.EventModified || event.Cause == watch.CauseResync {
		return false
	}

	old, oldErr := follow.Decode(*kind, event.Old)
	object, err := follow.Decode(*kind, event.New)
	if err != nil || oldErr != nil {
		return false
	}

	return !slices.ContainsFunc(diff.Compare(old, object), func(c diff.Change) bool {
		return !strings.HasPrefix(c.Path, "metadata.finalizers")
	})
}

// authorOf returns the author of a change. It decodes nothing for a key that
// has never run.
func (e *Engine) authorOf(k controller.Key, cause *telemetry.Cause) Author {
	e.mu.Lock()
	box := e.mailboxes.At(k)
	hasRun := box != nil && box.hasRun()
	e.mu.Unlock()
	if !hasRun || cause.Old == nil {
		return Foreign
	}
	return e.manager.authorOf(cause)
}

// setObject stores the newest state. An object that returns into the selection
// continues its instance.
func (b *mailbox) setObject(object *wire.Object) {
	if b.isReturning(object) {
		last := len(b.removed) - 1
		b.present = b.removed[last]
		b.removed = b.removed[:last]

		// Undo the removal, which needs no run any more.
		if b.present.removal == repeated {
			b.present.requeue = false
		}
		b.present.removal = ignored
		b.present.absence = telemetry.Present
		b.present.causes = slices.DeleteFunc(b.present.causes, func(c telemetry.Cause) bool {
			return c.Type == watch.EventDeleted
		})
	}

	if b.present == nil {
		b.present = &instance{}
	}
	b.present.object = object
}

// isReturning reports whether an object is the one that was removed last, and
// can continue its instance.
func (b *mailbox) isReturning(object *wire.Object) bool {
	if b.present != nil || len(b.removed) == 0 {
		return false
	}
	inst := b.removed[len(b.removed)-1]
	if b.isRunning(inst) && b.running.removal {
		return false
	}
	return inst.is(object)
}

// post adds a cause for the present object, and makes the key dirty. batch is
// passed on as workqueue.AddOptions.Batch. isQueued is true if the key was
// queued in such a way that it does not wait for the backoff of an earlier
// failure. The caller holds mu.
func (e *Engine) post(
	k controller.Key, box *mailbox, cause telemetry.Cause, author Author, batch string,
) (isQueued bool) {
	inst := box.present
	inst.selected = true

	// A resync is only for keys that have neither work nor a failure.
	isIdle := !inst.hasFailed() && !box.isRunning(inst) && len(inst.causes) == 0
	if cause.Reason == telemetry.ReasonResync && !isIdle {
		return false
	}

	inst.causes = controller.AppendCauses(inst.causes, cause)
	if author == Foreign && cause.IsChange() {
		inst.changedBy = changedByOther
	}
	inst.changedBy = max(inst.changedBy, changedByUnknown)
	if inst.result == parked {
		inst.restoring = false
	}

	o := e.addOptionsFor(&cause)
	o.Lane = e.laneOf(inst.object)
	o.Batch = batch
	if box.hasRemovals() && box.removed[0].removal == tried {
		// The failing removal of an earlier object comes first, and keeps its
		// backoff until the new object has waited long enough.
		o.After = time.Until(inst.causes[0].Queued.Add(newObjectPatience))
	} else {
		o.Author = box.queueAuthor(&cause, author)
	}

	e.enqueue(k, cause, o)
	return o.After <= 0 && o.Author == workqueue.Other
}

// addOptionsFor returns the class of the run for a cause, and the spread of a
// resync.
func (e *Engine) addOptionsFor(cause *telemetry.Cause) workqueue.AddOptions {
	switch cause.Reason {
	case telemetry.ReasonInitial, telemetry.ReasonTakeover:
		return controller.ListedOptions(cause.New)
	case telemetry.ReasonScope:
		if cause.New != nil {
			return controller.ListedOptions(cause.New)
		}
		return workqueue.AddOptions{Class: workqueue.Routine}
	case telemetry.ReasonRequeueAll:
		return workqueue.AddOptions{Class: workqueue.Routine}
	case telemetry.ReasonResync:
		return controller.ResyncOptions(e.options.Resync)
	case telemetry.ReasonProgram:
		return workqueue.AddOptions{Class: workqueue.Urgent}
	}
	return workqueue.AddOptions{}
}

// laneOf returns the lane that Options.LaneLabel gives an object, or "". The
// object may be nil.
func (e *Engine) laneOf(object *wire.Object) string {
	name := e.options.LaneLabel
	if object == nil || name == "" {
		return ""
	}

	value, exists := object.Label(name)
	if !exists {
		return ""
	}

	// The "=" keeps the lane apart from those of namespaces.
	return name + "=" + value
}

// postRemoval handles an object that has left the cache. If the program does
// not run for that, the object's other work is dropped too. The results say
// whether the key was queued, and whether too many removals are waiting. The
// caller holds mu.
func (e *Engine) postRemoval(
	k controller.Key, box *mailbox, cause telemetry.Cause, wanted bool,
) (isQueued, backlogIsFull bool) {
	inst := box.present
	if inst == nil {
		return false, false
	}

	box.present = nil
	box.removed = append(box.removed, inst)
	if cause.Old != nil {
		inst.object = cause.Old
	}
	inst.requeue = false
	inst.restoring = false

	// With a finalizer, the cleanup is the run for a deletion.
	mayRunAsUnselected := e.options.On[hook.Unselected] && box.selectsByContent()
	if e.finalizer != nil && !mayRunAsUnselected {
		wanted = false
	}
	if wanted {
		if err := e.admitRemoval(k, box, inst); err != nil {
			e.abandon(Failure{Key: k, Error: err.Error()})
			wanted = false
			backlogIsFull = true
		}
	}

	if !wanted {
		inst.causes = nil
		if !box.hasRemovals() && e.finalizer == nil {
			e.core.Forget(k)
		}
		return false, backlogIsFull
	}

	inst.removal = awaited
	inst.causes = controller.AppendCauses(inst.causes, cause)
	e.enqueue(k, cause, workqueue.AddOptions{Lane: e.laneOf(inst.object)})
	return true, false
}

// wakeFinalizer makes a key dirty so that the finalizer looks at it. It leaves
// a parked key alone if its object needs neither a patch nor a cleanup. The
// caller holds mu.
func (e *Engine) wakeFinalizer(k controller.Key, box *mailbox, cause *telemetry.Cause) {
	if inst := box.present; inst != nil && !inst.object.Deleting() {
		if inst.staysParked() && e.finalizer.IsCurrent(inst.object) {
			return
		}
	}
	e.enqueue(k, telemetry.Cause{}, e.addOptionsFor(cause))
}

func (e *Engine) enqueue(k controller.Key, cause telemetry.Cause, o workqueue.AddOptions) {
	// The error can be ignored, because TermCloses and TermEnded take care of
	// the work of a term that is ending.
	_ = e.core.Enqueue(k, cause, o)
}
