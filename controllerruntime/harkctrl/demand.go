package harkctrl

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/watch"
)

// This file implements WrapOptions.OnDemand. For these kinds the cache watches
// only metadata, so a read has two steps. It asks the metadata informer which
// objects exist. It then gets the whole objects from the Wrapper's
// reads.Tracker, which fetches them from the server, and keeps them as long as
// a reconciled object depends on them.

// metadataFor decides whether a read into example is served on demand. If so,
// it returns an empty PartialObjectMetadata of the same kind, and otherwise
// nil.
func (call *reconcileCall) metadataFor(
	c *harkCache, example client.Object,
) *metav1.PartialObjectMetadata {
	// Only the Reconciler of a Wrapper reads on demand.
	if call == nil {
		return nil
	}

	// The cache itself has all that a read of metadata asks for.
	if _, isMetadata := example.(*metav1.PartialObjectMetadata); isMetadata {
		return nil
	}

	gvk, _ := apiutil.GVKForObject(example, c.options.Scheme) // the ordinary read returns the error
	if call.wrapper.modeByKind[gvk.GroupKind()] != onDemand {
		return nil
	}
	return metadataOf(gvk)
}

// metadataOf returns an empty object that selects the metadata informer of a
// kind.
func metadataOf(gvk schema.GroupVersionKind) *metav1.PartialObjectMetadata {
	metadata := new(metav1.PartialObjectMetadata)
	metadata.SetGroupVersionKind(gvk)
	return metadata
}

// contentOptions returns the options for fetching the objects of an informer.
// They ask for JSON, which can be decoded into any Go type.
func contentOptions(i *dropin.SharedIndexInformer) listwatch.Options {
	o := i.Selection().Options()
	o.JSON = true
	return o
}

// getOnDemand is Get for a kind that is read on demand. metadata is the result
// of metadataFor.
func (c *harkCache) getOnDemand(
	ctx context.Context, call *reconcileCall, key client.ObjectKey, metadata, into client.Object,
) error {
	i, err := c.informerFor(ctx, metadata, key.Namespace)
	if err != nil {
		return err
	}
	if i == nil {
		// The namespace is not cached, or its informer is not Hark's.
		return c.Cache.Get(ctx, key, into)
	}

	record := call.recordGet(c, i, key)

	// The error has the kind where a resource belongs, because the error of
	// controller-runtime's cache does too.
	kind := i.Kind()
	resource := schema.GroupResource{Group: kind.GVK.Group, Resource: kind.GVK.Kind}
	notFound := apierrors.NewNotFound(resource, key.Name)

	// The informer knows whether the object exists, so a missing one costs no
	// request.
	name := storeKey(i, key)
	if err := i.AwaitWrites(ctx, name); err != nil {
		return err
	}
	if i.Get(name) == nil {
		return notFound
	}

	// tracked is not nil, because every kind that is read on demand is tracked.
	// A Get has no query to pass to Complete.
	tracked := call.track(c, i)
	whole, err := tracked.reads.Complete(ctx, record, []watch.Key{name}, nil)
	switch {
	case err != nil:
		return fmt.Errorf("harkctrl: get %s %s: %w", kind, name, err)
	case len(whole) == 0: // deleted since the informer saw it
		return notFound
	}

	call.noteRead(i, whole...)
	return codec.Decode(kind.GVK, whole[0], into)
}

// listOnDemand is List for a kind that is read on demand. metadata is the
// result of metadataFor, and example is an empty item of the list.
func (c *harkCache) listOnDemand(
	ctx context.Context,
	call *reconcileCall,
	metadata, example client.Object,
	into client.ObjectList,
	o *client.ListOptions,
) error {
	gvk := metadata.GetObjectKind().GroupVersionKind()
	informers, err := c.informersFor(ctx, gvk, metadata, o.Namespace)
	if err != nil {
		return err
	}
	if len(informers) == 0 {
		// The namespace is not cached, or an informer is not Hark's.
		return c.Cache.List(ctx, into, o)
	}

	var items []runtime.Object
	for _, i := range informers {
		if err := i.AwaitWrites(ctx, watch.Key{Namespace: o.Namespace}); err != nil {
			return err
		}

		tracked := call.track(c, i)
		record := call.recordList(c, i, o)
		whole, err := tracked.fetch(ctx, record, o)
		if err != nil {
			return fmt.Errorf("harkctrl: list %s: %w", i.Kind(), err)
		}

		call.noteRead(i, whole...)
		for _, object := range whole {
			item := example.DeepCopyObject()
			if err := codec.Decode(i.Kind().GVK, object, item); err != nil {
				return err
			}
			items = append(items, item)

			// fetch applies the limit to each informer, but it is meant for all of
			// them together. The limit 0, which means none, never matches here.
			if len(items) == int(o.Limit) {
				return setItems(into, items)
			}
		}
	}
	return setItems(into, items)
}

// fetch returns the whole objects whose metadata match a list's options. The
// tracker keeps them for the read that record identifies.
func (t *trackedInformer) fetch(
	ctx context.Context, record reads.Record, o *client.ListOptions,
) ([]*wire.Object, error) {
	terms, _ := termsOf(o) // List has checked that o is supported
	found, err := t.informer.Select(terms, dropin.NewSelector(labelSelectorOf(o)), max(int(o.Limit), 0))
	if err != nil {
		return nil, err
	}

	names := make([]watch.Key, len(found))
	for at, object := range found {
		names[at] = object.Key()
	}

	// The server may send newer objects, whose labels no longer match.
	q := t.queryOf(o)
	whole, err := t.reads.Complete(ctx, record, names, q)
	whole = slices.DeleteFunc(whole, func(object *wire.Object) bool {
		return !q.MatchesMetadata(object)
	})
	return whole, err
}
