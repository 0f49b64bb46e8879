package informer

import (
	"context"
	"iter"

	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/watch"
)

// Store is an informer's local copy of the objects. Reads never wait for the network or for
// handlers. It is safe for concurrent use. Under a scope it has only the readable parts: see Informer.BeginRead.
type Store struct {
	informer *Informer
	near     string // the argument of Near
}

// Near returns a Store that may lack the objects of other namespaces. It is faster if each has its own watch. ""
// stands for all.
func (s *Store) Near(namespace string) Store { return Store{s.informer, namespace} }

// Count returns about as many as Indexed yields, without a look at the objects. The index "" stands for All.
func (s *Store) Count(index string, values ...string) (count int) {
	if s.informer.parts == nil {
		return s.informer.only.store.Count(index, values...)
	}
	parts := s.informer.parts
	parts.mu.RLock()
	defer parts.mu.RUnlock()
	for _, w := range parts.watchersNear(s.near) {
		count += w.store.Count(index, values...)
	}
	return count
}

// IndexFunc appends to dst the values under which an index keeps the object, and returns the
// result. It is called once for each version, and must be safe for concurrent use. When it
// fails or panics the object is missing in that index, and Status counts the failure.
type IndexFunc func(dst []string, object *watch.Object) ([]string, error)

func (f IndexFunc) indexWireObject(dst []string, object *wire.Object) ([]string, error) {
	return f(dst, (*watch.Object)(object))
}

func storeOptions(functions map[string]IndexFunc) store.Options {
	indexes := make(map[string]store.IndexFunc, len(functions))
	for name, values := range functions {
		indexes[name] = values.indexWireObject
	}
	return store.Options{Indexes: indexes}
}

// Get returns the newest version of an object, and whether it exists.
func (s *Store) Get(k watch.Key) (*watch.Object, bool) {
	w := s.informer.only
	if parts := s.informer.parts; parts != nil {
		parts.mu.RLock()
		defer parts.mu.RUnlock()
		p := parts.readablePart(k.Namespace)
		if p == nil {
			return nil, false
		}
		w = p.watcher.watcher
	}
	object, ok := w.store.Get(k)
	return (*watch.Object)(object), ok
}

// Len returns the number of objects.
func (s *Store) Len() int {
	if s.informer.parts == nil {
		return s.informer.only.store.Len()
	}
	return len(s.collect(func(w *watcher) []*wire.Object { return w.store.Snapshot() }))
}

// All iterates over a snapshot of all objects, in no particular order.
func (s *Store) All() iter.Seq[*watch.Object] {
	return s.iterate(func(w *watcher) []*wire.Object { return w.store.Snapshot() })
}

// Indexed iterates over a snapshot of the objects that an index keeps
// under some values, in no particular order. It yields an object once for each of its values, and nothing if there is no
// such index.
func (s *Store) Indexed(index string, values ...string) iter.Seq[*watch.Object] {
	return s.iterate(func(w *watcher) []*wire.Object { return w.store.IndexedSnapshot(index, values...) })
}

// Unindexed is like Indexed, for the objects for which the function of the index has failed.
func (s *Store) Unindexed(index string) iter.Seq[*watch.Object] {
	return s.Indexed(index, store.Unindexed)
}

// collect returns the objects that read returns for each watcher.
func (s *Store) collect(read func(*watcher) []*wire.Object) []*wire.Object {
	if s.informer.parts == nil {
		return read(s.informer.only)
	}
	return s.informer.parts.collect(s.near, read)
}

func (s *Store) iterate(read func(*watcher) []*wire.Object) iter.Seq[*watch.Object] {
	return func(yield func(*watch.Object) bool) {
		for _, object := range s.collect(read) {
			if !yield((*watch.Object)(object)) {
				return
			}
		}
	}
}

// allStored returns the objects that handlers know: those from the watch, without the states of Assume.
func (s *Store) allStored() []*wire.Object {
	return s.collect(func(w *watcher) []*wire.Object { return w.sink.writer.AllStored() })
}

// getStored returns one of allStored, or nil.
func (s *Store) getStored(k watch.Key) *wire.Object {
	i := s.informer
	if i.parts == nil {
		return i.only.sink.writer.GetStored(k)
	}
	i.parts.mu.RLock()
	defer i.parts.mu.RUnlock()
	if p := i.parts.readablePart(k.Namespace); p != nil {
		return p.watcher.sink.writer.GetStored(k)
	}
	return nil
}

// Version returns the resourceVersion up to which the store has every change. It is ""
// before the first complete list. The informer must have no scope.
func (s *Store) Version() string { return s.informer.only.store.Version() }

// WaitVersion waits until the store has every change up to resourceVersion, or ctx ends. It returns
// the cause of ctx, or an error if resourceVersion is not an integer. The informer must have no scope.
func (s *Store) WaitVersion(ctx context.Context, resourceVersion string) error {
	return s.informer.only.store.WaitVersion(ctx, resourceVersion)
}
