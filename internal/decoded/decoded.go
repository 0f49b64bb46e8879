// Package view shares decoded objects among readers: see docs/decisions/0010-shared-decode.md.
package decoded

import (
	"errors"
	"reflect"
	"runtime"
	"sync"
	"weak"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/protocol"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Cache has the decoded objects that are in use. It keeps neither them nor their bytes alive.
// The zero value is ready to use. It is safe for concurrent use, and must not be copied.
type Cache struct {
	mu sync.Mutex
	// results has a weak.Pointer[T] for each result. The result's cleanup removes it.
	results map[key]any
}

type key struct {
	object weak.Pointer[watch.Object]
	gvk    schema.GroupVersionKind
	result reflect.Type
}

// Get decodes an object into a shared, read-only T. Do not modify it. All callers that hold the
// result of one version get the same pointer. The result is freed when no caller holds it. Get
// returns the errors of kube.Kind.Decode.
func Get[T any](c *Cache, kind kube.Kind, object *watch.Object) (*T, error) {
	if object == nil {
		return nil, errors.New("view: there is no object")
	}
	object = protocol.Clone(object) // a reader reuses the address of a borrowed object
	k := key{weak.Make(object), kind.GVK, reflect.TypeFor[T]()}
	if known := lookup[T](c, k); known != nil {
		return known, nil
	}
	result := new(T)
	if err := kind.Decode(object, result); err != nil {
		return nil, err
	}
	if k.result.Size() == 0 {
		return result, nil // the runtime runs no cleanup for values without size
	}
	return add(c, k, result), nil
}

// lookup returns the result for a key, or nil.
func lookup[T any](c *Cache, k key) *T {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, _ := c.results[k].(weak.Pointer[T])
	return known.Value()
}

// add keeps a result until it is garbage collected. If another goroutine has added one
// meanwhile, add returns that one.
func add[T any](c *Cache, k key, result *T) *T {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, _ := c.results[k].(weak.Pointer[T])
	if first := known.Value(); first != nil {
		return first
	}
	if c.results == nil {
		c.results = map[key]any{}
	}
	added := weak.Make(result)
	c.results[k] = added
	runtime.AddCleanup(result, func(k key) { c.remove(k, added) }, k)
	return result
}

// remove forgets a collected result, unless a newer one has taken its place.
func (c *Cache) remove(k key, collected any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.results[k] == collected {
		delete(c.results, k)
	}
}
