package engine

import (
	"context"
	"errors"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// The scope is the set of namespaces that the sources watch, and it may change
// while the engine runs, for example with --namespace-selector. The objects of
// a namespace that enters are treated like those of a first list. The objects
// of a namespace that leaves are dropped without a run.
//
// The controller reports such changes for each part. A part is one namespace of
// one watched kind, or one shard of it if the replicas divide the namespaces
// among them.
//
// PartOpened and PartLeft do not change mailbox.present. They leave that to the
// informers' events, because a namespace can leave and return without causing
// any event, and its objects would then be missing. If a key is due while a
// source lacks its namespace, the controller drops the key from its queue, but
// the work stays in the mailbox.

// AddNamespaces shows the informer that decides the scope to observers. Call it
// before Sync.
func (e *Engine) AddNamespaces(selection *listwatch.Source, i *informer.Informer) {
	e.core.AddSource(controller.Source{Informer: i, Selection: selection})
}

// requireNamespaces makes Options.Once wait for all namespaces of an informer.
func (e *Engine) requireNamespaces(i *informer.Informer) {
	e.sourcesMu.Lock()
	defer e.sourcesMu.Unlock()
	e.required = append(e.required, i)
}

// flushScoped waits until the mailboxes have the changes that are in the
// stores, but only for the sources that namespaces can enter.
//
// A reconcile begins with it. The controller and the finalizer learn of a new
// namespace from the stores, so they may queue a key before its event has
// reached the mailbox. The empty mailbox would then look like a deletion.
func (e *Engine) flushScoped(ctx context.Context) error {
	for _, s := range e.primarySources() {
		if s.informer.Scope().IsAll() {
			continue
		}
		if err := s.handler.Flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

// PartOpened implements controller.Listener. It queues the keys that have
// removed objects, which the controller cannot find in the stores. The
// controller itself queues the keys whose objects exist.
func (e *Engine) PartOpened(p controller.Part) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, k := range e.mailboxes.In(p) {
		if len(e.mailboxes.At(k).removed) > 0 {
			e.enqueue(k, telemetry.Cause{}, workqueue.AddOptions{})
		}
	}
}

// notRunBeforeLeaving is the error of work that is given up with its namespace.
const notRunBeforeLeaving = "not run, and its namespace is no longer watched"

// PartLeft implements controller.Listener. It drops the removed objects of
// the part, and passes the keys of those that were still waiting for a run to
// Options.OnLeft.
func (e *Engine) PartLeft(p controller.Part) {
	if e.flushScoped(e.informersCtx) != nil {
		// The engine is stopping, and the summary needs the mailboxes.
		return
	}

	left := e.abandonRemovals(p)
	if len(left) > 0 {
		e.options.OnLeft(left)
	}
}

// abandonRemovals drops the removed objects of a part that left the scope. It
// returns the keys that were still waiting for a run.
func (e *Engine) abandonRemovals(p controller.Part) (left []controller.Key) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, k := range e.mailboxes.In(p) {
		box := e.mailboxes.At(k)

		// A key that is covered again keeps its work: its namespace has returned.
		if len(box.removed) == 0 || e.core.Covers(k) {
			continue
		}
		if e.core.IsRunning(k) {
			// A reconcile pins its namespace in the informers, so the part of this
			// key leaves only after the reconcile has ended, and is handled then.
			continue
		}

		if box.hasRemovals() {
			e.tally.abandon(Failure{Key: k, Error: notRunBeforeLeaving})
			left = append(left, k)
		}
		box.removed = nil
		e.dropFinished(k, box)
	}
	return left
}

// dropLeavingObject handles the event for an object whose namespace has left
// the scope. The object has not been deleted, so the program does not run for
// it.
func (e *Engine) dropLeavingObject(k controller.Key) {
	e.core.ForgetIfOutside(k)

	e.mu.Lock()
	box := e.mailboxes.At(k)
	if box == nil || box.present == nil {
		e.mu.Unlock()
		return
	}

	inst := box.present
	box.present = nil

	// With replicas, another process may get the namespace and retry a failure.
	isAlone := e.options.Replicas == nil

	// If the namespace is listed again, the run for each listed object normally
	// makes up for the changes that are dropped here. With Options.Once there may
	// be no further list, and with Options.EdgeTriggered the filters select
	// changes that a list does not show.
	losesChanges := inst.hasChanges() && (e.options.Once || e.options.EdgeTriggered)
	switch {
	case inst.countsAsFailed() && isAlone:
		failure := inst.failure
		failure.UID = inst.object.UID()
		e.tally.abandon(failure)
	case losesChanges:
		e.tally.abandon(Failure{Key: k, Error: notRunBeforeLeaving})
	}

	// Drop the key's retries too, unless an earlier removal or the finalizer may
	// still need them.
	if box.isEmpty() && e.finalizer == nil {
		e.core.Forget(k)
	}
	e.dropFinished(k, box)
	e.mu.Unlock()

	if losesChanges {
		e.options.OnLeft([]controller.Key{k})
	}
}

// awaitsNamespace reports whether the namespace of a key is in the scope, but
// not listed.
func (e *Engine) awaitsNamespace(k controller.Key) bool {
	return e.core.Covers(k) && !e.core.HasNamespace(k)
}

// unlistedNamespaces returns an error for each namespace of the scope that a
// source lacks. With replicas it returns none, because what is not done is left
// to the next process.
func (e *Engine) unlistedNamespaces() (unlisted []*watch.NotYetError) {
	if e.options.Replicas != nil {
		return nil
	}

	e.sourcesMu.Lock()
	informers := e.required
	e.sourcesMu.Unlock()

	for _, i := range informers {
		for namespace, failure := range i.Unlisted() {
			// "" stands for the list of all namespaces, which Engine.Synced accounts
			// for.
			if namespace != "" {
				unlisted = append(unlisted, &watch.NotYetError{
					Reason:  watch.NotSynced,
					Key:     watch.Key{Namespace: namespace},
					Failure: failure.OrNil(),
				})
			}
		}
	}
	return unlisted
}

// isAwaited reports whether Options.Once waits for an unlisted namespace. It
// always waits for a list that is slow or may recover. If the list is
// forbidden, it waits only with Options.WaitsForNamespaces.
func (e *Engine) isAwaited(unlisted *watch.NotYetError) bool {
	failure, ok := errors.AsType[*watcherr.Error](unlisted.Failure)
	isForbidden := ok && failure.Type == watcherr.Forbidden
	return !isForbidden || e.options.WaitsForNamespaces
}

// recordUnlisted adds namespaces to the summary.
func (e *Engine) recordUnlisted(unlisted []*watch.NotYetError) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, err := range unlisted {
		e.tally.addUnlisted(err.Key.Namespace)
	}
}
