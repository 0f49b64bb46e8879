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

// This file connects a controller to its informers. The "core", which is the
// controller.Controller that owns the queue, receives events from "sources".
// Each source pairs an informer with a function that maps its events to keys.
//
// A kind has several informers if its Watches select different objects. The
// informer that was started for a Watch is called its "own" informer here.

// connectKind starts the informers of a kind, makes the kind readable, and adds
// its sources to the core.
func (c *Controller) connectKind(watched *watchedKind) error {
	own, err := c.startInformers(watched)
	if err != nil {
		return err
	}

	objects := &cached.Kind{
		Kind:      &watched.kind,
		Informers: watched.informers,
		OnDemand:  watched.onDemand,
	}
	watched.objects = objects

	// Each Watch listens to every informer of the kind, because selections may
	// overlap: see newSource.
	for i, w := range watched.watches {
		for _, shared := range watched.informers {
			source := c.newSource(watched, w, own[i], shared)
			c.core.AddSource(source)
			if source.Primary && c.finalizer != nil {
				if err := c.connectFinalizer(watched.kind, shared); err != nil {
					return err
				}
			}
		}
	}

	if watched.isTracked() {
		objects.Reads = c.connectReads(watched, own)
	}
	return nil
}

// startInformers starts the informers of a kind, adds the kind's indexes to
// them, and stores them in watched.informers. Watches that select the same
// objects share an informer. In the result, own[i] is the informer of
// watched.watches[i].
func (c *Controller) startInformers(watched *watchedKind) ([]*factory.Shared, error) {
	own := make([]*factory.Shared, len(watched.watches))
	for i, w := range watched.watches {
		own[i] = c.cache.acquire(c.factory, watched.kind, w.sourceOptions(), c.ruleFor(w))
		if slices.Contains(watched.informers, own[i]) {
			continue
		}

		watched.informers = append(watched.informers, own[i])
		if err := c.cache.addIndexes(watched, own[i]); err != nil {
			return nil, err
		}
	}
	return own, nil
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

// newSource returns the source through which w receives the events of shared.
// own is the informer that was started for w.
func (c *Controller) newSource(
	watched *watchedKind, w Watch, own, shared *factory.Shared,
) *controller.Source {
	source := &controller.Source{
		Informer:  shared.Informer,
		Selection: shared.Source,

		// The pointer is the same for all sources of this kind and Go type, which
		// tells the core that Reconcile reads them as one cache.
		Form:   &watched.kind,
		Expect: shared.ExpectEvent,

		// Whether the start must wait for another Watch's informer is up to the
		// source of that Watch.
		IsDispensable: shared != own || w.isDispensable(),
	}

	switch {
	case shared != own:
		// A read returns the newest version in any informer of the kind. So
		// Reconcile may see a state of the Watch's objects that only this informer
		// delivers, and needs its events for them too.
		source.Map = c.mapRelated(watched, w, own)
	case w.primary:
		source.Primary = true
		source.Map = c.mapPrimary(w)
		source.Resync = c.resync
	default:
		// All objects of its own informer belong to the Watch, so no selection has
		// to be checked.
		source.Map = c.mapRelated(watched, w, nil)
	}
	return source
}

// connectReads adds a kind to the tracker of reads, and returns the handle
// through which its reads are recorded. It also adds a source for each informer
// of the kind, so that a change requeues the keys that have read the object.
// own is the result of startInformers.
func (c *Controller) connectReads(watched *watchedKind, own []*factory.Shared) *reads.Kind {
	metadataOnly := listwatch.OptionsFor(listwatch.Options{}, watched.goType).MetadataOnly
	tracked := c.tracker.AddKind(reads.OptionsFor(&watched.kind, watched.informers, metadataOnly))

	for _, shared := range watched.informers {
		deciding := watched.readWatchesFor(shared, own)

		// An event requeues its readers if one of these Watches accepts it. There
		// are none if the kind is tracked only because of Owns with OnDemand. No
		// event passes then, and the Watch's Mapper enqueues the owners instead.
		passes := func(kind *kube.Kind, e informer.Event) bool {
			return slices.ContainsFunc(deciding, func(w Watch) bool {
				return c.passesFilter(w, kind, e)
			})
		}
		c.core.AddSource(tracking.Source(tracked, &watched.kind, shared, passes))
	}
	return tracked
}

// readWatchesFor returns the Watches whose filters decide whether an event of
// shared requeues the keys that have read the object. These are the Watches
// made by hark.Reads whose own informer is shared. If there is none, they are
// all the kind's Watches made by hark.Reads. own is the result of
// startInformers.
func (k *watchedKind) readWatchesFor(shared *factory.Shared, own []*factory.Shared) []Watch {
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

// connectFinalizer tells the finalizer about the informer of the primary Watch.
// An object may stop matching the selectors and still need its cleanup. So the
// finalizer also gets a function to start a second informer, which watches the
// objects outside of the selection.
func (c *Controller) connectFinalizer(kind kube.Kind, primary *factory.Shared) error {
	acquire := func(o listwatch.Options) (*listwatch.Source, *informer.Informer) {
		shared := c.cache.acquire(c.factory, kind, o, primary.Rule())
		return shared.Source, shared.Informer
	}
	return c.finalizer.AddSource(primary.Source, acquire)
}

// connectNamespaces adds the informer of Namespaces to the core, if the Manager
// selects its namespaces by labels: see informer.LabeledNamespaces. The source
// maps no events. It only makes that informer appear in the status, and count
// for the readiness. The label selector is the same for all kinds, so the first
// such informer stands for all.
func (c *Controller) connectNamespaces() {
	for _, watched := range c.cache.kinds {
		for _, i := range watched.informers {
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
	// Close stopped first. A list checks it when it has finished, and so notices if
	// an index may have been removed under it: see listEncoded.
	close(c.stopped)
	for _, undo := range slices.Backward(c.undo) {
		undo()
	}
}
