package hark

import (
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Reads watches a kind that Reconcile reads, which may be the controller's own. A Get or List of the kind in
// Reconcile or Cleanup makes the key depend on the result. The key is reconciled again when an object that it has
// read changes or is deleted, when a missing one is created, and when one enters or leaves a list. An update leads
// to reconciles only if all filters return true: see Options.Filter.
//
// A key depends on the reads of its last successful reconcile, and of the failed ones since. See docs/reads.md.
func Reads[T any](filters ...func(old, new *T) bool) Watch {
	w := newWatch[T]()
	w.reads = true
	w.filter = combineFilters(filters...)
	return w
}

func (k *cachedKind) isTracked() bool {
	return slices.ContainsFunc(k.watches, func(w Watch) bool { return w.reads })
}

// endReconcile tells the layers that a reconcile has ended.
func (r *untypedController) endReconcile(ended *controller.Reconcile) {
	if r.tracker != nil {
		r.tracker.End(ended)
	}
}

// connectReads lets the changes in all informers of a kind reconcile their readers. own has the informers of each Watch.
func (r *untypedController) connectReads(k *cachedKind, own [][]*factory.Informer) {
	k.reads = r.tracker.AddKind(reads.KindOptions{Kind: &k.kind})
	for _, shared := range k.informers {
		var all, selecting []Watch
		for i, w := range k.watches {
			if !w.reads {
				continue
			}
			all = append(all, w)
			if slices.Contains(own[i], shared) {
				selecting = append(selecting, w)
			}
		}
		if len(selecting) == 0 {
			selecting = all
		}
		r.core.AddSource(&controller.Source{Informer: shared.Informer, Selection: shared.Source, Map: r.mapReaders(k, selecting), Read: true})
	}
}

// mapReaders returns the mapping of an object to the keys that have read it. An event must pass the filters of one Watch.
func (r *untypedController) mapReaders(k *cachedKind, watches []Watch) controller.MapFunc {
	return func(kind *kube.Kind, e untyped.Event) ([]controller.Key, error) {
		if e.Cause == watch.CauseInitial { // it is no change
			return nil, nil
		}
		keys, err := k.reads.Readers(e)
		passes := func(w Watch) bool { return r.passesFilter(w, kind, e) }
		if len(keys) == 0 || !slices.ContainsFunc(watches, passes) {
			return nil, err
		}
		return keys, err
	}
}
