package hark

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informers"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/key"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// These errors say that the cache does not know an answer. None of them means that an object is absent.
var (
	// ErrNotWatched: the controller does not watch the type.
	ErrNotWatched = errors.New("the controller does not watch this type")
	// ErrNotSynced: the first list of the type is not complete. It does not occur in Reconcile.
	ErrNotSynced = errors.New("the cache is not synced yet")
	// ErrOutsideSelection: the namespaces or selectors leave the object out, if it exists.
	ErrOutsideSelection = controller.ErrOutsideSelection
)

// Cache has the objects of all kinds that a controller watches. Get and List read it
// without a request. It is safe for concurrent use.
type Cache struct {
	kinds     []*cachedKind // the controller's own kind is the first
	connected chan struct{} // closed when the kinds have their informers
	readOnly  bool

	// Of one reconcile, or of one call of a mapping.
	secrets *controller.Secrets
	absence observe.Absence
	last    any // a *T, or nil
}

// cachedKind is one Go type that a controller watches.
type cachedKind struct {
	goType  reflect.Type
	gvk     schema.GroupVersionKind
	watches []Watch
	owned   bool // one of them is of Owns
	indexes []Index

	// Set before Cache.connected is closed.
	kind      kube.Kind
	informers []*informers.Shared // their selections may overlap
}

func newCache[T any](controller string, o *Options[T]) *Cache {
	own := watchOf[T]()
	own.primary, own.LabelSelector, own.FieldSelector, own.GVK = true, o.LabelSelector, o.FieldSelector, o.GVK
	if o.Filter != nil {
		own.filter = allOf(o.Filter)
	}
	c := &Cache{connected: make(chan struct{}), readOnly: o.ReadOnly}
	for _, w := range append([]Watch{own}, o.Watches...) {
		if w.goType == nil {
			panic("hark: make a Watch with Owns or Watches")
		}
		if w.dropManagedFields = o.DropManagedFields; len(w.Namespaces) == 0 {
			w.Namespaces = o.Namespaces
		}
		k, err := c.find(w.goType)
		if err != nil {
			k = &cachedKind{goType: w.goType, gvk: w.GVK}
			c.kinds = append(c.kinds, k)
		}
		if k.gvk != w.GVK {
			panic(fmt.Sprintf("hark: %s is watched with two GVKs: give each kind its own Go type", w.goType))
		}
		k.watches, k.owned = append(k.watches, w), k.owned || w.owns
	}
	for _, i := range o.Indexes {
		k, err := c.find(i.goType)
		if err != nil {
			panic(err)
		}
		i.id = fmt.Sprintf("%q %s %q", controller, i.goType, i.name)
		k.indexes = append(k.indexes, i)
	}
	return c
}

// find returns the kind with a Go type.
func (c *Cache) find(t reflect.Type) (*cachedKind, error) {
	for _, k := range c.kinds {
		if k.goType == t {
			return k, nil
		}
	}
	return nil, fmt.Errorf("hark: %w: add hark.Watches[%s](nil) to Options.Watches", ErrNotWatched, t)
}

// findSynced is like find, for a kind that can be read.
func (c *Cache) findSynced(t reflect.Type) (*cachedKind, error) {
	k, err := c.find(t)
	if err == nil && (!isClosed(c.connected) || slices.ContainsFunc(k.informers, func(i *informers.Shared) bool { return !isClosed(i.Synced()) })) {
		return nil, fmt.Errorf("hark: %s: %w", t, ErrNotSynced)
	}
	return k, err
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// scoped removes the namespace from a key of a cluster-scoped kind, as controller-runtime does.
func (k *cachedKind) scoped(name key.Key) key.Key {
	if !k.kind.Namespaced {
		name.Namespace = ""
	}
	return name
}

// queueKey returns a key of the controller's own kind for the queue. It keeps no object in memory.
func (c *Cache) queueKey(k key.Key) controller.Key {
	return controller.Key{Resource: c.kinds[0].kind.String(), Key: c.kinds[0].scoped(k).Clone()}
}

// newest returns the newest version of an object in any store, or nil.
func (k *cachedKind) newest(name key.Key) (newest *watch.Object) {
	for _, i := range k.informers {
		if o, ok := i.Store().Get(name); ok && isNewer(o, newest) {
			newest = o
		}
	}
	return newest
}

func isNewer(o, than *watch.Object) bool {
	return than == nil || (*wire.Object)(than).Version().Older((*wire.Object)(o).Version())
}

// Get returns one object. The caller may modify it unless Options.ReadOnly is set.
//
// If the object does not exist, apierrors.IsNotFound reports true for the error. Under a selector the
// cache cannot know that, and the error wraps ErrOutsideSelection. Other errors wrap ErrNotWatched or
// ErrNotSynced, or say that the object cannot be decoded.
func Get[T any](c *Cache, k key.Key) (*T, error) {
	kind, err := c.findSynced(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	k = kind.scoped(k)
	if raw := kind.newest(k); raw != nil {
		return decode[T](c, kind, raw)
	}
	if kind.kind.Namespaced && k.Namespace == "" {
		return nil, fmt.Errorf("hark: get %s %s: the key has no namespace", kind.kind, k)
	}
	if slices.ContainsFunc(kind.informers, func(i *informers.Shared) bool { return i.Source.Covers(k) && !i.Source.SelectsByContent() }) {
		return nil, apierrors.NewNotFound(kind.kind.GVR.GroupResource(), k.Name)
	}
	return nil, fmt.Errorf("hark: get %s %s: %w", kind.kind, k, ErrOutsideSelection)
}

func decode[T any](c *Cache, k *cachedKind, raw *watch.Object) (*T, error) {
	c.secrets.Add(&k.kind, raw)
	if c.readOnly {
		return kube.View[T](k.kind, raw)
	}
	object := new(T)
	if err := k.kind.Decode(raw, object); err != nil {
		return nil, err
	}
	return object, nil
}

// decodeMetadata returns an object that has only its metadata, as far as that can be read.
func decodeMetadata[T any](raw *watch.Object) *T {
	metadata, _ := kube.As[metav1.PartialObjectMetadata](raw)
	encoded, _ := json.Marshal(metadata)
	object := new(T)
	_ = json.Unmarshal(encoded, object)
	return object
}

// Observe adds the server's response to a create, update, patch or apply to the cache, so that reads see
// the write before the watch delivers it. It ignores a response that is older than the last event, or
// outside of the selection.
//
// object is a pointer to a watched type, or to another type with the apiVersion and kind of one.
// Otherwise the error wraps ErrNotWatched. Observe also fails for an object without a name or a
// resourceVersion.
func (c *Cache) Observe(object any) error {
	encoded, err := kube.Encode(object)
	if err != nil {
		return fmt.Errorf("hark: observe: %w", err)
	}
	if encoded.ResourceVersion() == "" {
		return fmt.Errorf("hark: observe %s: it has no resourceVersion; pass the server's response", encoded.Key())
	}
	if !isClosed(c.connected) {
		return nil // the first list will have the object
	}
	var gvk schema.GroupVersionKind
	if named, err := kube.As[metav1.TypeMeta](encoded); err == nil {
		gvk = named.GroupVersionKind()
	}
	_, partial := object.(*metav1.PartialObjectMetadata)
	err = fmt.Errorf("hark: observe %T: %w", object, ErrNotWatched)
	for _, k := range c.kinds {
		sameType := reflect.PointerTo(k.goType) == reflect.TypeOf(object)
		if !(gvk == k.gvk && (sameType || !partial) || gvk.Empty() && sameType) {
			continue
		}
		err = nil
		for _, i := range k.informers {
			if selected, certain := i.Source.Selects(encoded); selected && certain {
				i.Observe(encoded)
			}
		}
	}
	return err
}
