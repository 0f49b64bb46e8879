package dropin

import (
	"maps"
	"runtime"
	"slices"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// This file holds the methods of cache.Indexer that modify the store. The
// informer never calls them, but programs and their tests do, for example to
// fill a lister. They send no request.
//
// Add, Delete and Replace first wait until the store shows the process's
// earlier writes to the server (see ownWrites). Otherwise such a write could
// reach the store after the caller's change, and undo it. As in client-go, all
// three also set the result of LastStoreSyncResourceVersion.

// Update is the same as Add.
func (x indexer) Update(obj any) error { return x.Add(obj) }

// Resync does nothing, as in client-go's indexer.
func (x indexer) Resync() error { return nil }

// Add stores obj, replacing any object with the same key.
func (x indexer) Add(obj any) error {
	object, err := x.wrap(obj)
	if err != nil {
		return err
	}

	x.awaitWrites(object.Key())
	x.informer.core.Overwrite([]*wire.Object{object}, nil)
	x.Bookmark(object.ResourceVersion())
	return nil
}

// wrap returns a stored object that holds obj itself instead of its bytes,
// because the caller expects to read the same pointer back.
func (x indexer) wrap(obj any) (*wire.Object, error) {
	metadata, err := meta.Accessor(obj)
	if err != nil {
		return nil, cache.KeyError{Obj: obj, Err: err}
	}
	object := flat.Wrap(flat.HeaderOf(metadata), obj)

	x.informer.usersValues.Add(1)
	runtime.AddCleanup(object, func(count *atomic.Int64) { count.Add(-1) }, x.informer.usersValues)
	return object, nil
}

// Delete removes the object with the key of obj, which may be a
// cache.DeletedFinalStateUnknown.
func (x indexer) Delete(obj any) error {
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj)
	if err != nil {
		return cache.KeyError{Obj: obj, Err: err}
	}

	x.awaitWrites(parseKey(key))
	x.informer.core.Overwrite(nil, []watch.Key{parseKey(key)})

	// A DeletedFinalStateUnknown has no metadata, and leaves the version as it is.
	if metadata, err := meta.Accessor(obj); err == nil {
		x.Bookmark(metadata.GetResourceVersion())
	}
	return nil
}

// Replace replaces all stored objects. If several of objs have the same key,
// the last one wins.
func (x indexer) Replace(objs []any, version string) error {
	byKey := map[watch.Key]*wire.Object{}
	for _, obj := range objs {
		object, err := x.wrap(obj)
		if err != nil {
			return err
		}
		byKey[object.Key()] = object
	}

	// Overwrite is given all present keys to remove. all waits for the writes.
	var replaced []watch.Key
	for _, object := range x.all() {
		replaced = append(replaced, object.Key())
	}
	x.informer.core.Overwrite(slices.Collect(maps.Values(byKey)), replaced)
	x.Bookmark(version)
	return nil
}

// bookmark is a resourceVersion that the user has given to the store. In
// client-go, the next event of the watch overwrites it. Here the watch does not
// go through the indexer, so a bookmark instead counts only as long as the
// watch stays at the version that it had then.
type bookmark struct {
	version      string // the argument of Bookmark
	watchVersion string // the version of the watch during that call
}

// Bookmark sets the result of LastStoreSyncResourceVersion, until the watch
// reaches another version.
func (x indexer) Bookmark(version string) {
	i := x.informer
	watchVersion := i.core.Version()

	i.mu.Lock()
	defer i.mu.Unlock()
	i.bookmark = bookmark{version: version, watchVersion: watchVersion}
}

// LastStoreSyncResourceVersion returns the version of the bookmark while that
// is valid, and otherwise the version of the watch.
func (x indexer) LastStoreSyncResourceVersion() string {
	i := x.informer
	watchVersion := i.core.Version()

	i.mu.Lock()
	defer i.mu.Unlock()
	if i.bookmark.watchVersion == watchVersion {
		return i.bookmark.version
	}
	return watchVersion
}
