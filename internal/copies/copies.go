// Package copies makes repeated reads of a custom resource cheap. JSON is slow to decode. So the second
// read of a version keeps its flat form, and later reads use that. A version that is read once costs
// no more than a note. See docs/decisions/0029-custom-resources-are-stored-flat.md.
package copies

import (
	"reflect"
	"runtime"
	"sync"
	"weak"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/flat"
	"github.com/gocampus/hark/internal/protocol"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Cache has the flat forms of objects. It has at most one for each object in memory and each Go
// type, and keeps no object alive. The zero value is ready to use. It is safe for concurrent use, and must not be copied.
type Cache struct {
	mu      sync.Mutex
	entries map[key]entry // the object's cleanup removes its entry
	codecs  map[reflect.Type]*flat.Codec

	compactorMu sync.Mutex
	compactor   wire.Compactor
}

type key struct {
	object weak.Pointer[watch.Object]
	codec  *flat.Codec
}

// entry says that a version has been read.
type entry struct {
	flat    *wire.Object // set by the second read, unless the codec refuses the object
	refused bool
}

// Decode returns a new T, which the caller may modify. The result and the errors are those of kind.Decode.
func Decode[T any](c *Cache, kind kube.Kind, object *watch.Object) (*T, error) {
	isCustom := object != nil && !kind.Protobuf && (*wire.Object)(object).Encoding() == wire.JSON
	if !isCustom || !isTyped[T]() {
		return decode[T](kind, object)
	}
	object = protocol.Clone(object) // a reader reuses the address of a borrowed object
	k, e, wasRead := c.noteRead(object, reflect.TypeFor[*T]())
	if e.flat != nil {
		return any(k.codec.Decode(e.flat)).(*T), nil
	}
	result, err := decode[T](kind, object)
	if err == nil && wasRead && !e.refused {
		c.keep(k, any(result).(metav1.Object))
	}
	runtime.KeepAlive(object) // its cleanup must come after keep
	return result, err
}

func decode[T any](kind kube.Kind, object *watch.Object) (*T, error) {
	result := new(T)
	if err := kind.Decode(object, result); err != nil {
		return nil, err
	}
	return result, nil
}

// isTyped reports whether T embeds ObjectMeta. It is false for Unstructured.
func isTyped[T any]() bool {
	_, isObject := any((*T)(nil)).(metav1.Object)
	_, embedsMetadata := any((*T)(nil)).(metav1.ObjectMetaAccessor)
	return isObject && embedsMetadata
}

// noteRead returns the entry of an object, and whether it existed before.
func (c *Cache) noteRead(object *watch.Object, pointer reflect.Type) (key, entry, bool) {
	k := key{object: weak.Make(object)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[key]entry{}
		c.codecs = map[reflect.Type]*flat.Codec{}
	}
	if c.codecs[pointer] == nil {
		c.codecs[pointer] = flat.NewCodec(pointer)
	}
	k.codec = c.codecs[pointer]
	e, exists := c.entries[k]
	if !exists {
		c.entries[k] = e
		runtime.AddCleanup(object, removal.run, removal{weak.Make(c), k})
	}
	return k, e, exists
}

// keep stores the flat form of a decoded object.
func (c *Cache) keep(k key, decoded metav1.Object) {
	encoded := k.codec.Encode(decoded)
	if encoded != nil {
		c.compactorMu.Lock()
		encoded = c.compactor.Compact(encoded, nil)
		c.compactorMu.Unlock()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[k] = entry{flat: encoded, refused: encoded == nil}
}

// removal is the cleanup of an object. A shared informer's objects must not keep the Cache of a past user alive.
type removal struct {
	cache weak.Pointer[Cache]
	key   key
}

func (r removal) run() {
	if c := r.cache.Value(); c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.entries, r.key)
	}
}
