// Package copies makes repeated reads of a custom resource cheap, for readers
// that need a copy of their own. JSON is slow to decode, whereas the flat form
// of package flat costs about one deep copy. So for each version of an object:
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

// Cache holds the flat forms of objects, at most one for each object in
// memory and each Go type, and keeps no object alive. The zero value is ready to
// use. It is safe for concurrent use, and must not be copied.
type Cache struct {
	once   sync.Once
	*table // set by the first read

	plans sync.Map // the *view.Plan of each pointer type
}

// table is the content of a Cache. It is a separate allocation, because the
// cleanups of objects keep it alive. The Cache can thus still be freed, and its
// own cleanup then stops theirs.
type table struct {
	mu      sync.Mutex
	entries map[key]entry // the object's cleanup removes its entry
	codecs  map[reflect.Type]*flat.Codec

	// The compactor has its own lock, so that other reads do not wait for it.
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
	cleanup runtime.Cleanup // of the object
	flat    *wire.Object    // set by the second read, unless the codec refuses the object
	refused bool            // the codec has refused the object, so it is not tried again
}

// Decode returns a new T, which the caller may modify. The result and the errors
// are those of codec.Decode.
func Decode[T any](c *Cache, kind kube.Kind, object *wire.Object) (*T, error) {
	result, err := DecodeAs(c, reflect.TypeFor[*T](), kind, object)
	if err != nil {
		return nil, err
	}
	return result.(*T), nil
}

// DecodeAs is like Decode for a pointer type that is known only at run time.
func DecodeAs(c *Cache, pointer reflect.Type, kind kube.Kind, object *wire.Object) (any, error) {
	if object == nil {
		return decode(pointer, kind, object) // for its error
	}

	// The object may carry a decoded view of this type. All readers share that
	// one, so the caller needs another.
	if reflect.TypeOf(view.KeptValue(object)) == pointer {
		return c.decodeView(pointer, object)
	}

	// Only typed custom resources get a flat form. It is meant to save the cost of
	// decoding JSON, and a built-in kind can be read from protobuf instead.
	isCustom := !kind.Protobuf && object.Encoding() == wire.JSON
	if !isCustom || !isTyped(pointer) {
		return decode(pointer, kind, object)
	}
	return c.decodeCustom(pointer, kind, object)
}

// decodeCustom decodes a custom resource, from its flat form if there is one. The
// second read of a version adds that form.
func (c *Cache) decodeCustom(
	pointer reflect.Type, kind kube.Kind, object *wire.Object,
) (any, error) {
	// The table knows an object by its address, but the reader of a list or watch
	// returns all of its objects at the same one. Clone copies only such objects.
	object = object.Clone()
	c.once.Do(c.makeTable)
	k, e, wasRead := c.noteRead(object, pointer)
	if e.flat != nil {
		return k.codec.Decode(e.flat), nil
	}

	result, err := decode(pointer, kind, object)
	needsFlatForm := wasRead && !e.refused
	if err == nil && needsFlatForm {
		c.keep(k, result.(metav1.Object))
	}

	// Neither cleanup may run before keep, which would otherwise add an entry
	// that nothing removes.
	runtime.KeepAlive(object)
	runtime.KeepAlive(c)
	return result, err
}

// decode decodes an object's own bytes, without the cache.
func decode(pointer reflect.Type, kind kube.Kind, object *wire.Object) (any, error) {
	result := reflect.New(pointer.Elem()).Interface()
	if err := codec.Decode(kind.GVK, object, result); err != nil {
		return nil, err
	}
	return result, nil
}

// decodeView decodes a new copy of a view, a struct with only some fields of a
// kind. It caches the plan, which codec.Decode would make anew each time.
func (c *Cache) decodeView(pointer reflect.Type, object *wire.Object) (any, error) {
	plan, isKnown := c.plans.Load(pointer)
	if !isKnown {
		made, err := view.New(pointer.Elem())
		if err != nil {
			return nil, err
		}
		plan, _ = c.plans.LoadOrStore(pointer, made)
	}

	result := reflect.New(pointer.Elem()).Interface()
	return result, plan.(*view.Plan).Decode(object, result)
}

// isTyped reports whether a type points to one that embeds ObjectMeta. It is
// false for Unstructured.
func isTyped(pointer reflect.Type) bool {
	zero := reflect.Zero(pointer).Interface()
	_, isObject := zero.(metav1.Object)
	_, embedsMetadata := zero.(metav1.ObjectMetaAccessor)
	return isObject && embedsMetadata
}

func (c *Cache) makeTable() {
	c.table = &table{entries: map[key]entry{}, codecs: map[reflect.Type]*flat.Codec{}}
	runtime.AddCleanup(c, (*table).stopCleanups, c.table)
}

// noteRead records a read of an object. It returns the object's key and entry,
// and whether it has been read before.
func (t *table) noteRead(object *wire.Object, pointer reflect.Type) (key, entry, bool) {
	k := key{object: weak.Make(object)}
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.codecs[pointer] == nil {
		t.codecs[pointer] = flat.NewCodec(pointer)
	}
	k.codec = t.codecs[pointer]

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

// remove is the cleanup of an object.
func (t *table) remove(k key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.entries, k)
}

// stopCleanups is the cleanup of a Cache. The objects of a shared informer may
// outlive the Cache, and their cleanups would keep the table in memory.
func (t *table) stopCleanups() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.entries {
		e.cleanup.Stop()
	}
}
