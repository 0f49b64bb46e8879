// Package decoded lets the readers of one version of an object share its decoding: see
// docs/decisions/0010-shared-decode.md.
package decoded

import (
	"errors"
	"reflect"
	"runtime"
	"sync"
	"weak"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/informer/copies"
	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/internal/informer/view"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Cache has the decoded objects that the garbage collector has not freed yet. It keeps neither them nor their bytes
// alive. The zero value is ready to use. It is safe for concurrent use, and must not be copied.
type Cache struct {
	copies copies.Cache // for Take

	mu sync.Mutex
	// results has an entry for each result. The result's cleanup removes it, or Take does.
	results map[key]*entry
}

type key struct {
	uid     string
	version wire.Version
	gvk     schema.GroupVersionKind
	result  reflect.Type
}

func keyOf(result reflect.Type, kind kube.Kind, object *watch.Object) key {
	return key{object.UID(), (*wire.Object)(object).Version(), kind.GVK, result}
}

// entry is one result. Cache.mu guards it.
type entry struct {
	object  weak.Pointer[watch.Object] // that was decoded; another one may have the same key
	result  any                        // a weak.Pointer[T]
	readers int                        // calls of Get, and running calls of Borrow
}

var errNoObject = errors.New("decode: there is no object")

// Get decodes an object into a shared, read-only T. Do not modify it. All callers that hold the
// result of one version get the same pointer. The result is freed when no caller holds it. Get
// returns the errors of kube.Kind.Decode.
func Get[T any](c *Cache, kind kube.Kind, object *watch.Object) (*T, error) {
	result, _, err := acquire[T](c, kind, object)
	return result, err
}

// Borrow is like Get, but the result is valid only during a call of read. After that, Take may give it away.
func Borrow[T any](c *Cache, kind kube.Kind, object *watch.Object, read func(*T) error) error {
	result, e, err := acquire[T](c, kind, object)
	if err != nil {
		return err
	}
	if e != nil {
		defer c.release(e)
	}
	return read(result)
}

// Take returns a T that the caller may modify. That is the result of an earlier Borrow, if nobody
// reads it any more. Take returns the errors of kube.Kind.Decode.
func Take[T any](c *Cache, kind kube.Kind, object *watch.Object) (*T, error) {
	if object == nil {
		return nil, errNoObject
	}
	if unread := removeUnread[T](c, kind, object); unread != nil {
		return unread, nil
	}
	return copies.Decode[T](&c.copies, kind, object)
}

// box has a result of a type that is known only at run time. No reader holds the box, so it lasts until the next
// garbage collection.
type box struct{ result any }

// Share is like Get for a pointer type that is known only at run time. It calls decode unless it has a recent result.
func (c *Cache) Share(pointer reflect.Type, kind kube.Kind, object *watch.Object, decode func() (any, error)) (any, error) {
	object = protocol.Clone(object)
	if known := c.Recent(pointer, kind, object); known != nil {
		return known, nil
	}
	result, err := decode()
	if err != nil {
		return nil, err
	}
	shared, _ := addReader(c, keyOf(pointer, kind, object), object, &box{result})
	return shared.result, nil
}

// Recent returns the result of a recent call of Share, or nil. Do not modify it.
func (c *Cache) Recent(pointer reflect.Type, kind kube.Kind, object *watch.Object) any {
	if known, _ := addReader[box](c, keyOf(pointer, kind, object), object, nil); known != nil {
		return known.result
	}
	return nil
}

// Copy is like Take for a pointer type that is known only at run time.
func (c *Cache) Copy(pointer reflect.Type, kind kube.Kind, object *watch.Object) (any, error) {
	return copies.DecodeAs(&c.copies, pointer, kind, object)
}

// acquire returns a shared result, and counts one more reader of its entry. The entry is nil for a view.
func acquire[T any](c *Cache, kind kube.Kind, object *watch.Object) (*T, *entry, error) {
	if object == nil {
		return nil, nil, errNoObject
	}
	if kept := view.Kept[T](object); kept != nil {
		return kept, nil, nil
	}
	object = protocol.Clone(object) // a reader reuses the address of a borrowed object
	k := keyOf(reflect.TypeFor[T](), kind, object)
	if known, e := addReader[T](c, k, object, nil); known != nil {
		return known, e, nil
	}
	result := new(T)
	if err := kind.Decode(object, result); err != nil {
		return nil, nil, err
	}
	if k.result.Size() == 0 {
		return result, nil, nil // the runtime runs no cleanup for values without size
	}
	result, e := addReader(c, k, object, result)
	return result, e, nil
}

// addReader counts one more reader of the known result. If there is none, it adds a fresh one, unless that is nil.
func addReader[T any](c *Cache, k key, object *watch.Object, fresh *T) (*T, *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := resultOf[T](c.results[k], object); known != nil {
		c.results[k].readers++
		return known, c.results[k]
	}
	if fresh == nil {
		return nil, nil
	}
	if c.results == nil {
		c.results = map[key]*entry{}
	}
	added := &entry{object: weak.Make(object), result: weak.Make(fresh), readers: 1}
	c.results[k] = added
	runtime.AddCleanup(fresh, func(k key) { c.remove(k, added) }, k)
	return fresh, added
}

// resultOf returns the result of an entry for an object, or nil. e may be nil. The caller holds mu.
func resultOf[T any](e *entry, object *watch.Object) *T {
	if e == nil || e.object.Value() != object {
		return nil
	}
	return e.result.(weak.Pointer[T]).Value()
}

func (c *Cache) release(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.readers--
}

// removeUnread removes and returns the result for an object. It returns nil if there is none, or if it has readers.
func removeUnread[T any](c *Cache, kind kube.Kind, object *watch.Object) *T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.results) == 0 {
		return nil
	}
	k := keyOf(reflect.TypeFor[T](), kind, object)
	known := resultOf[T](c.results[k], object)
	if known == nil || c.results[k].readers > 0 {
		return nil
	}
	delete(c.results, k)
	return known
}

// remove forgets a collected result, unless a newer one has taken its place.
func (c *Cache) remove(k key, collected *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.results[k] == collected {
		delete(c.results, k)
	}
}
