package listwatch

import (
	"context"
	"io"
	"slices"

	"github.com/gocampus/hark/internal/protocol"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/watch"
)

// Writes returns the hub that has the writes of the Source's client.
func (s *Source) Writes() *writes.Hub { return s.connection.Writes }

// ReadThrough makes a part of an informer's store as new as the server is now, without waiting for the watch. The
// informer must have this Source. Its handlers get the changes later, from the watch.
//
// The part is the object of a key. A key without a name stands for its namespace, and the zero key for all. Objects
// that the store does not have yet stay hidden only if they are in alsoKeys. ReadThrough takes one consistent list,
// which does not wait for the rate limit. Errors: a *watch.Error, or the cause of ctx.
func (s *Source) ReadThrough(ctx context.Context, i *untyped.Informer, part watch.Key, alsoKeys ...watch.Key) error {
	o := Narrow(s.options, part, "")
	list, err := NewUnlimited(s.client, s.Kind(), o).List(ctx, protocol.ListOptions{})
	if err != nil {
		return err
	}
	defer list.Close()
	listed := map[watch.Key]bool{}
	for {
		object, err := list.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		listed[object.Key().Clone()] = true
		i.Observe(object)
	}
	version, _ := list.Meta()
	for _, k := range slices.Concat(keysIn(i.Store(), part), alsoKeys) {
		if !listed[k] && s.Covers(k) {
			i.ObserveAbsence(k, wire.ParseVersion(version).Number())
		}
	}
	return nil
}

// keysIn returns the key of a part that has a name, or else those of the part's objects in a store.
func keysIn(store *untyped.Store, part watch.Key) []watch.Key {
	if part.Name != "" {
		return []watch.Key{part}
	}
	var keys []watch.Key
	for object := range store.All() {
		if k := object.Key(); part.Namespace == "" || k.Namespace == part.Namespace {
			keys = append(keys, k)
		}
	}
	return keys
}
