package untyped

import (
	"context"
	"iter"

	"github.com/gocampus/hark/internal/untyped/internal/store"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// Store is an informer's local copy of the objects. Reads never wait for the network or for
// handlers. It is safe for concurrent use.
type Store struct{ store *store.Store }

// IndexFunc appends to dst the values under which an index keeps the object, and returns the
// result. It is called once for each version, and must be safe for concurrent use. When it
// fails or panics the object is missing in that index, and Status counts the failure.
type IndexFunc func(dst []string, object *watch.Object) ([]string, error)

func (f IndexFunc) indexWireObject(dst []string, object *wire.Object) ([]string, error) {
	return f(dst, (*watch.Object)(object))
}

func storeOptions(o Options) store.Options {
	indexes := make(map[string]store.IndexFunc, len(o.Indexes))
	for name, values := range o.Indexes {
		indexes[name] = values.indexWireObject
	}
	return store.Options{Indexes: indexes}
}

// Get returns the newest version of an object, and whether it exists.
func (s *Store) Get(k watch.Key) (*watch.Object, bool) {
	object, ok := s.store.Get(k)
	return (*watch.Object)(object), ok
}

// Len returns the number of objects.
func (s *Store) Len() int { return s.store.Len() }

// All iterates over a snapshot of all objects, in no particular order.
func (s *Store) All() iter.Seq[*watch.Object] { return toWatchObjects(s.store.All()) }

// Indexed iterates over a snapshot of the objects that an index keeps
// under value, in no particular order. It yields nothing if there is no such index.
func (s *Store) Indexed(index, value string) iter.Seq[*watch.Object] {
	return toWatchObjects(s.store.Indexed(index, value))
}

// Unindexed is like Indexed, for the objects for which the function of the index has failed.
func (s *Store) Unindexed(index string) iter.Seq[*watch.Object] {
	return s.Indexed(index, store.Unindexed)
}

func toWatchObjects(all iter.Seq[*wire.Object]) iter.Seq[*watch.Object] {
	return func(yield func(*watch.Object) bool) {
		all(func(object *wire.Object) bool { return yield((*watch.Object)(object)) })
	}
}

// Version returns the resourceVersion up to which the store has every change. It is ""
// before the first complete list.
func (s *Store) Version() string { return s.store.Version() }

// WaitVersion waits until the store has every change up to resourceVersion, or ctx ends. It returns
// the cause of ctx, or an error if resourceVersion is not an integer.
func (s *Store) WaitVersion(ctx context.Context, resourceVersion string) error {
	return s.store.WaitVersion(ctx, resourceVersion)
}
