package hark

import (
	"context"
	"fmt"
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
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
	return k.onDemand || slices.ContainsFunc(k.watches, func(w Watch) bool { return w.reads })
}

// endReconcile tells the layers that a reconcile has ended.
func (r *untypedController) endReconcile(ended *controller.Reconcile) {
	if r.tracker != nil {
		r.tracker.End(ended)
	}
}

// connectReads lets the changes in all informers of a kind reconcile their readers. own has the informer of each Watch.
func (r *untypedController) connectReads(k *cachedKind, own []*factory.Informer) {
	k.reads = r.tracker.AddKind(reads.KindOptions{
		Kind: &k.kind, Informers: k.informers, MetadataOnly: listwatch.OptionsFor(kube.SourceOptions{}, k.goType).MetadataOnly,
	})
	for _, shared := range k.informers {
		var all, selecting []Watch
		for i, w := range k.watches {
			if !w.reads {
				continue
			}
			all = append(all, w)
			if own[i] == shared {
				selecting = append(selecting, w)
			}
		}
		if len(selecting) == 0 {
			selecting = all
		}
		r.core.AddSource(&controller.Source{Informer: shared.Informer, Selection: shared.Source, Map: r.mapReaders(k, selecting), Read: true})
	}
}

// mapReaders returns the mapping of an object to the keys that have read it. An event must pass the filters of one
// Watch. A kind that is only owned on demand has none.
func (r *untypedController) mapReaders(k *cachedKind, watches []Watch) controller.MapFunc {
	return func(kind *kube.Kind, e informer.Event) ([]controller.Key, error) {
		if e.Cause == watch.CauseInitial { // it is no change
			return nil, nil
		}
		k.reads.DropOutdated(e.Key)
		findKeys := k.reads.Readers
		if keepsView(e) {
			findKeys = k.reads.ReadersOfChangedLists
		}
		keys, err := findKeys(e)
		passes := func(w Watch) bool { return r.passesFilter(w, kind, e) }
		if len(keys) == 0 || !slices.ContainsFunc(watches, passes) {
			return nil, err
		}
		return keys, err
	}
}

// OnDemand returns a Watch that keeps only the objects that are read. It is for Reads, and for Owns. The watch gets
// only metadata. Get and List fetch the objects that they lack, so they may block and return the error of a request. An
// object is kept while a key depends on it and it has not changed. See docs/reads.md.
//
// New panics if the type has an index, or a Watch with a filter or a mapping: they need every object.
func (w Watch) OnDemand() Watch {
	w.onDemand = true
	return w
}

// checkOnDemand panics if a kind on demand has a function that needs whole objects.
func (k *cachedKind) checkOnDemand() {
	if !k.onDemand {
		return
	}
	refuse := func(what, instead string) {
		panic(fmt.Sprintf("hark: %s is watched on demand, but %s needs whole objects: remove OnDemand, or %s", k.goType, what, instead))
	}
	if len(k.indexes) > 0 {
		refuse(fmt.Sprintf("the index %q", k.indexes[0].Name), "list by labels or by the owner")
	}
	for _, w := range k.watches {
		switch {
		case w.primary:
		case w.filter != nil:
			refuse("a filter", "remove the filter")
		case w.keys != nil && !w.owns:
			refuse("the mapping of Watches", "use Reads, or map metav1.PartialObjectMetadata")
		}
	}
}

// fetchContext returns the context for the requests of a read.
func (c *Cache) fetchContext(record reads.Record) context.Context {
	if record.InReconcile() {
		return c.ctx
	}
	return c.running
}

// getOnDemand returns the content of an object that an informer has. The errors are those of Get.
func (c *Cache) getOnDemand(k *cachedKind, record reads.Record, name Key) (*watch.Object, error) {
	end, err := c.beginRead(k, name.Namespace)
	if err != nil {
		return nil, err
	}
	defer end()
	whole, err := k.reads.Complete(c.fetchContext(record), record, []Key{name}, nil)
	if err != nil {
		return nil, fmt.Errorf("hark: get %s %s: %w", k.kind, name, &controller.RequestError{Err: err})
	}
	if len(whole) > 0 {
		return whole[0], nil
	}
	for _, i := range k.informers {
		err = moreTelling(err, i.AbsenceError(name))
	}
	return nil, err
}

// listOnDemand returns the content of the objects that a query has found, if that still matches.
func (c *Cache) listOnDemand(q *listQuery, record reads.Record, found []*watch.Object) ([]*watch.Object, error) {
	names := make([]Key, len(found))
	for i, raw := range found {
		names[i] = raw.Key()
	}
	whole, err := q.kind.reads.Complete(c.fetchContext(record), record, names, &q.Query)
	if err != nil {
		return nil, fmt.Errorf("hark: list %s: %w", q.kind.kind, &controller.RequestError{Err: err})
	}
	return slices.DeleteFunc(whole, func(raw *watch.Object) bool { return !q.MatchesMetadata(raw) }), nil
}
