package informer

import (
	"fmt"
	"iter"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/watch"
)

// Store is an informer's local copy of the objects. An informer usually has one
// watcher (a reflector with a store.Store), but may have one for each
// namespace. Store combines their objects, and hides the namespaces that have
// entered the informer's scope but are not completely listed yet.
//
// Reads never wait for the network or for handlers, so the result may be
// incomplete or stale. Call Informer.BeginRead first to rule that out. A Store
// is safe for concurrent use.
type Store struct {
	informer *Informer

	// namespace limits the reads of many objects to the watcher of one namespace.
	// It is "" for all watchers. See ForNamespace.
	namespace string
}

// ForNamespace returns a Store that reads only from the watch that serves a
// namespace, or from all watches for "". That watch may serve other namespaces
// too, so the caller must still filter.
func (s *Store) ForNamespace(namespace string) Store {
	return Store{informer: s.informer, namespace: namespace}
}

// Get returns the newest version of an object, and whether it exists.
func (s *Store) Get(k watch.Key) (*wire.Object, bool) {
	object := s.lookUp(k, func(w *watcher) *wire.Object {
		object, _ := w.store.Get(k)
		return object
	})
	return object, object != nil
}

// lookUp calls read with the watcher that stores a key, and returns the result.
// It returns nil if the key's namespace is hidden or outside of the scope.
func (s *Store) lookUp(k watch.Key, read func(*watcher) *wire.Object) *wire.Object {
	parts := s.informer.parts
	parts.mu.RLock()
	defer parts.mu.RUnlock()
	if w := parts.watcherOf(parts.partOf(k.Namespace)); w != nil {
		return read(w)
	}
	return nil
}

// Len returns the number of objects.
func (s *Store) Len() (n int) {
	parts := s.informer.parts
	parts.eachWatcherOf(s.namespace, func(w *watcher) {
		if w.hasSeveralParts() {
			// This watcher may also hold namespaces that readers must not see yet.
			n += len(parts.keepVisible(w, w.store.Snapshot()))
		} else {
			n += w.store.Len()
		}
	})
	return n
}

// InPart returns the objects of a part, in no particular order. A part is a
// namespace, a shard, or all objects, and Informer.PartOf returns its name.
func (s *Store) InPart(name string) (objects []*wire.Object) {
	parts := s.informer.parts
	candidates := s.All()
	if parts.hasNamespaceParts() {
		inNamespace := s.ForNamespace(name)
		candidates = inNamespace.Indexed(NamespaceIndex, name)
	}

	for object := range candidates {
		if parts.partOf(object.Key().Namespace) == name {
			objects = append(objects, object)
		}
	}
	return objects
}

// All iterates over a snapshot of all objects, in no particular order.
func (s *Store) All() iter.Seq[*wire.Object] {
	return s.iterate(func(w *watcher) []*wire.Object { return w.store.Snapshot() })
}

// Indexed iterates over a snapshot of the objects that an index keeps under a
// value, in no particular order. It yields nothing if there is no such index.
func (s *Store) Indexed(index, value string) iter.Seq[*wire.Object] {
	return s.iterate(func(w *watcher) []*wire.Object {
		return w.store.Select([]Term{{Index: index, Values: []string{value}}}, 0 /* no limit */)
	})
}

// Unindexed is like Indexed, for the objects for which the function of the
// index has failed.
func (s *Store) Unindexed(index string) iter.Seq[*wire.Object] {
	return s.Indexed(index, store.Unindexed)
}

// iterate returns an iterator that takes its snapshot when the loop begins. No
// lock is held while the body of the loop runs.
func (s *Store) iterate(read func(*watcher) []*wire.Object) iter.Seq[*wire.Object] {
	return func(yield func(*wire.Object) bool) {
		for _, object := range s.informer.parts.collect(s.namespace, read) {
			if !yield(object) {
				return
			}
		}
	}
}

// Term selects the objects that an index has under any of some values.
type Term = store.Term

// Count estimates the cost of Select. It returns the number of stored objects
// that match the most selective term: see store.Store.Count.
func (s *Store) Count(terms []Term) (count int) {
	s.informer.parts.eachWatcherOf(s.namespace, func(w *watcher) { count += w.store.Count(terms) })
	return count
}

// Select returns the objects that match all terms: see store.Store.Select. The
// limit applies to each watch separately. 0 means no limit.
func (s *Store) Select(terms []Term, limit int) []*wire.Object {
	return s.informer.parts.collect(s.namespace, func(w *watcher) []*wire.Object {
		return w.store.Select(terms, limit)
	})
}

// IndexValues returns the values under which an index has objects. It is meant
// for an informer without a Scope. With one, a value appears once for each
// watch that has it, and may belong to a hidden namespace.
func (s *Store) IndexValues(index string) (values []string) {
	s.informer.parts.eachWatcherOf(s.namespace, func(w *watcher) {
		values = append(values, w.store.IndexValues(index)...)
	})
	return values
}

// allStored returns the objects that lists and watches have delivered, which
// are the states that handlers get. Unlike All, it ignores the results of this
// process's writes (see Informer.Assume).
func (s *Store) allStored() []*wire.Object {
	return s.informer.parts.collect(s.namespace, func(w *watcher) []*wire.Object {
		return w.writer.AllStored()
	})
}

// GetStored is like allStored for one key. It returns nil if there is no such
// object.
func (s *Store) GetStored(k watch.Key) *wire.Object {
	return s.lookUp(k, func(w *watcher) *wire.Object { return w.writer.GetStored(k) })
}

// IndexFunc appends to dst the values under which an index keeps the object,
// and returns the result. It is called for each new version, and must be safe
// for concurrent use. If it fails or panics, the object is found only by
// Store.Unindexed, and Status counts the failure.
type IndexFunc = store.IndexFunc

// NamespaceIndex is the name of the index of IndexByNamespace. An informer with
// Scope.Namespaces always has it.
const NamespaceIndex = "hark namespace"

// IndexByNamespace is an IndexFunc that keeps each object under its namespace.
func IndexByNamespace(dst []string, o *wire.Object) ([]string, error) {
	return append(dst, o.Key().Namespace), nil
}

// AddIndex adds an index to the Store, before or during Run. Changes wait until
// the existing objects are indexed. It returns an error if the name is taken.
func (i *Informer) AddIndex(name string, values IndexFunc) error {
	i.writing.Lock()
	defer i.writing.Unlock()
	return i.addIndex(name, values)
}

// TryAddIndex is like AddIndex, but does not wait for a change that is being
// stored. It returns false in that case, and if the name is taken. It is meant
// for readers that add an index on the fly, because storing a change calls the
// user's index functions, and a read must not wait for those.
func (i *Informer) TryAddIndex(name string, values IndexFunc) (isAdded bool) {
	if !i.writing.TryLock() {
		return false
	}
	defer i.writing.Unlock()
	return i.addIndex(name, values) == nil
}

// addIndex adds an index to the current watchers, and records it for later
// ones. The caller holds writing exclusively.
func (i *Informer) addIndex(name string, values IndexFunc) error {
	if i.indexes[name] != nil {
		return fmt.Errorf("there is an index %q already", name)
	}

	for _, w := range i.parts.allWatchers() {
		if err := w.writer.AddIndex(name, values); err != nil {
			return err
		}
	}
	i.indexes[name] = values
	return nil
}

// RemoveIndex removes an index from the Store. It ignores an unknown name.
func (i *Informer) RemoveIndex(name string) {
	i.writing.Lock()
	defer i.writing.Unlock()
	delete(i.indexes, name)
	for _, w := range i.parts.allWatchers() {
		w.writer.RemoveIndex(name)
	}
}
