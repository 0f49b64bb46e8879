package engine

import (
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/report"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

// mailbox records what has happened to one key, so that the next run of the
// program can be told. It exists while its key has an object or work. Engine.mu
// guards it.
//
// A name can stand for several objects in turn. If the pod "web" is deleted and
// created again while all workers are busy, removed holds the old pod and
// present the new one. The program then runs twice: first for the deletion, and
// then for the new pod.
//
// An object is called removed when it has left the cache, either because it was
// deleted or because it no longer matches the selectors.
type mailbox struct {
	// kind and selection are those of the source that delivers the key's events.
	// Both are nil if only the finalizer knows the key, because it also tracks
	// objects that have left the selectors.
	kind      *kube.Kind
	selection *listwatch.Source

	// removed holds the removed objects of this name, the oldest first, for as
	// long as Engine.keepsRemoved says. Their runs come before those of present.
	removed []*instance

	// present is the object as of the last event, or nil.
	present *instance

	// running is the run that has taken causes from this mailbox, or nil.
	running *run

	// lastRun is the time of the current or the latest run.
	lastRun span

	// backlogShare is what the objects in removed currently contribute to the
	// backlog of their namespace. Engine.recountBacklog keeps both in step.
	backlogShare backlog
}

// instance is one object, identified by its UID, from its first event until
// its last run.
type instance struct {
	// object is the newest state, or the last one of a removed object. It is
	// nil if only the finalizer knows the object.
	object *wire.Object

	// causes holds the changes since the last run that succeeded or parked the
	// key. A run takes them, and puts them back if it is to be retried.
	causes []telemetry.Cause

	// selected is set once a change has passed --on and --when.
	selected bool

	// whenFailure is set if --when could not judge the newest change, until the next
	// run begins. Only observers see it.
	whenFailure *whenFailure

	// requeue is set if the program is to run again although causes is empty,
	// because the last success asked for that with RequeueAfter.
	requeue bool

	// changedBy says who has added causes since the last run began, not counting
	// runs that were interrupted or had to wait. It distinguishes new causes from
	// those that a failed run has put back.
	changedBy changeAuthor

	// changedLate is set if a change has come since the last run began, but too late
	// for this process to run it. If the object is parked, Engine.Failures then saves
	// a placeholder, so that the next process does.
	changedLate bool

	// awaitsFinalizer is set when the key is queued for the finalizer, and cleared when
	// the patch that adds it has succeeded. object may show that only later.
	awaitsFinalizer bool

	// removal says how far the program has got with the removal of the object. It
	// is removalSettled while the object is present.
	removal removalState

	// absence says why a removed object has left the cache: Deleted or
	// Unselected. It is Present, the zero value, until runRemoval has found that
	// out.
	absence telemetry.Absence

	// createdDuring is the backlog that the namespace had when the object was
	// created, or nil.
	createdDuring *backlog

	// backlogBytes is what a removed object counts against maxBacklogBytes: the
	// size of its states if it was created during the current backlog, and
	// otherwise 0. Engine.admitRemoval sets it.
	backlogBytes int

	// result says how the last run ended. It is also failing while failure is a
	// placeholder: see Failure.onlyRequestsRun.
	result  result
	failure Failure // if result is failing or parked

	// requestFailed is set if the failure is that of a request of the
	// finalizer or of checkCleanupCanRun, and not the program's.
	requestFailed bool

	// restoring is set while failure comes from Options.State, and the controller
	// does not know it yet. The next reconcile reports that failure in place of
	// running the program.
	restoring bool
}

// changeAuthor says who has changed an object. The values are ordered, so that
// max combines two of them.
type changeAuthor uint8

const (
	changedByNobody  changeAuthor = iota
	changedByUnknown              // somebody who may be the program
	changedByOther                // somebody who is not the program
)

// removalState says how far the program has got with the removal of an object.
type removalState uint8

const (
	removalSettled  removalState = iota // no run is needed, or no further one
	removalAwaited                      // no run has begun for it
	removalTried                        // a run has begun, and none has succeeded
	removalRequeued                     // a run has succeeded with RequeueAfter
)

// result is the result of the last run of an instance.
type result uint8

const (
	notRun      result = iota
	done               // the run succeeded
	failing            // the run is to be retried
	parked             // the run failed, and is not retried until the object changes
	interrupted        // the run was canceled
)

// run is a run of the program that has not ended.
type run struct {
	instance *instance
	causes   []telemetry.Cause
	removal  bool // the run is for the removal of the object

	// before holds the values that the start of the run has overwritten. They are
	// restored if the key has to wait and the program does not start. changedBy
	// is also restored after an interruption.
	before struct {
		lastRun   span
		changedBy changeAuthor
		removal   removalState
	}
}

// namesObject reports whether a cause is the event of an object. The others,
// such as a requeue, come from report.CauseWithoutObject.
func namesObject(cause *telemetry.Cause) bool { return cause.Kind != nil }

// is reports whether the instance belongs to an object, by its UID. It returns
// false if either is nil.
func (inst *instance) is(object *wire.Object) bool {
	if inst == nil || inst.object == nil {
		return false
	}
	return object != nil && inst.object.UID() == object.UID()
}

// isFinalizerOnly reports whether the instance stands for an object that only
// the finalizer knows.
func (inst *instance) isFinalizerOnly() bool { return inst.object == nil }

// returnCauses puts back the causes that a run did not handle, before those
// that have arrived since. If there are no causes at all, the run was a
// requeue, and that requeue is still due.
func (inst *instance) returnCauses(causes []telemetry.Cause) {
	inst.causes = report.AppendCauses(causes, inst.causes...)
	inst.requeue = len(inst.causes) == 0
}

func (inst *instance) hasFailed() bool { return inst.result == failing || inst.result == parked }

// countsAsFailed is like hasFailed, but is false for a placeholder, whose object
// only waits for a run.
func (inst *instance) countsAsFailed() bool {
	return inst.hasFailed() && !inst.failure.onlyRequestsRun()
}

// awaitsRemovalRun reports whether the program has not yet handled the removal.
func (inst *instance) awaitsRemovalRun() bool {
	return inst.removal == removalAwaited || inst.removal == removalTried
}

// hasChanges reports whether a run for a present object is due.
func (inst *instance) hasChanges() bool {
	if inst.staysParked() {
		return false
	}
	return len(inst.causes) > 0
}

// staysParked reports whether the last run has failed for good, and nobody has
// changed the object since.
func (inst *instance) staysParked() bool {
	return inst.result == parked && inst.changedBy == changedByNobody
}

// isEmpty reports whether the mailbox has no object, neither a present nor a
// removed one.
func (b *mailbox) isEmpty() bool { return b.present == nil && len(b.removed) == 0 }

// hasRun reports whether the program has run for the key, in this process or
// before Options.State was saved.
func (b *mailbox) hasRun() bool {
	if !b.lastRun.started.IsZero() {
		return true
	}
	return b.present != nil && b.present.hasFailed()
}

// hasChanges reports whether a run for the present object is due.
func (b *mailbox) hasChanges() bool { return b.present != nil && b.present.hasChanges() }

// object returns the present object, or nil.
func (b *mailbox) object() *wire.Object {
	if b.present == nil {
		return nil
	}
	return b.present.object
}

// instances returns the removed objects, and then the present one. The caller
// must not modify the slice.
func (b *mailbox) instances() []*instance {
	if b.present == nil {
		return b.removed
	}
	return append(slices.Clone(b.removed), b.present)
}

// hasWork reports whether a removal or a change waits for its run. A pending
// requeue does not count.
func (b *mailbox) hasWork() bool { return b.hasRemovals() || b.hasChanges() }

// hasRemovals reports whether a removed object waits for its run.
func (b *mailbox) hasRemovals() bool {
	return slices.ContainsFunc(b.removed, (*instance).awaitsRemovalRun)
}

func (b *mailbox) isRunning(inst *instance) bool {
	return b.running != nil && b.running.instance == inst
}

// selectsByContent reports whether an update can take the object out of the
// cache, for example by changing a label.
func (b *mailbox) selectsByContent() bool {
	return b.selection != nil && b.selection.SelectsByContent()
}

// ensureFinalizerOnly returns the instance that holds the results for an object
// which only the finalizer knows. It adds one if necessary.
func (b *mailbox) ensureFinalizerOnly() *instance {
	if at := slices.IndexFunc(b.removed, (*instance).isFinalizerOnly); at >= 0 {
		return b.removed[at]
	}
	inst := &instance{absence: telemetry.Deleted}
	b.removed = append(b.removed, inst)
	return inst
}

// dropFinalizerOnly drops the instance of ensureFinalizerOnly, if there is one.
func (b *mailbox) dropFinalizerOnly() {
	b.removed = slices.DeleteFunc(b.removed, (*instance).isFinalizerOnly)
}

// ensureMailbox returns the mailbox of a key, and creates it if necessary. The
// caller holds mu.
func (e *Engine) ensureMailbox(k controller.Key) *mailbox {
	box := e.mailboxes.At(k)
	if box == nil {
		box = &mailbox{}
		e.mailboxes.Set(k, box)
	}
	return box
}

// dropFinished counts and drops the removed objects that need no further run.
// It also drops the mailbox if nothing is left in it. The caller holds mu.
func (e *Engine) dropFinished(k controller.Key, box *mailbox) {
	// Go backward, so that a deletion moves no element that is still to come.
	for i, inst := range slices.Backward(box.removed) {
		isLast := i == len(box.removed)-1 && box.present == nil
		if box.isRunning(inst) || e.keepsRemoved(inst, isLast) {
			continue
		}
		e.countRemoved(k, box, inst)
		box.removed = slices.Delete(box.removed, i, i+1)
	}

	e.recountBacklog(k, box)
	if box.isEmpty() && box.running == nil {
		e.mailboxes.Delete(k)
	}
}

// keepsRemoved reports whether a removed object stays in its mailbox. isLast
// says that no object has followed it.
func (e *Engine) keepsRemoved(inst *instance, isLast bool) bool {
	switch {
	case inst.removal == removalRequeued:
		// A new object does not wait for the RequeueAfter of its predecessor.
		return isLast
	case inst.isFinalizerOnly():
		// The instance only holds a result. A failed or interrupted one is kept for
		// the summary until the finalizer's next try replaces it.
		finalizerHasWork := inst.result != done && inst.result != notRun
		return isLast && finalizerHasWork
	}
	return inst.awaitsRemovalRun()
}
