package hark

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/decoded"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// These errors say that the cache does not know an answer. None of them proves that an object is absent.
var (
	// ErrNotWatched: the controller does not watch the type.
	ErrNotWatched = errors.New("the controller does not watch this type")
	// ErrNotSynced: the cache will know the answer later. Its first list is not complete, its watch has been failing for
	// 40 s, it lacks the result of a write that concerns the read, or an optional kind or a namespace cannot be listed.
	// If Reconcile returns this error, it counts as no failure, and the key runs as soon as the cache can answer.
	ErrNotSynced = factory.ErrNotSynced
	// ErrKindMissing: the server does not have the kind of a Watch.Optional.
	ErrKindMissing = factory.ErrKindMissing
	// ErrStopped: Run has returned, so the cache would be out of date.
	ErrStopped = informer.ErrStopped
	// ErrOutsideSelection: the namespaces, shards or selectors leave the object out, if it exists.
	ErrOutsideSelection = factory.ErrOutsideSelection
)

// Cache has the objects of all kinds that a controller watches. Get and List read it
// without a request, except for kinds on demand. It is safe for concurrent use.
type Cache struct {
	*stores
	only schema.GroupVersionKind // set by OfKind
	// isForHandlers is set for mappings and lanes. They take what the stores have, because they must not block the
	// events, and each change that the stores lack will have an event of its own.
	isForHandlers bool

	// Set only in a reconcile.
	secrets  *controller.Secrets
	refusals *controller.Refusals
	patience *informer.Patience
	key      *Key
	run      reads.Run
	ctx      context.Context // for reads that block
}

// stores is the part that all Caches of a controller share.
type stores struct {
	kinds     []*cachedKind   // the controller's own kind is the first
	connected chan struct{}   // closed when the kinds have their informers
	stopped   chan struct{}   // closed when the controller has stopped using them
	undo      []func()        // releases the informers and indexes; only Run uses it
	decodes   *decoded.Cache  // the decoded objects that readers share
	running   context.Context // of Run, for requests outside of a reconcile; set before connected is closed
	rule      factory.Rule    // for the namespaces of the Watches that name none
	readOnly  bool
	loggers   atomic.Pointer[loggers]
}

// cachedKind is one kind that a controller watches with one Go type.
type cachedKind struct {
	goType   reflect.Type
	gvk      schema.GroupVersionKind
	watches  []Watch
	onDemand bool // one of the watches is on demand
	indexes  []cachedIndex

	// Set before Cache.connected is closed.
	kind      kube.Kind           // only its GVK is certain if the kind is optional
	informers []*factory.Informer // their selections may overlap
	reads     *reads.Kind         // nil unless the kind is tracked
}

func newCache[T any](o *Options[T]) *Cache {
	own := newWatch[T]()
	own.primary = true
	own.LabelSelector = o.LabelSelector
	own.FieldSelector = o.FieldSelector
	own.GVK = o.GVK
	if o.Filter != nil {
		own.filter = combineFilters(o.Filter)
	}
	c := &Cache{stores: &stores{
		connected: make(chan struct{}),
		stopped:   make(chan struct{}),
		decodes:   new(decoded.Cache),
		rule:      ruleOf(o),
		readOnly:  o.ReadOnly,
	}}
	for _, w := range append([]Watch{own}, o.Watches...) {
		w.dropManagedFields = o.DropManagedFields
		w.allowStale = o.AllowStale
		c.addWatch(w)
	}
	for _, index := range o.Indexes {
		c.addIndex(index)
	}
	for _, k := range c.kinds {
		k.checkOnDemand()
	}
	return c
}

// addWatch adds a watch to its kind. It panics for an invalid one.
func (c *Cache) addWatch(w Watch) {
	if w.goType == nil {
		panic("hark: make a Watch with Owns, Reads or Watches")
	}
	var kind *cachedKind
	for _, k := range c.kinds {
		switch {
		case k.goType != w.goType:
		case k.gvk.Empty() != w.GVK.Empty():
			panic(fmt.Sprintf("hark: %s is watched with and without a GVK: set it everywhere or nowhere", w.goType))
		case k.gvk == w.GVK:
			kind = k
		}
	}
	if kind == nil {
		kind = &cachedKind{goType: w.goType, gvk: w.GVK}
		c.kinds = append(c.kinds, kind)
	}
	kind.watches = append(kind.watches, w)
	if w.onDemand {
		kind.onDemand = true
	}
}

// addIndex adds an index to the kinds of its Go type. It panics for an invalid one.
func (c *Cache) addIndex(index Index) {
	if _, err := c.findKind(index.goType); errors.Is(err, ErrNotWatched) {
		panic(err)
	}
	id := fmt.Sprintf("%s of %s (%p)", index.name, index.goType, c.stores)
	for _, k := range c.kinds {
		if k.goType != index.goType {
			continue
		}
		if slices.ContainsFunc(k.indexes, func(other cachedIndex) bool { return other.Name == index.name }) {
			panic(fmt.Sprintf("hark: %s has two indexes named %q", index.goType, index.name))
		}
		values := func(raw *watch.Object) ([]string, error) { return index.values(c.decodes, &k.kind, raw) }
		k.indexes = append(k.indexes, cachedIndex{&reads.Index{Name: index.name, Values: values}, id})
	}
}

// OfKind returns the part of the cache with one kind. Get and List need it for a Go type that is
// watched with several GVKs, such as unstructured.Unstructured. Without it they return an error.
func (c *Cache) OfKind(gvk schema.GroupVersionKind) *Cache {
	part := *c
	part.only = gvk
	return &part
}

func (c *Cache) forHandlers() *Cache { return &Cache{stores: c.stores, isForHandlers: true} }

// awaitKnown returns an error if an informer of a kind cannot answer a read. It may block for a moment.
func (c *Cache) awaitKnown(k *cachedKind, read informer.Read) error {
	if c.isForHandlers {
		return nil
	}
	ctx := c.running
	patience := factory.ProgramPatience
	if c.ctx != nil {
		ctx = c.ctx
		patience = *c.patience
	} else {
		read.Matches = nil // no event would repeat this read
	}
	for _, i := range k.informers {
		if err := i.AwaitKnown(ctx, read, patience); err != nil {
			return err
		}
	}
	return nil
}

// findKind returns the kind with a Go type.
func (c *Cache) findKind(t reflect.Type) (found *cachedKind, err error) {
	if !c.only.Empty() && !chans.IsClosed(c.connected) { // Run still sets the GVKs
		return nil, fmt.Errorf("hark: %s: %w", t, ErrNotSynced)
	}
	for _, k := range c.kinds {
		switch {
		case k.goType != t:
		case !c.only.Empty() && k.gvk != c.only:
		case found != nil:
			return nil, fmt.Errorf("hark: %s is watched as %q and as %q: choose one with Cache.OfKind", t, found.gvk, k.gvk)
		default:
			found = k
		}
	}
	switch {
	case found != nil:
		return found, nil
	case !c.only.Empty():
		return nil, fmt.Errorf("hark: %w: add hark.Reads[%s]() with the GVK %q to Options.Watches", ErrNotWatched, t, c.only)
	}
	return nil, fmt.Errorf("hark: %w: add hark.Reads[%s]() to Options.Watches", ErrNotWatched, t)
}

// findSyncedKind is like findKind, for a kind that can be read.
func (c *Cache) findSyncedKind(t reflect.Type) (*cachedKind, error) {
	if chans.IsClosed(c.stopped) {
		return nil, fmt.Errorf("hark: %s: %w", t, ErrStopped)
	}
	k, err := c.findKind(t)
	if err != nil {
		return nil, err
	}
	isListing := func(i *factory.Informer) bool { return !chans.IsClosed(i.Synced()) }
	if !chans.IsClosed(c.connected) || slices.ContainsFunc(k.informers, isListing) {
		return nil, fmt.Errorf("hark: %s: %w", t, ErrNotSynced)
	}
	return k, nil
}

func (k *cachedKind) isOptional() bool {
	return !slices.ContainsFunc(k.watches, func(w Watch) bool { return !w.optional })
}

// isNamespaced asks an informer, because the kind of an optional Watch is a guess.
func (k *cachedKind) isNamespaced() bool { return k.informers[0].Source.Kind().Namespaced }

// normalizeKey removes the namespace from a key of a cluster-scoped kind, as controller-runtime does.
func (k *cachedKind) normalizeKey(name Key) Key {
	if !k.isNamespaced() {
		name.Namespace = ""
	}
	return name
}

// queueKey returns a key of the controller's own kind for the queue. It keeps no object in memory.
func (c *Cache) queueKey(k Key) controller.Key {
	return controller.Key{Resource: c.kinds[0].kind.String(), Key: c.kinds[0].normalizeKey(k).Clone()}
}

// newestObject returns the newest version of an object in any store. The errors are those of Get.
func (k *cachedKind) newestObject(name Key) (newest *watch.Object, failure error) {
	for _, i := range k.informers {
		switch o, err := i.Get(name); {
		case err == nil && isNewer(o, newest):
			newest = o
		case err != nil:
			failure = moreTelling(failure, err)
		}
	}
	if newest != nil {
		return newest, nil
	}
	return nil, failure
}

// moreTelling returns the error of Get that says more about an object. a may be nil.
func moreTelling(a, b error) error {
	rank := func(err error) int {
		isNotFound := apierrors.IsNotFound(err)
		switch isOutside := errors.Is(err, ErrOutsideSelection); {
		case err == nil:
			return 0
		case isOutside && !isNotFound: // the key is not watched
			return 1
		case isOutside: // it is absent, or a selector leaves it out
			return 2
		case !isNotFound: // the answer will be known later
			return 3
		}
		return 4
	}
	if rank(b) > rank(a) {
		return b
	}
	return a
}

func isNewer(o, than *watch.Object) bool {
	return than == nil || (*wire.Object)(than).Version().Older((*wire.Object)(o).Version())
}

// Get returns one object. The caller may modify it, unless it is a kube.View or Options.ReadOnly is set.
//
// If the cache has no such object, apierrors.IsNotFound reports true for the error. Under a selector the object may exist
// all the same, so that error also wraps ErrOutsideSelection. For a namespace or name that is not watched, it wraps only
// ErrOutsideSelection. Other errors wrap ErrNotWatched,
// ErrNotSynced, ErrKindMissing or ErrStopped, or say that the object cannot be decoded, or that a request of Watch.OnDemand has failed.
//
// Get blocks only on demand, and for a moment after a write whose response does not show the new state: see docs/reads.md.
func Get[T any](c *Cache, k Key) (*T, error) {
	object, err := getObject[T](c, k)
	c.refusals.Add(err)
	return object, err
}

func getObject[T any](c *Cache, k Key) (*T, error) {
	kind, err := c.findSyncedKind(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	k = kind.normalizeKey(k)
	record := kind.reads.RecordGet(c.run, k)
	if err := c.awaitKnown(kind, informer.Read{Key: k}); err != nil {
		return nil, err
	}
	raw, err := kind.newestObject(k)
	if err == nil && kind.onDemand {
		raw, err = c.getOnDemand(kind, record, k)
	}
	if err != nil {
		return nil, err
	}
	return decode[T](c, kind, raw)
}

func decode[T any](c *Cache, k *cachedKind, raw *watch.Object) (*T, error) {
	c.secrets.Add(&k.kind, raw)
	if c.readOnly {
		return decoded.Get[T](c.decodes, k.kind, raw)
	}
	return decoded.Take[T](c.decodes, k.kind, raw)
}
