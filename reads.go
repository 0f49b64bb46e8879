package hark

import (
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/tracking"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/kube"
)

// Reads watches a kind that Reconcile reads, and requeues an object when
// something that its reconcile has read changes. For example, if Reconcile gets
// a Secret, a change of that Secret reconciles the object again, without an
// index or a mapping function. The kind may be the controller's own.
//
// Hark records each Get and List of the kind in Reconcile and Cleanup. It
// requeues the object when an object that was read changes or is deleted, when
// one that was not found is created, and when one enters or leaves the result of
// a List. An update does so only if all filters return true: see Options.Filter.
//
// The reads that count are those of the last successful reconcile, and of the
// failed ones since. See
// https://github.com/gocampus/hark/blob/main/docs/guide/reads.md.
func Reads[T any](filters ...func(old, new *T) bool) Watch {
	return Watch{goType: reflect.TypeFor[T](), reads: true, filter: combineFilters(filters...)}
}

// ReadsObject is like Reads for a type that is known only at run time: see
// OwnsObject, and the method Cache.Get.
func ReadsObject(example runtime.Object) Watch {
	w := watchOf(example)
	w.reads = true
	return w
}

// isTracked reports whether the reads of the kind are recorded for each key.
func (k *cachedKind) isTracked() bool {
	return k.onDemand || slices.ContainsFunc(k.watches, func(w Watch) bool { return w.reads })
}

// endReconcile tells the layers that a reconcile has ended.
func (r *untypedController) endReconcile(ended *controller.Reconcile) {
	if r.tracker != nil {
		tracking.End(r.tracker, ended)
	}
}

// connectReads makes a change in any informer of a kind requeue the keys that
// have read the object. own has the informer of each Watch.
func (r *untypedController) connectReads(k *cachedKind, own []*factory.Shared) *reads.Kind {
	metadataOnly := listwatch.OptionsFor(listwatch.Options{}, k.goType).MetadataOnly
	tracked := r.tracker.AddKind(reads.OptionsFor(&k.kind, k.informers, metadataOnly))

	for _, shared := range k.informers {
		// An informer's events go through the filters of the Reads that use it.
		// If it serves only other Watches, they go through those of all Reads.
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

		// A kind that is only owned on demand has no Reads, so nothing passes.
		passes := func(kind *kube.Kind, e informer.Event) bool {
			return slices.ContainsFunc(selecting, func(w Watch) bool {
				return r.passesFilter(w, kind, e)
			})
		}
		r.core.AddSource(tracking.Source(tracked, &k.kind, shared, passes))
	}
	return tracked
}

// OnDemand returns a Watch that caches the content only of the objects that are
// read, which saves memory for Secrets and ConfigMaps. Use it with Reads or
// Owns.
//
// The watch then receives only metadata, and Get and List fetch an object from
// the server when it is first read. So they may block, and may return the error
// of that request. The content is kept until the object changes, or no
// reconciled object depends on it any more. See
// https://github.com/gocampus/hark/blob/main/docs/guide/reads.md.
//
// New panics if the type has an index, or a Watch with a filter or a mapping
// function, because these need the content of every object.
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
		panic(fmt.Sprintf("hark: %s is watched on demand, but %s needs whole objects: remove OnDemand, or %s",
			k.goType, what, instead))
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
