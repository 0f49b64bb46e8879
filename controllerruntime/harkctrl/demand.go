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

// This file implements WrapOptions.OnDemand, for whose kinds the cache watches
// only metadata. A read asks the metadata informer which objects exist. It then
// asks the Wrapper's reads.Tracker to complete them. The tracker fetches whole
// objects from the server, and keeps them while a reconciled object depends on
// them.

// metadataFor returns an example of a kind's metadata if the run reads that kind
// on demand, or else nil. r is nil for a read outside of a wrapped Reconciler,
// which is never on demand. Neither is a read of mere metadata, because the
// cache has all that it asks for.
func (r *run) metadataFor(c *harkCache, example client.Object) *metav1.PartialObjectMetadata {
	if _, isMetadata := example.(*metav1.PartialObjectMetadata); r == nil || isMetadata {
		return nil
	}

	gvk, _ := apiutil.GVKForObject(example, c.options.Scheme) // the ordinary read returns the error
	if r.wrapper.tracking[gvk.GroupKind()] != onDemand {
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
	ctx context.Context, r *run, key client.ObjectKey, metadata, into client.Object,
) error {
	i, err := c.informerFor(ctx, metadata, key.Namespace)
	if err != nil {
		return err
	}
	if i == nil {
		// The namespace is not cached, or its informer is not Hark's.
		return c.Cache.Get(ctx, key, into)
	}

	record := r.recordGet(c, i, key)

	// controller-runtime's cache also names the kind in the place of the resource.
	kind := i.Kind()
	resource := schema.GroupResource{Group: kind.GVK.Group, Resource: kind.GVK.Kind}
	notFound := apierrors.NewNotFound(resource, key.Name)

	// The informer knows whether the object exists, so a missing one costs no
	// request.
	name := nameIn(i, key)
	if err := i.AwaitWrites(ctx, name); err != nil {
		return err
	}
	if i.Get(name) == nil {
		return notFound
	}

	tracked := r.track(c, i)
	whole, err := tracked.reads.Complete(ctx, record, []watch.Key{name}, nil)
	switch {
	case err != nil:
		return fmt.Errorf("harkctrl: get %s %s: %w", kind, name, err)
	case len(whole) == 0: // deleted since the informer saw it
		return notFound
	}

	r.noteRead(i, whole...)
	return codec.Decode(kind.GVK, whole[0], into)
}

// listOnDemand is List for a kind that is read on demand. example is an empty
// item of the list.
func (c *harkCache) listOnDemand(
	ctx context.Context,
	r *run,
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

		tracked := r.track(c, i)
		record := r.recordList(c, i, o)
		whole, err := tracked.fetch(ctx, record, o)
		if err != nil {
			return fmt.Errorf("harkctrl: list %s: %w", i.Kind(), err)
		}

		r.noteRead(i, whole...)
		for _, object := range whole {
			item := example.DeepCopyObject()
			if err := codec.Decode(i.Kind().GVK, object, item); err != nil {
				return err
			}
			items = append(items, item)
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
	found, err := t.informer.Select(terms, o.LabelSelector, max(int(o.Limit), 0))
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
