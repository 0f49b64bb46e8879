// Package tracking connects a reads.Tracker to Hark's controller, so that a key
// is reconciled again when something that it has read changes. The wrapper for
// controller-runtime uses the same tracker without this package.
package tracking

import (
	"context"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// NewTracker returns a tracker that forgets a key's reads when the controller
// is no longer responsible for the key. Call it before the controller runs.
func NewTracker(c *controller.Controller) *reads.Tracker {
	tracker := reads.New(c.Covers)
	c.Listen(listener{tracker})
	return tracker
}

// listener forgets the reads of keys when this process gives up their Lease,
// which ends a controller.Term, or stops watching their namespace, which is in
// a controller.Part. It implements controller.Listener.
type listener struct{ tracker *reads.Tracker }

func (l listener) TermBegins(context.Context, *controller.Term) {}
func (l listener) TermEnded(term *controller.Term)              { l.tracker.ForgetAll(term.Has) }

func (l listener) PartOpened(controller.Part) {}
func (l listener) PartLeft(p controller.Part) { l.tracker.ForgetPart(p) }

// Source returns a controller.Source that maps each change in the informer
// shared to the keys whose reconciles have read the object. tracked holds the
// reads of the informer's kind.
//
// passes is the user's filter, which reports whether an event should requeue
// these keys. It is called only if there are any. form becomes
// controller.Source.Form, and must be the same pointer for all informers that
// are read as one cache.
func Source(
	tracked *reads.Kind, form *kube.Kind, shared *factory.Shared,
	passes func(*kube.Kind, informer.Event) bool,
) *controller.Source {
	mapReaders := func(kind *kube.Kind, e informer.Event) ([]controller.Key, error) {
		// An initial event is not a change.
		if e.Cause == watch.CauseInitial {
			return nil, nil
		}

		// If the content of the object was fetched on demand, it may be out of date
		// now.
		tracked.DropOutdated(e.Key)

		// A view caches only some fields of an object. If none of them changed,
		// readers see the same object as before, but it may still have entered or
		// left the results of their lists. The start of a deletion always counts as
		// a change.
		findKeys := tracked.Readers
		if factory.KeepsView(e) && e.New.Deleting() == e.Old.Deleting() {
			findKeys = tracked.ReadersOfChangedLists
		}

		// An error means that keys may be missing. It is returned whatever the filter
		// says, so that the controller queues all keys.
		keys, err := findKeys(e)
		if len(keys) == 0 || !passes(kind, e) {
			return nil, err
		}
		return keys, err
	}

	return &controller.Source{
		Informer:      shared.Informer,
		Selection:     shared.Source,
		Map:           mapReaders,
		MapsToReaders: true,
		IsDispensable: true,
		Form:          form,
		Expect:        shared.ExpectEvent,
	}
}

// End tells the tracker that a reconcile has ended, and returns the result of
// Tracker.EndRun. If the key may never run again, the tracker also forgets its
// reads.
func End(t *reads.Tracker, ended *controller.Reconcile) (hasDropped bool) {
	hasDropped = t.EndRun(ended.Key, ended.Err == nil)
	t.ForgetIf(ended.Key, func() bool { return isLast(ended) })
	return hasDropped
}

// isLast reports whether r may be the last reconcile of its key. Its records
// must then be removed now, because nothing would do so later.
func isLast(r *controller.Reconcile) bool {
	switch {
	case r.Object != nil:
		// The deletion of the object will cause another reconcile.
		return false
	case r.Outcome == workqueue.Skipped:
		// There is no object, and there was no work to do.
		return true
	case r.Outcome == workqueue.Parked:
		// The key has failed for good, and is not retried. But if the failure was
		// in a finalizer's cleanup, the terminating object is in Last, and a change
		// of what the cleanup has read should run it again.
		return r.Last == nil
	}

	// A failure is retried, and a RequeueAfter asks for another reconcile.
	return r.Err == nil && r.Result.RequeueAfter <= 0
}
