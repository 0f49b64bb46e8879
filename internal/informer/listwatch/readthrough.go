package listwatch

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// A controller expects to read its own writes, but some writes, such as
// evictions, do not return the new state of their object. This file asks the
// server for that state, and lets an informer assume it: the informer's store
// shows the state to readers until the watch delivers it. Package factory calls
// these functions after such a write.

// ReadThrough makes some objects in an informer's store as new as they are on
// the server now, without waiting for the watch. The informer must have this
// Source. Its handlers get the changes later, from the watch.
//
// target says which objects: one object if it has a name, a whole namespace if
// it has only that, and all objects if it is the zero Key. Those that the store
// has and the server lacks are hidden from readers.
//
// alsoKeys names further objects within target that are hidden if the server
// lacks them. It is for objects that are not in the store yet, but which a late
// watch may still add.
//
// ReadThrough takes one consistent list, which does not wait for the rate
// limit. The errors are those of Fetch.
func (s *Source) ReadThrough(
	ctx context.Context, i *informer.Informer, target watch.Key, alsoKeys ...watch.Key,
) error {
	listed := map[watch.Key]bool{}
	markListed := func(k watch.Key) { listed[k.Clone()] = true }
	version, err := s.assumeList(ctx, i, Narrow(s.options, target, ""), markListed)
	if err != nil {
		return err
	}

	// Whatever the list lacks was absent at the list's version.
	for _, k := range slices.Concat(keysIn(i.Store(), target), alsoKeys) {
		if !listed[k] && s.Covers(k) {
			i.AssumeAbsence(k, wire.ParseVersion(version).Number())
		}
	}
	return nil
}

// ReadCreated is like ReadThrough after a creation whose result is unknown. The
// server may have generated the name, so ReadCreated lists the objects of the
// namespace that have the labels in set. It hides no object.
func (s *Source) ReadCreated(
	ctx context.Context, i *informer.Informer, namespace string, set labels.Set,
) error {
	selector, err := labels.ValidatedSelectorFromSet(set)
	if err != nil {
		// The server refuses invalid labels, so no such object was created.
		return nil
	}

	candidates := Narrow(s.options, watch.Key{Namespace: namespace}, selector.String())
	_, err = s.assumeList(ctx, i, candidates, func(watch.Key) {})
	return err
}

// assumeList lists what o selects, and shows each object in the informer's
// store. It calls listed with each key, which is valid only during the call.
func (s *Source) assumeList(
	ctx context.Context, i *informer.Informer, o Options, listed func(watch.Key),
) (version string, err error) {
	return NewUnlimited(s.client, s.Kind(), o).Fetch(ctx, func(object *wire.Object) {
		listed(object.Key())
		i.Assume(object)
	})
}

// keysIn returns the keys that ReadThrough hides if the server lacks them. For
// a target with a name, that is the target itself, whether it is stored or not.
// Otherwise they are the keys of the stored objects within the target.
func keysIn(store *informer.Store, target watch.Key) []watch.Key {
	if target.Name != "" {
		return []watch.Key{target}
	}

	var keys []watch.Key
	for object := range store.All() {
		if k := object.Key(); target.Namespace == "" || k.Namespace == target.Namespace {
			keys = append(keys, k)
		}
	}
	return keys
}
