package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/watch"
)

// This file runs one reconcile with a static Cache.

// ReconcileStatic implements hark.Cache.Reconcile.
func ReconcileStatic[T any](
	ctx context.Context, c *Cache, object *T, watches []Watch, reconcile func(Cache, watch.Key, *T) error,
) error {
	var r *staticReader
	if c != nil && c.cacheState != nil {
		r, _ = c.static.(*staticReader)
	}
	switch {
	case r == nil:
		return errors.New("hark: Cache.Reconcile is for tests, and needs a Cache from hark.NewCache")
	case object == nil:
		return errors.New("hark: Cache.Reconcile needs an object: to test its absence, call your function directly")
	}

	own, err := r.beginReconcile(ctx, c.chosenKind, object, watches)
	if err != nil {
		return fmt.Errorf("hark: store the reconciled %T: %w", object, err)
	}
	key := own.object.Key()
	given, err := own.decode[T](own.primary(), own.object, decoded.ReadWrite, decoded.NoList)
	if err != nil {
		return err
	}
	failure := reconcile(*own, key, given)

	// The reconcile may have pruned the object, if that names itself as its owner.
	stored, err := new(own.OfKind(own.primary().kind.GVK)).Get[T](ctx, key, decoded.ReadWrite)
	if err == nil {
		*object = *stored
	} else if !apierrors.IsNotFound(err) {
		failure = cmp.Or(failure, err)
	}
	return failure
}

// beginReconcile stores the reconciled object, and returns the Cache of its reconcile.
func (s *staticObjects) beginReconcile(
	ctx context.Context, chosenKind schema.GroupVersionKind, object any, watches []Watch,
) (*Cache, error) {
	raw, err := codec.Encode(object)
	if err != nil {
		return nil, err
	}
	named, _ := headerOf(object)

	r := &staticReader{staticObjects: s, watches: watches, known: map[staticForm]*watchedKind{}}
	c := &Cache{
		cacheState: s.newState(r),
		reconcile:  new(controller.Reconcile),
		seen:       new(seenChildren),
		refusals:   new(factory.Refusals),
	}

	// The object's own apiVersion and kind choose among the given objects, because one Go type
	// such as Unstructured may stand for several kinds.
	t := reflect.TypeOf(object).Elem()
	primary, err := r.kindToWrite(new(c.OfKind(cmp.Or(chosenKind, named))), t, named, raw.Key().Namespace != "")
	if err != nil {
		return nil, err
	}
	c.kinds = []*watchedKind{primary}

	if err := s.servedKindNamed(primary.kind.GVK).put(raw); err != nil {
		return nil, err
	}
	c.object, err = primary.objects.Get(ctx, c.reader, raw.Key())
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.reconciled[c.object.UID()] = c.detachedOwnerOf(c.object)
	return c, nil
}

func (s *staticObjects) reconciledOwner(uid string) *detachedOwner {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reconciled[uid]
}
