package hark

import (
	"strings"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
)

// ruleFor returns the namespaces and shards that the informer of a Watch caches.
func (r *untypedController) ruleFor(w Watch) factory.Rule {
	if len(w.namespaces) > 0 {
		return factory.Rule{Names: factory.NamesOf(w.namespaces...)}
	}

	// The shard of a cluster-scoped object says nothing about the namespaces
	// that its reconcile needs. So a controller of such objects caches all
	// shards, unless the objects are the Namespaces themselves.
	rule := r.cache.rule
	if own := r.cache.kinds[0].kind; !own.Namespaced && own.GVK != listwatch.NamespaceKind.GVK {
		rule.Shards = nil
	}
	return rule
}

// connectNamespaces shows the watch of informer.LabeledNamespaces in the status,
// and counts it for the readiness.
func (r *untypedController) connectNamespaces() {
	for _, k := range r.cache.kinds {
		for _, i := range k.informers {
			if namespaces := i.Namespaces(); namespaces != nil {
				r.core.AddSource(&controller.Source{
					Informer:  namespaces.Informer,
					Selection: namespaces.Source,
				})
				return
			}
		}
	}
}

// maxLoggedKeys bounds the keys in one line of the log.
const maxLoggedKeys = 10

// reportLeftFinalizers logs the objects that have left the scope with the
// finalizer, one line for each namespace. keys are sorted.
func (r *untypedController) reportLeftFinalizers(keys []controller.Key) {
	for namespace, names := range controller.NamesByNamespace(keys) {
		r.log().Warn("namespace is no longer watched, and its objects keep the finalizer: their deletion waits until it is watched again",
			"namespace", namespace, "finalizer", r.finalizerNames[0], "count", len(names),
			"names", strings.Join(names[:min(len(names), maxLoggedKeys)], ", "))
	}
}
