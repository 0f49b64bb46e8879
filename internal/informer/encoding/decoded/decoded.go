// Package decoded lets the readers of one version of an object share its decoding, and keeps it while they read
// without a copy: see contributing/decisions/0010-shared-decode.md.
package decoded

import (
	"errors"
	"reflect"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/informer/encoding/copies"
	"github.com/gocampus/hark/internal/informer/encoding/view"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Cache has the Values of several kinds and Go types. The zero value is ready to use. It is safe for concurrent use, and
// must not be copied.
type Cache struct {
	copies copies.Cache // for Take
	// forms is a list that only grows. A controller has a few.
	forms atomic.Pointer[form]
}

type form struct {
	goType reflect.Type
	gvk    schema.GroupVersionKind
	values *Values
	next   *form
}

func valuesOf[T any](c *Cache, gvk schema.GroupVersionKind) *Values {
	for {
		first := c.forms.Load()
		for f := first; f != nil; f = f.next {
			if f.goType == reflect.TypeFor[T]() && f.gvk == gvk {
				return f.values
			}
		}
		c.forms.CompareAndSwap(first, &form{reflect.TypeFor[T](), gvk, new(Values), first})
	}
}

func decode[T any](kind *kube.Kind, object *watch.Object) (any, error) {
	result := new(T)
	return result, kind.Decode(object, result)
}

var errNoObject = errors.New("decode: there is no object")

// Get decodes an object into a shared, read-only T. Do not modify it. Get returns the errors of kube.Kind.Decode.
func Get[T any](c *Cache, kind kube.Kind, object *watch.Object) (*T, error) {
	if object == nil {
		return nil, errNoObject
	}
	if kept := view.Kept[T](object); kept != nil {
		return kept, nil
	}
	value, err := valuesOf[T](c, kind.GVK).Read(protocol.Clone(object), func(o *watch.Object) (any, error) { return decode[T](&kind, o) })
	result, _ := value.(*T)
	return result, err
}

// Borrow is like Get, but the result is valid only during a call of read. After that, Take may give it away.
func Borrow[T any](c *Cache, kind kube.Kind, object *watch.Object, read func(*T) error) error {
	if object == nil {
		return errNoObject
	}
	if kept := view.Kept[T](object); kept != nil {
		return read(kept)
	}
	value, release, err := valuesOf[T](c, kind.GVK).Borrow(protocol.Clone(object), func(o *watch.Object) (any, error) { return decode[T](&kind, o) })
	if err != nil {
		return err
	}
	defer release()
	return read(value.(*T))
}

// Take returns a T that the caller may modify. That is the result of an earlier Borrow, if nobody
// reads it any more. Take returns the errors of kube.Kind.Decode.
func Take[T any](c *Cache, kind kube.Kind, object *watch.Object) (*T, error) {
	if object == nil {
		return nil, errNoObject
	}
	if unread := valuesOf[T](c, kind.GVK).Take(object); unread != nil {
		return unread.(*T), nil
	}
	return copies.Decode[T](&c.copies, kind, object)
}

// Copy is like Take for a pointer type that is known only at run time.
func (c *Cache) Copy(pointer reflect.Type, kind kube.Kind, object *watch.Object) (any, error) {
	return copies.DecodeAs(&c.copies, pointer, kind, object)
}
