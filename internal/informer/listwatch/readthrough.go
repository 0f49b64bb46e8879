package listwatch

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// Some writes, such as evictions, do not return the new state of their object.
// This file asks the server for that state, and lets an informer assume it: its
// store shows the state to readers until the watch delivers it.

// ReadThrough makes a target in an informer's store as new as the server is
// now, without waiting for the watch. The informer must have this Source. Its
// handlers get the changes later, from the watch.
//
// The target is the object of a key. A key without a name stands for its
// namespace, and the zero key for all. Objects of the target that the server
// lacks are hidden from readers. alsoKeys names further ones to hide in that
// case, which a late watch may not have added to the store yet.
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

// ReadCreated is like ReadThrough for an object that may have been created in a
// namespace, with an unknown name and these labels. It hides no object.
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

// keysIn returns the key of a target that has a name, or else those of the
// target's objects in a store.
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
