package hark

import (
	"fmt"
	"strings"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
)

// ruleOf returns the rule for the namespaces of the Watches that name none.
func ruleOf[T any](o *Options[T]) factory.Rule {
	rule := factory.Rule{Names: factory.NamesOf(o.Namespaces...), Selector: o.NamespaceSelector, Shards: controller.ShardsOf(o.Replicas)}
	if o.NamespaceSet != nil {
		rule.Set = factory.SetOf(o.NamespaceSet)
	}
	return rule
}

// ruleFor returns the rule for the informer of a Watch. The shard of a cluster-scoped object says nothing about the
// namespaces that its reconcile needs. So such a controller keeps all shards, unless its objects are the Namespaces.
func (r *untypedController) ruleFor(w Watch) factory.Rule {
	if len(w.Namespaces) > 0 {
		return factory.Rule{Names: factory.NamesOf(w.Namespaces...)}
	}
	rule := r.cache.rule
	if own := r.cache.kinds[0].kind; !own.Namespaced && own.GVK != listwatch.NamespaceKind.GVK {
		rule.Shards = nil
	}
	return rule
}

// connectNamespaces shows the watch of Options.NamespaceSelector in the status, and counts it for the readiness.
func (r *untypedController) connectNamespaces() {
	for _, k := range r.cache.kinds {
		for _, i := range k.informers {
			if namespaces := i.Namespaces(); namespaces != nil {
				r.core.AddSource(&controller.Source{Informer: namespaces.Informer, Selection: namespaces.Source})
				return
			}
		}
	}
}

// beginRead keeps a namespace in the informers of a kind until end is called. "" stands for all namespaces. It
// returns an error if the informers do not know the answer to a List.
func (c *Cache) beginRead(k *cachedKind, namespace string) (end func(), err error) {
	if len(k.informers) == 1 {
		return c.beginReadOf(k.informers[0], namespace)
	}
	var ends []func()
	end = func() {
		for _, end := range ends {
			end()
		}
	}
	var outside error
	for _, i := range k.informers {
		if namespace != "" && !i.Source.CoversNamespace(namespace) {
			continue
		}
		one, err := c.beginReadOf(i, namespace)
		switch {
		case err == nil:
			ends = append(ends, one)
		case factory.IsOutsideScope(err):
			outside = err // another Watch may have the namespace
		default:
			end()
			return nil, err
		}
	}
	if len(ends) == 0 && outside != nil {
		return nil, outside
	}
	return end, nil
}

// beginReadOf is beginRead for one informer. A reconcile must not take some namespaces for all. A mapping may, since
// only the keys in these namespaces can run.
func (c *Cache) beginReadOf(i *factory.Informer, namespace string) (end func(), err error) {
	isForAll := namespace == "" && i.Source.Namespaced()
	switch {
	case !isForAll:
		return i.BeginRead(namespace)
	case c.key != nil && i.IsSharded():
		return nil, fmt.Errorf("%w: this process has only the namespaces of its shards; add hark.InNamespace, or set Watch.Namespaces", ErrOutsideSelection)
	case c.key != nil:
		return i.BeginReadAll()
	}
	return func() {}, i.CheckReadable()
}

// maxLoggedKeys bounds the keys in one line of the log.
const maxLoggedKeys = 10

// reportLeftFinalizers logs the objects that have left the scope with the finalizer, one line for each namespace. keys
// are sorted.
func (r *untypedController) reportLeftFinalizers(keys []controller.Key) {
	for namespace, names := range controller.NamesByNamespace(keys) {
		r.log().Warn("namespace is no longer watched, and its objects keep the finalizer: their deletion waits until it is watched again",
			"namespace", namespace, "finalizer", r.finalizerNames[0], "count", len(names), "names", strings.Join(names[:min(len(names), maxLoggedKeys)], ", "))
	}
}
