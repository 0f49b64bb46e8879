// Package copies makes repeated reads of a custom resource cheap, for readers
// that need a copy of their own. Package decoded calls it for such reads.
//
// A custom resource is stored as JSON, which is slow to decode. Package flat
// can write the decoded value as other bytes, its flat form, which can be read
// back at the cost of about one deep copy. But the flat form takes additional
// memory. So for each version of an object:
//
//   - the first read decodes the JSON, and is only recorded, because most
//     controllers read a version just once;
//   - the second read decodes the JSON again, and keeps the flat form;
//   - later reads decode the flat form.
//
// See contributing/decisions/0029-custom-resources-are-stored-flat.md.
package copies

import (
	"reflect"
	"runtime"
	"sync"
	"weak"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
)

// Cache holds the flat forms of objects, at most one for each wire.Object and
// Go type. It keeps no object alive: a flat form is dropped when the garbage
// collector frees its object.
//
// The zero value is ready to use. A Cache is safe for concurrent use, and must
// not be copied.
type Cache struct {
	once   sync.Once
	*table // nil until decodeCustom is first called

	viewPlans sync.Map // the *view.Plan of each pointer type; see decodeView
}

// table is the content of a Cache.
//
// Each object in the table has a cleanup (see runtime.AddCleanup) that removes
// its entry. These cleanups refer to the table, and so keep it alive as long as
// the objects live. That is why the table is a separate allocation: the Cache
// can still be freed, and its own cleanup then stops those of the objects.
type table struct {
	mu      sync.Mutex
	entries map[key]entry
	codecs  map[reflect.Type]*flat.Codec // by pointer type

	// compactor stores each flat form as a patch of a similar one, to save
	// memory. It has a lock of its own, so that other reads do not wait for it.
	compactorMu sync.Mutex
	compactor   wire.Compactor
}

// key identifies one version of an object, read as one Go type.
type key struct {
	object weak.Pointer[wire.Object]
	codec  *flat.Codec
}

// entry records that a version of an object has been read.
type entry struct {
	// cleanup removes the entry when the object is freed.
	cleanup runtime.Cleanup

	// The second read of the version sets one of these: flat to the flat form,
	// or refused if the codec cannot encode the value. In the latter case, later
	// reads decode the JSON and do not try the codec again.
	flat    *wire.Object
	refused bool
}

// Decode returns a new T, which the caller may modify. The result and the errors
// are those of codec.Decode.
func (c *Cache) Decode[T any](kind kube.Kind, object *wire.Object) (*T, error) {
	result, err := c.DecodeAs(reflect.TypeFor[*T](), kind, object)
	if err != nil {
		return nil, err
	}
	return result.(*T), nil
}

// DecodeAs is like Decode for a pointer type that is known only at run time.
func (c *Cache) DecodeAs(pointerType reflect.Type, kind kube.Kind, object *wire.Object) (any, error) {
	if object == nil {
		// Let codec.Decode report the missing object.
		return decode(pointerType, kind, object)
	}

	// If the type is a view, a struct with only some fields of a kind, the
	// object may carry a decoded value of it. All readers share that value, so
	// the caller needs a new one.
	if reflect.TypeOf(view.KeptValue(object)) == pointerType {
		return c.decodeView(pointerType, object)
	}

	// Only custom resources with a Go type of their own get a flat form. Its
	// purpose is to save the cost of decoding JSON, and a built-in kind can be
	// read from protobuf instead.
	isCustom := !kind.Protobuf && object.Encoding() == wire.JSON
	if !isCustom || !isTyped(pointerType) {
		return decode(pointerType, kind, object)
	}
	return c.decodeCustom(pointerType, kind, object)
}

// decodeCustom decodes a custom resource, from its flat form if there is one. The
// second read of a version adds that form.
func (c *Cache) decodeCustom(
	pointerType reflect.Type, kind kube.Kind, object *wire.Object,
) (any, error) {
	// The table identifies an object by its address. A wire reader reuses one
	// address for all the objects that it returns, so these must be copied first.
	// For a stored object, Clone returns the object itself.
	object = object.Clone()
	c.once.Do(c.makeTable)
	k, e, wasRead := c.noteRead(object, pointerType)
	if e.flat != nil {
		return k.codec.Decode(e.flat), nil
	}

	result, err := decode(pointerType, kind, object)
	needsFlatForm := wasRead && !e.refused
	if err == nil && needsFlatForm {
		c.keep(k, result.(metav1.Object))
	}

	// Neither the object's cleanup nor that of the Cache may run before the
	// call of keep above. Otherwise keep would add an entry that nothing
	// removes.
	runtime.KeepAlive(object)
	runtime.KeepAlive(c)
	return result, err
}

// decode decodes an object's own bytes, without the cache.
func decode(pointerType reflect.Type, kind kube.Kind, object *wire.Object) (any, error) {
	result := reflect.New(pointerType.Elem()).Interface()
	if err := codec.Decode(kind.GVK, object, result); err != nil {
		return nil, err
	}
	return result, nil
}

// decodeView decodes a new copy of a view. It caches the view.Plan, which
// codec.Decode would make anew each time.
func (c *Cache) decodeView(pointerType reflect.Type, object *wire.Object) (any, error) {
	plan, isKnown := c.viewPlans.Load(pointerType)
	if !isKnown {
		made, err := view.New(pointerType.Elem())
		if err != nil {
			return nil, err
		}
		plan, _ = c.viewPlans.LoadOrStore(pointerType, made)
	}

	result := reflect.New(pointerType.Elem()).Interface()
	return result, plan.(*view.Plan).Decode(object, result)
}

// isTyped reports whether a pointer type points to a struct that embeds
// ObjectMeta. It is false for Unstructured.
func isTyped(pointerType reflect.Type) bool {
	zero := reflect.Zero(pointerType).Interface()
	_, isObject := zero.(metav1.Object)
	_, embedsMetadata := zero.(metav1.ObjectMetaAccessor)
	return isObject && embedsMetadata
}

func (c *Cache) makeTable() {
	c.table = &table{entries: map[key]entry{}, codecs: map[reflect.Type]*flat.Codec{}}
	runtime.AddCleanup(c, (*table).stopCleanups, c.table)
}

// noteRead records that an object is read as a pointer type. It returns the key
// and the entry for that pair, and whether the entry existed before.
func (t *table) noteRead(object *wire.Object, pointerType reflect.Type) (key, entry, bool) {
	k := key{object: weak.Make(object)}
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.codecs[pointerType] == nil {
		t.codecs[pointerType] = flat.NewCodec(pointerType)
	}
	k.codec = t.codecs[pointerType]

	e, exists := t.entries[k]
	if !exists {
		e.cleanup = runtime.AddCleanup(object, t.remove, k)
		t.entries[k] = e
	}
	return k, e, exists
}

// keep stores the flat form of a decoded object, or records that it has none.
func (t *table) keep(k key, decoded metav1.Object) {
	encoded := k.codec.Encode(decoded)
	if encoded != nil {
		t.compactorMu.Lock()
		encoded = t.compactor.Compact(encoded, nil)
		t.compactorMu.Unlock()
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries[k] = entry{cleanup: t.entries[k].cleanup, flat: encoded, refused: encoded == nil}
}

// remove drops an entry. It runs as the cleanup of the entry's object.
func (t *table) remove(k key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.entries, k)
}

// stopCleanups runs as the cleanup of a Cache, and cancels the cleanups of all
// objects in the table. The objects of a shared informer may outlive the Cache,
// and their cleanups would otherwise keep the table in memory.
func (t *table) stopCleanups() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.entries {
		e.cleanup.Stop()
	}
}
