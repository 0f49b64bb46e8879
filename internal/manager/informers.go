package manager

import (
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
)

// This file takes a controller's informers from the factory, and gives them back.

// startInformers starts an informer for each Watch of a kind, with the kind's
// indexes. Watches that select the same objects get the same informer.
func (c *Controller) startInformers(watched *watchedKind) error {
	for i, w := range watched.watches {
		shared := c.cache.acquire(c.factory, watched.kind, w.sourceOptions(&c.manager.options), c.ruleFor(w))
		watched.watches[i].informer = shared
		if slices.Contains(watched.informers, shared) {
			continue
		}

		watched.informers = append(watched.informers, shared)
		if err := c.cache.addIndexes(watched, shared); err != nil {
			return err
		}
	}
	return nil
}

// ruleFor returns the rule by which the informer of a Watch chooses its
// namespaces. If replicas divide the cache, the rule also limits the informer
// to the shards (groups of namespaces, each with a Lease) that this process
// holds.
func (c *Controller) ruleFor(w Watch) factory.Rule {
	// Each replica caches the namespaces that a Watch names, whatever its shards.
	if len(w.Namespaces) > 0 {
		return factory.Rule{Names: factory.NamesOf(w.Namespaces...)}
	}

	// The shard of a cluster-scoped object says nothing about the namespaces
	// that its reconcile needs. So a controller of such objects caches all
	// shards, unless the objects are the Namespaces themselves.
	rule := c.cache.rule
	primary := c.cache.primary().kind
	if !primary.Namespaced && primary.GVK != listwatch.NamespaceKind.GVK {
		rule.Shards = nil
	}
	return rule
}

// acquire returns a running informer from the factory. disconnect releases it.
func (c *Cache) acquire(
	f *factory.Factory, kind kube.Kind, o listwatch.Options, rule factory.Rule,
) *factory.Shared {
	i := f.Acquire(kind, o, rule)
	c.undo = append(c.undo, i.Release)
	i.Start()
	return i
}

// addIndexes adds the indexes of a kind to one of its informers. disconnect
// removes them, because the informer may go on for other controllers.
func (c *Cache) addIndexes(watched *watchedKind, to *factory.Shared) error {
	for _, index := range watched.indexes {
		remove, err := to.UseIndex(index.ID, func(dst []string, object *wire.Object) ([]string, error) {
			values, err := index.Values(object)
			return append(dst, values...), err
		})
		if err != nil {
			return err
		}
		c.undo = append(c.undo, remove)
	}
	return nil
}

// disconnect makes reads fail, and releases all informers and indexes.
func (c *Cache) disconnect() {
	// Close stopped first. A list checks it when it has finished, and so notices if
	// an index may have been removed under it: see listEncoded.
	close(c.stopped)
	for _, undo := range slices.Backward(c.undo) {
		undo()
	}
}
