// Package decoded lets the readers of one version of an object share its
// decoded Go value. A store holds only bytes, so each reader would otherwise
// decode them again.
//
// For example, when a pod changes, an index function and a filter both Borrow
// the same value. Reconcile then calls Read with ReadWrite, and takes that
// value as its own. The pod is decoded once instead of three times.
//
// See contributing/decisions/0010-shared-decode.md. Package wire defines the term pin.
package decoded

import (
	"errors"
	"reflect"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/copies"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
)

// Cache is the entry point for a controller or a typed informer. It holds one
// Values for each combination of a kind and a Go type that has been read, and
// each Values shares the decoded values of that type.
//
// The zero value is ready to use. A Cache is safe for concurrent use, and must
// not be copied.
type Cache struct {
	// copies makes the values for readers that may modify them.
	copies copies.Cache

	// entries is the head of a linked list that only grows, so it can be read
	// without a lock. A controller has only a few entries.
	entries atomic.Pointer[entry]
}

// entry holds the Values of one kind in one Go type. It is immutable.
type entry struct {
	goType reflect.Type
	gvk    schema.GroupVersionKind
	values *Values
	next   *entry
}

var errNoObject = errors.New("decode: there is no object")

// Access says what a reader may do with its result.
type Access int

const (
	// ReadWrite gives the reader a value of its own.
	ReadWrite Access = iota
	// ReadOnly gives the reader a value that it shares with other readers, and
	// so must not modify.
	ReadOnly
)

// Read returns an object as a T, for a Get or a List. It fails if the object is
// nil, or with the error of codec.Decode.
//
// listLength is the number of objects that the List returns, or NoList for a
// Get. With ReadOnly, it helps to decide whether the object is read so often
// that it should stay decoded: see heat.go.
func (c *Cache) Read[T any](
	kind kube.Kind, object *wire.Object, access Access, listLength int,
) (*T, error) {
	if object == nil {
		return nil, errNoObject
	}
	if access == ReadWrite {
		return c.take[T](kind, object)
	}

	// If T is a view, a struct with only some fields of the kind, it was already
	// decoded when the object arrived.
	if kept := view.Kept[T](object); kept != nil {
		return kept, nil
	}

	// Values does not accept an object that still points into the buffer of a
	// watch or list, so such an object is cloned. For a stored object, Clone
	// returns the object itself.
	decodeT := func(o *wire.Object) (any, error) { return decode[T](&kind, o) }
	value, err := c.valuesOf[T](kind.GVK).Read(object.Clone(), listLength, decodeT)
	result, _ := value.(*T)
	return result, err
}

// Share is like Read with ReadOnly, for an event handler. Handlers see every
// version of every object, so their reads do not make an object hot.
func (c *Cache) Share[T any](kind kube.Kind, object *wire.Object) (*T, error) {
	if object == nil {
		return nil, errNoObject
	}

	// As in Read, a view is already decoded, and a borrowed object must be cloned.
	if kept := view.Kept[T](object); kept != nil {
		return kept, nil
	}

	decodeT := func(o *wire.Object) (any, error) { return decode[T](&kind, o) }
	value, err := c.valuesOf[T](kind.GVK).Share(object.Clone(), decodeT)
	result, _ := value.(*T)
	return result, err
}

// Borrow calls read with the shared value of an object. The value is valid only
// during the call, because afterwards a Read with ReadWrite may take it and
// modify it. So read must neither modify nor keep it.
//
// Borrow fails if the object is nil, or with the error of codec.Decode or of
// read.
func (c *Cache) Borrow[T any](kind kube.Kind, object *wire.Object, read func(*T) error) error {
	if object == nil {
		return errNoObject
	}

	// As in Read, a view is already decoded, and a borrowed object must be cloned.
	if kept := view.Kept[T](object); kept != nil {
		return read(kept)
	}

	decodeT := func(o *wire.Object) (any, error) { return decode[T](&kind, o) }
	return c.valuesOf[T](kind.GVK).Borrow(object.Clone(), decodeT, func(value any) error {
		return read(value.(*T))
	})
}

// take returns a T that the caller may modify. If an earlier Borrow has left a
// value that nobody else can still hold, take returns that. Otherwise it
// decodes a new one.
func (c *Cache) take[T any](kind kube.Kind, object *wire.Object) (*T, error) {
	if taken := c.valuesOf[T](kind.GVK).Take(object); taken != nil {
		return taken.(*T), nil
	}
	return c.copies.Decode[T](kind, object)
}

// Copy is like Read with ReadWrite, for a pointer type that is known only at run
// time. It always makes a new value, and never takes that of a Borrow.
func (c *Cache) Copy(pointerType reflect.Type, kind kube.Kind, object *wire.Object) (any, error) {
	return c.copies.DecodeAs(pointerType, kind, object)
}

// valuesOf returns the Values for a kind and the type T, and adds them if they
// are missing.
func (c *Cache) valuesOf[T any](gvk schema.GroupVersionKind) *Values {
	for {
		first := c.entries.Load()
		for e := first; e != nil; e = e.next {
			if e.goType == reflect.TypeFor[T]() && e.gvk == gvk {
				return e.values
			}
		}

		// If another goroutine changes the list first, it may have added the
		// same entry. So search again, whether or not the swap succeeds.
		added := &entry{
			goType: reflect.TypeFor[T](),
			gvk:    gvk,
			values: NewValues(reflect.TypeFor[*T]()),
			next:   first,
		}
		c.entries.CompareAndSwap(first, added)
	}
}

// decode returns an object as a new *T.
func decode[T any](kind *kube.Kind, object *wire.Object) (any, error) {
	result := new(T)
	return result, codec.Decode(kind.GVK, object, result)
}
