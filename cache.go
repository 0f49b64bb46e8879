package hark

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Get and List return these errors if the cache cannot answer. Unlike "not
// found", none of them means that the object is absent, so do not create or
// delete anything because of them.
var (
	// ErrNotWatched means that the controller does not watch the type. Add Reads
	// or Owns for it to Options.Watches.
	ErrNotWatched = errors.New("the controller does not watch this type")

	// ErrNotSynced means that the cache cannot answer yet: see watch.NotYetError
	// for the reasons. Return it from Reconcile, as it is or wrapped with %w. It
	// is then no failure, and the object is requeued as soon as the cache can
	// answer.
	ErrNotSynced = watch.ErrNotSynced

	// ErrKindMissing means that the server does not have the kind of a
	// Watch.Optional, as when its CRD is not installed.
	ErrKindMissing = informer.ErrKindMissing

	// ErrStopped means that Run has returned, so the cache is no longer updated.
	ErrStopped = informer.ErrStopped

	// ErrOutsideSelection means that the object may exist, but not in the
	// namespaces, shards or selectors that are watched.
	ErrOutsideSelection = informer.ErrOutsideSelection
)

// Cache holds the objects of all kinds that a controller watches. Get and List
// read it without a request to the API server, except for the kinds of
// Watch.OnDemand. It is safe for concurrent use. Reconcile gets one, and
// NewCache makes one for a test.
type Cache struct {
	*stores
	only   schema.GroupVersionKind // set by OfKind
	reader cached.Reader

	// Set only in a reconcile.
	secrets   *telemetry.Secrets
	reconcile *controller.Reconcile
	key       *Key
}

// stores is the part that all Caches of a controller share.
type stores struct {
	// kinds has the watched kinds. The controller's own is the first.
	kinds []*cachedKind

	// connected is closed when the kinds have their informers. connecting is
	// closed after that, or when connect has failed.
	connected  chan struct{}
	connecting chan struct{}

	// stopped is closed when the controller no longer uses the informers.
	stopped chan struct{}

	// undo releases the informers and indexes. Only Run uses it.
	undo []func()

	// decodes has the decoded objects that readers share.
	decodes *decoded.Cache

	// running is the context of Run, for mappings and lanes. It is set before
	// connected is closed.
	running context.Context

	// rule selects the namespaces of the Watches that name none.
	rule factory.Rule

	loggers atomic.Pointer[loggers]

	// given is set by NewCache, which sets no other field but decodes.
	given *givenObjects
}

// cachedKind is one kind that a controller watches with one Go type.
type cachedKind struct {
	goType   reflect.Type
	gvk      schema.GroupVersionKind
	watches  []Watch
	onDemand bool // one of the watches is on demand
	indexes  []*reads.Index

	// Set before Cache.connected is closed.
	kind      kube.Kind         // only its GVK is certain if the kind is optional
	informers []*factory.Shared // their selections may overlap
	objects   objectReader
}

// objectReader reads the objects of one kind: see cached.Kind, which reads them
// from informers.
type objectReader interface {
	Namespaced() bool
	Get(context.Context, cached.Reader, Key) (*wire.Object, error)
	List(context.Context, cached.Reader, *reads.Query) ([]*wire.Object, error)
}

// newCache returns the cache of a controller, which has no informers until Run
// connects it. It panics for an invalid Watch or Index.
func newCache[T any](o *Options[T], shared CacheOptions) *Cache {
	own := Watch{
		goType:        reflect.TypeFor[T](),
		primary:       true,
		labelSelector: o.LabelSelector,
		fieldSelector: o.FieldSelector,
		gvk:           o.GVK,
	}
	if o.Filter != nil {
		own.filter = combineFilters(o.Filter)
	}

	c := &Cache{
		stores: &stores{
			connecting: make(chan struct{}),
			connected:  make(chan struct{}),
			stopped:    make(chan struct{}),
			decodes:    new(decoded.Cache),
		},
		reader: cached.Program,
	}

	// The controller's own Watch goes first, so that its kind is kinds[0].
	for _, w := range append([]Watch{own}, o.Watches...) {
		w.dropManagedFields = shared.DropManagedFields
		w.allowStale = shared.AllowStale
		c.addWatch(w)
	}
	for _, index := range o.Indexes {
		c.addIndex(index)
	}

	// These checks need all the watches and indexes of a kind.
	for _, k := range c.kinds {
		k.checkOnDemand()
		k.checkAnyOwner()
	}
	return c
}

// addWatch adds a watch to its kind. It panics for an invalid one.
func (c *Cache) addWatch(w Watch) {
	if w.goType == nil {
		panic("hark: make a Watch with Owns, Reads or Watches")
	}

	// Watches with the same Go type and GVK share one kind.
	var kind *cachedKind
	for _, k := range c.kinds {
		switch {
		case k.goType != w.goType:
		case k.gvk.Empty() != w.gvk.Empty():
			panic(fmt.Sprintf("hark: %s is watched with and without a GVK: set it everywhere or nowhere",
				w.goType))
		case k.gvk == w.gvk:
			kind = k
		}
	}

	if kind == nil {
		kind = &cachedKind{goType: w.goType, gvk: w.gvk}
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

	// One Go type may be watched for several kinds, and each gets the index.
	for _, k := range c.kinds {
		if k.goType != index.goType {
			continue
		}
		if k.indexNamed(index.name) != nil {
			panic(fmt.Sprintf("hark: %s has two indexes named %q", index.goType, index.name))
		}
		k.indexes = append(k.indexes, index.forKind(c.stores, k))
	}
}

// OfKind returns a Cache that reads only the given kind. Pass it to the
// functions Get and List if one Go type, such as unstructured.Unstructured, is
// watched for several kinds. Otherwise they cannot tell which kind you mean, and
// return an error.
func (c *Cache) OfKind(gvk schema.GroupVersionKind) *Cache {
	part := *c
	part.only = gvk
	return &part
}

// forHandlers returns the cache for mappings and lanes, whose reads never wait.
func (c *Cache) forHandlers() *Cache { return &Cache{stores: c.stores, reader: cached.Mapping} }

// findKind returns the kind that is watched with the Go type t. It fails if
// there is none, or if there are several and OfKind has not chosen one.
func (c *Cache) findKind(t reflect.Type) (found *cachedKind, err error) {
	// Run fills in the GVKs, so they cannot be compared until it has connected.
	if !c.only.Empty() && !chans.IsClosed(c.connected) {
		return nil, c.notConnectedError(t)
	}

	for _, k := range c.kinds {
		switch {
		case k.goType != t:
		case !c.only.Empty() && k.gvk != c.only:
		case found != nil:
			return nil, fmt.Errorf("hark: %s is watched as %q and as %q: choose one with Cache.OfKind",
				t, found.gvk, k.gvk)
		default:
			found = k
		}
	}

	switch {
	case found != nil:
		return found, nil
	case !c.only.Empty():
		return nil, fmt.Errorf("hark: %w: add hark.Reads[%s]().OfKind(…) for %q to Options.Watches",
			ErrNotWatched, nameInSource(t), c.only)
	}
	return nil, fmt.Errorf("hark: %w: add hark.Reads[%s]() to Options.Watches, and grant list and watch by RBAC",
		ErrNotWatched, nameInSource(t))
}

// nameInSource returns the name of a type with the usual name of its import,
// such as corev1.Pod instead of v1.Pod.
func nameInSource(t reflect.Type) string {
	if groupVersion, isBuiltIn := strings.CutPrefix(t.PkgPath(), "k8s.io/api/"); isBuiltIn {
		return strings.ReplaceAll(groupVersion, "/", "") + "." + t.Name()
	}
	return t.String()
}

// findSyncedKind is like findKind, for a kind that can be read.
func (c *Cache) findSyncedKind(t reflect.Type) (*cachedKind, error) {
	switch {
	case c == nil, c.stores == nil:
		return nil, errors.New("hark: the Cache is empty: use the one that Reconcile gets, or make one with hark.NewCache")
	case c.given != nil:
		return c.given.kindOf(c.stores, t, c.only)
	case chans.IsClosed(c.stopped):
		return nil, fmt.Errorf("hark: %s: %w", t, ErrStopped)
	}

	k, err := c.findKind(t)
	if err != nil {
		return nil, err
	}
	if !chans.IsClosed(c.connected) {
		return nil, c.notConnectedError(t)
	}
	return k, nil
}

func (c *Cache) notConnectedError(t reflect.Type) error {
	return fmt.Errorf("hark: %s: %w", t, &watch.NotYetError{
		Reason: watch.NotSynced,
		Done:   c.connecting,
	})
}

// isOptional reports whether all watches of the kind are optional.
func (k *cachedKind) isOptional() bool {
	return !slices.ContainsFunc(k.watches, func(w Watch) bool { return !w.optional })
}

// normalizeKey removes the namespace from a key of a cluster-scoped kind, as
// controller-runtime does.
func (k *cachedKind) normalizeKey(name Key) Key {
	if !k.objects.Namespaced() {
		name.Namespace = ""
	}
	return name
}

// queueKey returns the queue's key for an object of the controller's own kind.
// It clones k, whose strings could otherwise keep a whole object in memory.
func (c *Cache) queueKey(k Key) controller.Key {
	return controller.Key{
		Resource: c.kinds[0].kind.String(),
		Key:      c.kinds[0].normalizeKey(k).Clone(),
	}
}

// Get returns a copy of one object, which the caller may modify.
//
// If the cache has no such object, apierrors.IsNotFound reports true for the
// error. If the kind is watched with a selector, the object may exist and not
// match, so the error then also wraps ErrOutsideSelection. For a namespace or
// name that is not watched, it wraps only ErrOutsideSelection. Other errors wrap
// ErrNotWatched, ErrNotSynced, ErrKindMissing or ErrStopped, or say that the
// object cannot be decoded, or that a request of Watch.OnDemand has failed.
//
// Get blocks in two cases: while it fetches an object of Watch.OnDemand, and
// briefly after a write whose response did not have the new state, such as an
// eviction. It returns when ctx ends. See
// https://github.com/gocampus/hark/blob/main/docs/guide/reads.md.
func Get[T any](ctx context.Context, c *Cache, k Key) (*T, error) {
	return get[T](ctx, c, k, decoded.ReadWrite)
}

// GetReadOnly is like Get, but makes no copy, so you must not modify the result.
// All readers share one decoded object. One that is read very often stays
// decoded for a while: see
// https://github.com/gocampus/hark/blob/main/docs/reference/performance.md#which-objects-stay-decoded.
// For a kube.View, GetReadOnly decodes nothing.
func GetReadOnly[T any](ctx context.Context, c *Cache, k Key) (*T, error) {
	return get[T](ctx, c, k, decoded.ReadOnly)
}

// Get is like the function Get, for a kind that is known only at run time. It
// replaces the content of into, which points to a watched type. An Unstructured
// or PartialObjectMetadata may name its kind by apiVersion and kind.
func (c *Cache) Get(ctx context.Context, k Key, into runtime.Object) error {
	target := reflect.ValueOf(into)
	if target.Kind() != reflect.Pointer || target.IsNil() {
		return fmt.Errorf("hark: get %s: a pointer to an object is needed, not %T", k, into)
	}

	kind, raw, err := c.ofNamedKind(kindNamedBy(into)).getEncoded(ctx, target.Type().Elem(), k)
	if err != nil {
		return err
	}
	object, err := c.decodeCopy(kind, raw)
	if err != nil {
		return err
	}

	target.Elem().Set(reflect.ValueOf(object).Elem())
	return nil
}

// kindNamedBy returns the kind in an object or list whose Go type can have any
// kind. It is empty for other types.
func kindNamedBy(object runtime.Object) schema.GroupVersionKind {
	switch object.(type) {
	case runtime.Unstructured, *metav1.PartialObjectMetadata, *metav1.PartialObjectMetadataList:
		return object.GetObjectKind().GroupVersionKind()
	}
	return schema.GroupVersionKind{}
}

// ofNamedKind is like OfKind, but an empty kind changes nothing.
func (c *Cache) ofNamedKind(gvk schema.GroupVersionKind) *Cache {
	if c == nil || gvk.Empty() {
		return c
	}
	return c.OfKind(gvk)
}

func get[T any](ctx context.Context, c *Cache, k Key, access decoded.Access) (*T, error) {
	kind, raw, err := c.getEncoded(ctx, reflect.TypeFor[T](), k)
	if err != nil {
		return nil, err
	}
	return decode[T](c, kind, raw, access, decoded.NoList)
}

// getEncoded returns an object in the form in which it is stored, and its kind.
func (c *Cache) getEncoded(
	ctx context.Context, t reflect.Type, k Key,
) (*cachedKind, *wire.Object, error) {
	kind, err := c.findSyncedKind(t)
	if err != nil {
		return nil, nil, err
	}

	raw, err := kind.objects.Get(ctx, c.reader, kind.normalizeKey(k))
	c.reconcile.NoteRead(err)
	return kind, raw, err
}

// decode returns a stored object as a T. listLength is the length of the list
// that the object is read for, or decoded.NoList.
func decode[T any](
	c *Cache, k *cachedKind, raw *wire.Object, access decoded.Access, listLength int,
) (*T, error) {
	c.secrets.Add(&k.kind, raw)
	return decoded.Read[T](c.decodes, k.kind, raw, access, listLength)
}

// decodeCopy returns a pointer to a new value of the kind's Go type.
func (c *Cache) decodeCopy(k *cachedKind, raw *wire.Object) (any, error) {
	c.secrets.Add(&k.kind, raw)
	return c.decodes.Copy(reflect.PointerTo(k.goType), k.kind, raw)
}

// borrow passes an object to a function of the user that neither modifies nor
// keeps it. It returns a panic as an error.
func borrow[T any](decodes *decoded.Cache, kind *kube.Kind, raw *wire.Object, read func(*T)) error {
	return controller.Protect(kind, raw.Key(), func() error {
		return decoded.Borrow(decodes, *kind, raw, func(object *T) error {
			read(object)
			return nil
		})
	})
}
