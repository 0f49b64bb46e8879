package manager

import (
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/controller/tracking"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/kube"
)

// This file connects a controller to its informers. The core receives events
// from "sources", each of which pairs an informer with a function that maps its
// events to keys.

// connectKind starts the informers of a kind, and adds their sources to the core.
func (c *Controller) connectKind(k *watchedKind) error {
	own, err := c.startInformers(k)
	if err != nil {
		return err
	}
	objects := &cached.Kind{Kind: &k.kind, Informers: k.informers, OnDemand: k.onDemand}
	k.objects = objects

	// Each Watch listens to every informer of the kind, because selections may
	// overlap.
	for i, w := range k.watches {
		for _, shared := range k.informers {
			source := c.newSource(k, w, own[i], shared)
			c.core.AddSource(source)
			if source.Primary && c.finalizer != nil {
				if err := c.connectFinalizer(k.kind, shared); err != nil {
					return err
				}
			}
		}
	}

	if k.isTracked() {
		objects.Reads = c.connectReads(k, own)
	}
	return nil
}

// startInformers fills k.informers, and returns the informer of each Watch of k.
// Watches that select the same objects share one.
func (c *Controller) startInformers(k *watchedKind) ([]*factory.Shared, error) {
	own := make([]*factory.Shared, len(k.watches))
	for i, w := range k.watches {
		own[i] = c.cache.acquire(c.factory, k.kind, w.sourceOptions(), c.ruleFor(w))
		if slices.Contains(k.informers, own[i]) {
			continue
		}

		k.informers = append(k.informers, own[i])
		if err := c.cache.addIndexes(k, own[i]); err != nil {
			return nil, err
		}
	}
	return own, nil
}

// ruleFor returns the namespaces and shards that the informer of a Watch caches.
func (c *Controller) ruleFor(w Watch) factory.Rule {
	if len(w.Namespaces) > 0 {
		return factory.Rule{Names: factory.NamesOf(w.Namespaces...)}
	}

	// The shard of a cluster-scoped object says nothing about the namespaces
	// that its reconcile needs. So a controller of such objects caches all
	// shards, unless the objects are the Namespaces themselves.
	rule := c.cache.rule
	if own := c.cache.primary().kind; !own.Namespaced && own.GVK != listwatch.NamespaceKind.GVK {
		rule.Shards = nil
	}
	return rule
}

// newSource returns the source through which w receives the events of shared.
// own is the informer that was started for w.
func (c *Controller) newSource(
	k *watchedKind, w Watch, own, shared *factory.Shared,
) *controller.Source {
	source := &controller.Source{
		Informer:      shared.Informer,
		Selection:     shared.Source,
		Form:          &k.kind,
		Expect:        shared.ExpectEvent,
		IsDispensable: shared != own || w.isDispensable(),
	}

	switch {
	case shared != own:
		// A read returns the newest version in any informer of the kind. So
		// Reconcile may see a state of the Watch's objects that only this informer
		// delivers, and needs its events for them too.
		source.Map = c.mapRelated(k, w, own)
	case w.primary:
		source.Primary = true
		source.Map = c.mapPrimary(w)
		source.Resync = c.resync
	default:
		source.Map = c.mapRelated(k, w, nil)
	}
	return source
}

// connectReads makes a change in any informer of a kind requeue the keys that
// have read the object. own holds the informer of each Watch.
func (c *Controller) connectReads(k *watchedKind, own []*factory.Shared) *reads.Kind {
	metadataOnly := listwatch.OptionsFor(listwatch.Options{}, k.goType).MetadataOnly
	tracked := c.tracker.AddKind(reads.OptionsFor(&k.kind, k.informers, metadataOnly))

	for _, shared := range k.informers {
		selecting := k.readsFor(shared, own)

		// A kind that is only owned on demand has no Reads, so nothing passes.
		passes := func(kind *kube.Kind, e informer.Event) bool {
			return slices.ContainsFunc(selecting, func(w Watch) bool {
				return c.passesFilter(w, kind, e)
			})
		}
		c.core.AddSource(tracking.Source(tracked, &k.kind, shared, passes))
	}
	return tracked
}

// readsFor returns the Watches whose filters decide which events of shared
// requeue readers: the Reads that use this informer, or all Reads of the kind if
// none does. own holds the informer of each Watch.
func (k *watchedKind) readsFor(shared *factory.Shared, own []*factory.Shared) []Watch {
	var all, using []Watch
	for i, w := range k.watches {
		if !w.Reads {
			continue
		}
		all = append(all, w)
		if own[i] == shared {
			using = append(using, w)
		}
	}

	if len(using) == 0 {
		return all
	}
	return using
}

// connectFinalizer gives the finalizer the controller's own selection, and a way
// to acquire a second informer for the objects outside of it.
func (c *Controller) connectFinalizer(kind kube.Kind, primary *factory.Shared) error {
	acquire := func(o listwatch.Options) (*listwatch.Source, *informer.Informer) {
		shared := c.cache.acquire(c.factory, kind, o, primary.Rule())
		return shared.Source, shared.Informer
	}
	return c.finalizer.AddSource(primary.Source, acquire)
}

// connectNamespaces shows the watch of informer.LabeledNamespaces in the status,
// and counts it for the readiness. The selector of namespaces is the Manager's,
// so the first informer that has such a watch stands for all.
func (c *Controller) connectNamespaces() {
	for _, k := range c.cache.kinds {
		for _, i := range k.informers {
			if namespaces := i.Namespaces(); namespaces != nil {
				c.core.AddSource(&controller.Source{
					Informer:  namespaces.Informer,
					Selection: namespaces.Source,
				})
				return
			}
		}
	}
}

// acquire returns a running informer, which the controller uses until disconnect.
func (c *Cache) acquire(
	f *factory.Factory, kind kube.Kind, o listwatch.Options, rule factory.Rule,
) *factory.Shared {
	i := f.Acquire(kind, o, rule)
	c.undo = append(c.undo, i.Release)
	i.Start()
	return i
}

// addIndexes adds the indexes of a kind to one of its informers, until disconnect.
func (c *Cache) addIndexes(k *watchedKind, to *factory.Shared) error {
	for _, index := range k.indexes {
		remove, err := cached.UseIndex(to, index)
		if err != nil {
			return err
		}
		c.undo = append(c.undo, remove)
	}
	return nil
}

// disconnect makes reads fail, and undoes all that connectKind has done to the
// factory.
func (c *Cache) disconnect() {
	close(c.stopped)
	for _, undo := range slices.Backward(c.undo) {
		undo()
	}
}
