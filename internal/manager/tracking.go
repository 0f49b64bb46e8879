package manager

import (
	"context"
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// This file connects a reads.Tracker to the core, so that a key is reconciled again
// when something that it has read changes.

// readsListener is the controller.Listener that forgets the reads of keys when this
// process gives up their Lease, or stops watching their namespace.
type readsListener struct{ tracker *reads.Tracker }

func (l readsListener) TermBegins(context.Context, *controller.Term) {}
func (l readsListener) TermEnded(term *controller.Term)              { l.tracker.ForgetAll(term.Has) }

func (l readsListener) PartOpened(controller.Part) {}
func (l readsListener) PartLeft(p controller.Part) { l.tracker.ForgetPart(p) }

// connectReads adds the sources for hark.Reads, and returns the handle through which
// these reads are recorded.
func (c *Controller) connectReads(watched *watchedKind) *reads.Kind {
	tracked := c.addTrackedKind(watched)
	for _, from := range watched.informers {
		source := watched.sourceOf(from)
		source.Map = c.mapReaders(tracked, watched.readWatchesFor(from))
		source.MapsToReaders = true
		source.IsDispensable = true
		c.core.AddSource(source)
	}
	return tracked
}

// addTrackedKind returns a new handle for recording reads of a kind.
func (c *Controller) addTrackedKind(watched *watchedKind) *reads.Kind {
	metadataOnly := listwatch.OptionsFor(listwatch.Options{}, watched.goType).MetadataOnly
	return c.tracker.AddKind(reads.OptionsFor(&watched.kind, watched.informers, metadataOnly))
}

// readWatchesFor returns the Watches made by hark.Reads whose filters apply to
// the events of an informer. These are the ones that use the informer, or all
// of them if none does.
func (k *watchedKind) readWatchesFor(from *factory.Shared) []Watch {
	var all, using []Watch
	for _, w := range k.watches {
		if !w.Reads {
			continue
		}
		all = append(all, w)
		if w.informer == from {
			using = append(using, w)
		}
	}

	if len(using) == 0 {
		return all
	}
	return using
}

// mapReaders returns the function that maps a change to the keys whose reconciles
// have read the object, if the filter of one of the watches accepts it.
//
// There are no watches if the kind is tracked only because of Owns with OnDemand. No
// event passes then, and Owns enqueues the owners instead.
func (c *Controller) mapReaders(tracked *reads.Kind, watches []Watch) controller.MapFunc {
	return func(kind *kube.Kind, e informer.Event) ([]controller.Key, error) {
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
		passes := func(w Watch) bool { return c.passesFilter(w, kind, e) }
		if len(keys) == 0 || !slices.ContainsFunc(watches, passes) {
			return nil, err
		}
		return keys, err
	}
}

// endReconcile tells the tracker that a reconcile has ended. If the key may never run
// again, the tracker also forgets its reads.
func (c *Controller) endReconcile(ended *controller.Reconcile) {
	if c.tracker == nil {
		return
	}

	hasDropped := c.tracker.EndRun(ended.Key, ended.Err == nil)
	c.tracker.ForgetIf(ended.Key, func() bool { return isLast(ended) })
	if hasDropped {
		c.log().Warn(reads.DroppedMessage, "key", ended.Key.Key, "hint", reads.DroppedHint)
	}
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
