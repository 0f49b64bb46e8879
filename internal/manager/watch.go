package manager

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Watch selects objects of one kind, and says which keys their events enqueue.
// An event first passes the Filter, and is then mapped to keys: its own key for
// the controller's own objects, and those of the Mapper for related ones.
type Watch struct {
	// These fields select the objects.
	GoType        reflect.Type
	GVK           schema.GroupVersionKind // if empty, the client's scheme provides it
	Namespaces    []string                // if empty, those of the Manager
	LabelSelector string
	FieldSelector string

	Filter Filter // nil passes all events
	Mapper Mapper // nil for Reads and for the primary Watch

	// Each of these is set by the function or method of that name in package hark.
	Owns     bool
	Reads    bool
	AnyOwner bool
	OnDemand bool
	Optional bool

	// These are set by newCache.
	primary           bool // the Watch is of the controller's own objects
	dropManagedFields bool
	allowStale        bool
}

// Filter reports whether an event leads to reconciles.
type Filter func(*decoded.Cache, *kube.Kind, informer.Event) bool

// Mapper returns a MapFunc that reads from a Cache. It is called when the
// controller connects, and not for each event.
type Mapper func(Cache) MapFunc

// MapFunc returns the keys to reconcile for one state of an object.
type MapFunc func(kube.Kind, *wire.Object) ([]watch.Key, error)

// isDispensable reports whether the controller may start while the kind cannot
// be listed.
func (w *Watch) isDispensable() bool { return w.Reads || w.Optional }

// sourceOptions returns the options for the informer of w, except the namespaces.
func (w *Watch) sourceOptions() listwatch.Options {
	o := listwatch.Options{
		LabelSelector:     w.LabelSelector,
		FieldSelector:     w.FieldSelector,
		DropManagedFields: w.dropManagedFields,
		Optional:          w.Optional,
		AllowStale:        w.allowStale,
		IdentityOnly:      w.OnDemand,
	}
	return listwatch.OptionsFor(o, w.GoType)
}

// mapPrimary returns the mapping of the controller's own objects to their keys.
func (c *Controller) mapPrimary(w Watch) controller.MapFunc {
	resource := c.cache.primary().kind.String()
	return func(kind *kube.Kind, e informer.Event) ([]controller.Key, error) {
		passes := !keepsView(e) && c.passesFilter(w, kind, e)
		if !passes && c.finalizer != nil {
			// A filter must not hide an event that the finalizer has to act on.
			passes = c.finalizer.Needs(e)
		}
		if !passes {
			return nil, nil
		}
		return []controller.Key{{Resource: resource, Key: e.Key}}, nil
	}
}

// mapRelated returns the mapping of a Watch, or nil if it has none. If only is
// not nil, the mapping ignores the objects which that informer does not select.
func (c *Controller) mapRelated(
	k *watchedKind, w Watch, only *factory.Shared,
) controller.MapFunc {
	if w.Mapper == nil {
		return nil
	}

	keysOf := w.Mapper(c.cache.forHandlers())
	return func(kind *kube.Kind, e informer.Event) ([]controller.Key, error) {
		if keepsItsKeys(w, e, only) || !c.passesFilter(w, kind, e) {
			return nil, nil
		}

		// Map both versions. If a child moves to another owner, for example,
		// both owners need a reconcile.
		var keys []controller.Key
		var failure error
		for _, state := range []*wire.Object{e.Old, e.New} {
			if state == nil || !isSelected(state, only) {
				continue
			}
			names, err := keysOf(k.kind, state)
			failure = cmp.Or(failure, err)
			for _, name := range names {
				keys = append(keys, c.cache.queueKey(name))
			}
		}

		slices.SortFunc(keys, resourcekey.Compare)
		return slices.Compact(keys), failure
	}
}

// passesFilter asks the filter of a Watch. An event passes a filter that panics.
func (c *Controller) passesFilter(w Watch, kind *kube.Kind, e informer.Event) bool {
	if w.Filter == nil {
		return true
	}

	passes := true
	err := controller.Protect(kind, e.Key, func() error {
		passes = w.Filter(c.cache.decodes, kind, e)
		return nil
	})
	if err != nil {
		c.log().Warn("filter failed", "error", err,
			"hint", "the update counts as accepted; fix the filter")
	}
	return passes
}

// mayBeFiltered reports whether an event is an update, and neither a resync nor
// the start of a deletion.
func mayBeFiltered(e informer.Event) bool {
	isUpdate := e.Type == watch.EventModified && e.Cause != watch.CauseResync
	return isUpdate && e.New.Deleting() == e.Old.Deleting()
}

// keepsView reports whether an event is an update that changes none of the
// fields of a kube.View.
func keepsView(e informer.Event) bool { return mayBeFiltered(e) && factory.KeepsView(e) }

// keepsItsKeys reports whether an update changes neither a view, nor the keys
// that the Watch maps its object to.
func keepsItsKeys(w Watch, e informer.Event, only *factory.Shared) bool {
	if !keepsView(e) || isSelected(e.Old, only) != isSelected(e.New, only) {
		return false
	}

	// The mapping of Watches sees only the view, so its keys are the same. Owns
	// maps by the controlling owner, which can change although the view does not.
	return !w.Owns || e.Old.Owner().UID == e.New.Owner().UID
}

// isSelected reports whether an informer may select an object. Nil selects all.
func isSelected(object *wire.Object, i *factory.Shared) bool {
	if i == nil {
		return true
	}

	// If only the server could decide a field selector, the object counts as
	// selected. At worst that causes a needless reconcile.
	selected, _ := i.Source.Selects(object)
	return selected && i.Informer.InScope(object.Key().Namespace)
}

// MapToController is a Mapper that maps an object to its controlling owner.
func MapToController(c Cache) MapFunc { return c.keyOfController }

// MapToAllOwners is a Mapper that maps an object to each of its owners.
func MapToAllOwners(c Cache) MapFunc { return c.keysOfAllOwners }

func (c *Cache) keyOfController(_ kube.Kind, raw *wire.Object) ([]watch.Key, error) {
	owner := raw.Owner()
	return c.appendOwner(nil, raw, metav1.OwnerReference{
		APIVersion: owner.APIVersion,
		Kind:       owner.Kind,
		Name:       owner.Name,
	}), nil
}

func (c *Cache) keysOfAllOwners(_ kube.Kind, raw *wire.Object) (keys []watch.Key, err error) {
	metadata, err := codec.As[metav1.PartialObjectMetadata](raw)
	if err != nil {
		return nil, err
	}

	for _, owner := range metadata.OwnerReferences {
		keys = c.appendOwner(keys, raw, owner)
	}
	return keys, nil
}

// appendOwner appends the key of an owner, if that has the controller's kind.
func (c *Cache) appendOwner(
	keys []watch.Key, owned *wire.Object, owner metav1.OwnerReference,
) []watch.Key {
	primary := c.primary()
	group, _, grouped := strings.Cut(owner.APIVersion, "/")
	if !grouped {
		group = "" // the core group: "v1"
	}
	if owner.Kind != primary.kind.GVK.Kind || group != primary.kind.GVK.Group {
		return keys
	}

	k := watch.Key{Name: owner.Name}
	if primary.kind.Namespaced {
		k.Namespace = owned.Key().Namespace
	}

	// An owner outside of the selection may well exist. Reconcile would get nil
	// for it, and take it for deleted. Any other error keeps the key, such as
	// NotFound for an owner that is really gone.
	_, err := cached.Newest(c.running, primary.informers, informer.Read{Key: k, AsIs: true})
	if errors.Is(err, informer.ErrOutsideSelection) {
		return keys
	}
	return append(keys, k)
}
