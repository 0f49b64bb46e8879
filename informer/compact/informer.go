// Package compact makes client-go's own informer store compact bytes instead of decoded objects.
// It is the part of github.com/gocampus/hark/controllerruntime/harkcache that needs no
// controller-runtime. Most programs use that package.
//
// Each object is decoded on arrival. So one that cannot be decoded fails its list or watch, as in client-go. The store
// then holds a small placeholder with the object's bytes, and the garbage collector frees the decoded object. Later
// reads decode it again. That is too slow for client-go's listers: see docs/decisions/0020-handles-in-client-go.md.
//
// This package is not stable: its API may change in any minor release. See docs/compatibility.md.
package compact

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/watch"
)

// Options of an Informer. The zero value is ready to use.
type Options struct {
	// SharedIndexInformerOptions are passed to client-go.
	cache.SharedIndexInformerOptions
	// ReadResponses lets the informer read the responses that pass through Transport. Set it only
	// if the ListerWatcher returns the result of one request unchanged. Without it, each object
	// is encoded again.
	ReadResponses bool
	// StripsManagedFields reports whether a transform only removes managedFields. The informer then
	// removes them from the bytes, which is faster. It may be nil.
	StripsManagedFields func(cache.TransformFunc) bool
	// OnKeptDecoded is called for each object that the informer stores decoded, because it cannot be stored as bytes. That
	// happens if encoding would change the object, as when a transform returns another type. It also happens to all further
	// objects once a transform has added over 512 bytes of text to one, because they might share that text. It may be nil.
	OnKeptDecoded func(reason string)
}

// Informer is a cache.SharedIndexInformer. Its handlers, index functions and store show decoded
// objects. All users of one version share one object while any of them holds it.
type Informer struct {
	cache.SharedIndexInformer
	options Options
	codec   *codec
	// arrived has the handles of decoded objects on their way from a watch to toStored.
	// It is only a shortcut: an object without an entry is encoded again.
	arrived sync.Map

	labelIndexes labelIndexes
	// keepsDecoded is set for good when the first object stays decoded. No label gets an index after
	// that, because the informer could then be larger than client-go's.
	keepsDecoded atomic.Bool
	// transformMayShare is set for good by detectSharing. All later objects stay decoded. It cannot be decided for each
	// object, because client-go may pass a result through the transform again, which then adds nothing.
	transformMayShare atomic.Bool

	mu         sync.Mutex // guards the fields below
	compactor  wire.Compactor
	savings    savings
	transform  cache.TransformFunc
	onlyStrips bool // the transform only removes managedFields
	indexFuncs []cache.IndexFunc
	// indexers has all that AddIndexers has added, and no index of a label. AddIndexers replaces the map, and never changes it.
	indexers cache.Indexers
}

// New returns an informer for objects of the type of example. An unstructured or metadata-only example must name its
// kind. New returns an error if the type has no metadata, or if client-go's mutation detector or inconsistency detector
// is on. Use client-go's informer then.
func New(lw cache.ListerWatcher, example runtime.Object, o Options) (*Informer, error) {
	for _, name := range []string{"KUBE_CACHE_MUTATION_DETECTOR", "KUBE_WATCHLIST_INCONSISTENCY_DETECTOR"} {
		if on, _ := strconv.ParseBool(os.Getenv(name)); on {
			return nil, fmt.Errorf("%s needs decoded objects", name)
		}
	}
	c, err := newCodec(example)
	if err != nil {
		return nil, err
	}
	i := &Informer{options: o, codec: c}
	i.labelIndexes.found = map[labelIndex]int{}
	if o.ReadResponses {
		r := responseReader{i, cache.ToListerWatcherWithContext(lw)}
		lw = cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{ListWithContextFunc: r.list, WatchFuncWithContext: r.watch}, lw)
	}
	inner := o.SharedIndexInformerOptions
	inner.Indexers = cache.Indexers{} // AddIndexers wraps them
	i.SharedIndexInformer = cache.NewSharedIndexInformerWithOptions(lw, example, inner)
	return i, errors.Join(i.SetTransform(nil), i.AddIndexers(o.Indexers))
}

// SetTransform implements cache.SharedInformer.
func (i *Informer) SetTransform(transform cache.TransformFunc) error {
	onlyStrips := transform != nil && i.options.StripsManagedFields != nil && i.options.StripsManagedFields(transform)
	if transform != nil && !onlyStrips {
		transform = i.detectSharing(transform)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	err := i.SharedIndexInformer.SetTransform(func(obj any) (any, error) { return i.toStored(obj, transform) })
	if err == nil {
		i.transform = transform
		i.onlyStrips = onlyStrips
	}
	return err
}

// toStored is the transform of client-go's informer. It returns a handle where it can.
func (i *Informer) toStored(obj any, transform cache.TransformFunc) (_ any, err error) {
	if h, ok := obj.(*handle); ok {
		if !h.untransformed {
			return h, nil
		}
		obj = h.DeepCopyObject()
	} else if reflect.TypeOf(obj) == i.codec.pointer {
		if h, ok := i.arrived.LoadAndDelete(obj); ok {
			return i.index(h.(*handle), obj.(object)), nil
		}
	}
	if transform != nil {
		obj, err = transform(obj)
		if err != nil {
			return nil, err
		}
	}
	if i.transformMayShare.Load() {
		i.noteKeptDecoded("the transform adds text that objects might share, as interning does")
		return obj, nil
	}
	h := i.codec.encode(obj)
	if h == nil {
		i.noteKeptDecoded("encoding would change some objects, such as results of a transform or custom types with private pointers")
		return obj, nil
	}
	return i.index(i.compact(h), h.shared()), nil
}

func (i *Informer) noteKeptDecoded(reason string) {
	i.keepsDecoded.Store(true)
	if i.options.OnKeptDecoded != nil {
		i.options.OnKeptDecoded(reason)
	}
}

// compact compacts the bytes of a new handle. It returns the stored handle instead if that is equal.
func (i *Informer) compact(h *handle) *handle {
	bytes := h.bytes.Load()
	var previous *wire.Object
	stored, _, _ := i.SharedIndexInformer.GetStore().GetByKey((*watch.Object)(bytes).Key().String())
	if old, ok := stored.(*handle); ok {
		previous = old.bytes.Load()
		isUnchanged := previous != nil && old.empty == h.empty && previous.Equal(bytes)
		if isUnchanged {
			return old
		}
	}
	if i.codec.isSecret() {
		bytes.MarkSecret()
	}
	if i.codec.isConfigMap() {
		bytes.MarkText()
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	compacted := i.compactor.Compact(bytes, previous)
	i.savings.add(compacted)
	h.bytes.Store(compacted)
	return h
}

// index computes the index values of h while its object is decoded. Otherwise a list would decode
// all objects again, under the store's lock.
func (i *Informer) index(h *handle, decoded object) *handle {
	h.share(decoded)
	i.mu.Lock()
	funcs := i.indexFuncs
	i.mu.Unlock()
	for _, f := range funcs {
		_, _ = f(h) // the store calls it again, and handles the error
	}
	return h
}

// AddIndexers implements cache.SharedIndexInformer. After the start it decodes all objects.
func (i *Informer) AddIndexers(indexers cache.Indexers) error {
	wrapped := cache.Indexers{}
	var added []cache.IndexFunc
	for name, f := range indexers {
		if reflect.ValueOf(f).Pointer() == reflect.ValueOf(cache.MetaNamespaceIndexFunc).Pointer() {
			wrapped[name] = f // it works on a handle
			continue
		}
		wrapped[name] = func(obj any) ([]string, error) {
			if h, ok := obj.(*handle); ok {
				return h.indexValues(&f)
			}
			return f(obj)
		}
		added = append(added, wrapped[name])
	}
	if err := i.SharedIndexInformer.AddIndexers(wrapped); err != nil {
		return err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.indexFuncs = append(i.indexFuncs, added...)
	all := maps.Clone(wrapped)
	maps.Copy(all, i.indexers)
	i.indexers = all
	return nil
}

// AddEventHandler implements cache.SharedInformer.
func (i *Informer) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, cache.HandlerOptions{})
}

// AddEventHandlerWithResyncPeriod implements cache.SharedInformer.
func (i *Informer) AddEventHandlerWithResyncPeriod(h cache.ResourceEventHandler, period time.Duration) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, cache.HandlerOptions{ResyncPeriod: &period})
}

// AddEventHandlerWithOptions implements cache.SharedInformer.
func (i *Informer) AddEventHandlerWithOptions(h cache.ResourceEventHandler, o cache.HandlerOptions) (cache.ResourceEventHandlerRegistration, error) {
	return i.SharedIndexInformer.AddEventHandlerWithOptions(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc:    func(obj any, initial bool) { h.OnAdd(resolve(obj), initial) },
		UpdateFunc: func(old, obj any) { h.OnUpdate(resolve(old), resolve(obj)) },
		DeleteFunc: func(obj any) { h.OnDelete(resolve(obj)) },
	}, o)
}

// resolve replaces a handle by its object, also in a tombstone.
func resolve(stored any) any {
	switch s := stored.(type) {
	case *handle:
		return s.shared()
	case cache.DeletedFinalStateUnknown:
		s.Obj = resolve(s.Obj)
		return s
	}
	return stored
}

// GetStore implements cache.SharedInformer.
func (i *Informer) GetStore() cache.Store { return i.GetIndexer() }

// GetIndexer implements cache.SharedIndexInformer. Its reads decode each object that they return.
func (i *Informer) GetIndexer() cache.Indexer {
	return indexer{i.SharedIndexInformer.GetIndexer(), i, resolve}
}

// LazyIndexer returns the store for a reader that filters by metadata and then copies. Its items
// implement metav1.Object and runtime.Object, and DeepCopyObject returns the decoded object. Name,
// namespace, UID, resourceVersion and labels need no decoding.
func (i *Informer) LazyIndexer() cache.Indexer {
	return indexer{i.SharedIndexInformer.GetIndexer(), i, func(stored any) any { return stored }}
}

// KeepDecoded returns the shared object of an item of LazyIndexer, for a read without a copy. The
// informer keeps that object instead of its bytes, until it changes or is listed again.
func (i *Informer) KeepDecoded(item any) any {
	h, isHandle := item.(*handle)
	if !isHandle {
		return item
	}
	if !i.keepsDecoded.Load() { // a write for each item would slow down concurrent reads
		i.keepsDecoded.Store(true)
	}
	return h.pin()
}

// indexer converts the items that are read. Written objects are stored as they are.
type indexer struct {
	cache.Indexer
	informer *Informer
	convert  func(any) any
}

func (x indexer) convertAll(items []any) []any {
	for n := range items {
		items[n] = x.convert(items[n])
	}
	return items
}

func (x indexer) AddIndexers(indexers cache.Indexers) error { return x.informer.AddIndexers(indexers) }

// GetIndexers does not return client-go's map. Callers read it without a lock, while ByLabels may add an index.
func (x indexer) GetIndexers() cache.Indexers {
	x.informer.mu.Lock()
	defer x.informer.mu.Unlock()
	return x.informer.indexers
}

func (x indexer) List() []any { return x.convertAll(x.Indexer.List()) }

func (x indexer) Get(obj any) (any, bool, error) {
	item, exists, err := x.Indexer.Get(obj)
	return x.convert(item), exists, err
}

func (x indexer) GetByKey(key string) (any, bool, error) {
	item, exists, err := x.Indexer.GetByKey(key)
	return x.convert(item), exists, err
}

func (x indexer) Index(name string, obj any) ([]any, error) {
	items, err := x.Indexer.Index(name, obj)
	return x.convertAll(items), err
}

func (x indexer) ByIndex(name, value string) ([]any, error) {
	items, err := x.Indexer.ByIndex(name, value)
	return x.convertAll(items), err
}
