package dropin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// indexer implements cache.Indexer, through which listers read an informer's
// store. A read waits until the store shows the process's earlier writes (see
// ownWrites), finds the stored objects, and decodes them. The methods that
// modify the store are in indexer_modify.go.
type indexer struct{ informer *SharedIndexInformer }

// GetStore implements cache.SharedInformer.
func (i *SharedIndexInformer) GetStore() cache.Store { return indexer{i} }

// GetIndexer implements cache.SharedIndexInformer.
func (i *SharedIndexInformer) GetIndexer() cache.Indexer { return indexer{i} }

// AddIndexers implements cache.SharedIndexInformer.
func (i *SharedIndexInformer) AddIndexers(indexers cache.Indexers) error {
	if i.IsStopped() {
		return errors.New("indexer was not added because it has stopped already")
	}
	return indexer{i}.AddIndexers(indexers)
}

// indexFunc returns the function of an index, or an error if there is no such
// index.
func (i *SharedIndexInformer) indexFunc(name string) (cache.IndexFunc, error) {
	if f := (indexer{i}).GetIndexers()[name]; f != nil {
		return f, nil
	}

	//nolint:staticcheck // The text is client-go's, including its capital letter.
	return nil, fmt.Errorf("Index with name %s does not exist", name)
}

// IndexValues calls the function of an index for an object. The error says that
// there is no such index, or that the function has failed.
func (i *SharedIndexInformer) IndexValues(name string, object *wire.Object) ([]string, error) {
	f, err := i.indexFunc(name)
	if err != nil {
		return nil, err
	}
	return i.callIndexFunc(name, f, object)
}

// errIndexPanicked is the result of a panic that did not end the process.
var errIndexPanicked = errors.New("the index function has panicked")

// callIndexFunc calls f under the lock i.indexing. As in client-go, an error of f
// becomes a panic, because lists by that index would silently lack the object. So
// callIndexFunc returns an error only if utilruntime.ReallyCrash is off.
func (i *SharedIndexInformer) callIndexFunc(
	name string, f cache.IndexFunc, object *wire.Object,
) (values []string, err error) {
	value := i.Share(object)
	i.indexing.lock()
	defer i.indexing.unlock()

	defer utilruntime.HandleCrash()
	err = errIndexPanicked // It remains unless f succeeds.
	values, failure := i.indexing.call(f, value)
	if failure != nil {
		panic(fmt.Errorf("unable to calculate an index entry for key %q on index %q: %w",
			object.Key().String(), name, failure))
	}
	return values, nil
}

// awaitWrites is AwaitWrites for the methods of cache.Indexer, which have no
// context. Without one, the wait cannot fail.
func (x indexer) awaitWrites(k watch.Key) {
	_ = x.informer.AwaitWrites(context.Background(), k)
}

func (x indexer) GetIndexers() cache.Indexers {
	x.informer.mu.Lock()
	defer x.informer.mu.Unlock()
	return x.informer.indexers
}

func (x indexer) AddIndexers(indexers cache.Indexers) error {
	// Check all names first, so that none of the indexes is added if one name is
	// already taken.
	for name := range indexers {
		if x.GetIndexers()[name] != nil {
			return conflictError(name)
		}
	}

	for name, f := range indexers {
		if err := x.addIndex(name, f); err != nil {
			return err
		}
	}
	return nil
}

// conflictError returns the error for an index name that is taken. Its text is
// that of client-go, because programs test for it.
func conflictError(name string) error { return fmt.Errorf("indexer conflict: map[%s:{}]", name) }

// addIndex indexes the existing objects, and then makes the index known to
// readers.
func (x indexer) addIndex(name string, f cache.IndexFunc) error {
	i := x.informer
	valuesOf := func(dst []string, object *wire.Object) ([]string, error) {
		values, err := i.callIndexFunc(name, f, object)
		return append(dst, values...), err
	}

	// The namespace is part of the key, so this common index needs no decoding.
	if indexesNamespaces(f) {
		valuesOf = informer.IndexByNamespace
	} else {
		i.indexesValues.Store(true)
	}

	// A concurrent call may have taken the name since AddIndexers checked it.
	if err := i.core.AddIndex(name, valuesOf); err != nil {
		return conflictError(name)
	}

	// GetIndexers hands the map out, so it is replaced rather than modified.
	i.mu.Lock()
	defer i.mu.Unlock()
	i.indexers = maps.Clone(i.indexers)
	i.indexers[name] = f
	return nil
}

func (x indexer) Get(obj any) (item any, exists bool, err error) {
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj)
	if err != nil {
		return nil, false, cache.KeyError{Obj: obj, Err: err}
	}
	return x.GetByKey(key)
}

func (x indexer) GetByKey(key string) (item any, exists bool, err error) {
	k := parseKey(key)
	x.awaitWrites(k)

	object := x.informer.Get(k)
	if object == nil {
		return nil, false, nil
	}
	return x.informer.Read(object, decoded.NoList), true, nil
}

// parseKey parses a key of client-go, which is "namespace/name" or "name".
// "/name" is neither, so it stays whole, and does not find the object "name".
func parseKey(key string) watch.Key {
	if namespace, name, hasSlash := strings.Cut(key, "/"); hasSlash && namespace != "" {
		return watch.Key{Namespace: namespace, Name: name}
	}
	return watch.Key{Name: key}
}

func (x indexer) List() []any {
	x.informer.mayHaveListerRead.Store(true)
	return x.valuesOf(x.all())
}

func (x indexer) ListKeys() []string { return keysOf(x.all()) }

func (x indexer) ByIndex(name, value string) ([]any, error) {
	found, err := x.find(name, value)
	if err != nil {
		return nil, err
	}
	return x.valuesOf(found), nil
}

func (x indexer) IndexKeys(name, value string) ([]string, error) {
	found, err := x.find(name, value)
	if err != nil {
		return nil, err
	}
	keys := keysOf(found)
	slices.Sort(keys)
	return keys, nil
}

func (x indexer) Index(name string, obj any) ([]any, error) {
	if name == cache.NamespaceIndex {
		x.informer.mayHaveListerRead.Store(true)
	}

	f, err := x.informer.indexFunc(name)
	if err != nil {
		return nil, err
	}

	// As in client-go, f runs without a lock here. Taking i.indexing would
	// deadlock if the caller is itself an index function.
	values, err := f(obj)
	if err != nil {
		return nil, err
	}

	// The store needs the values sorted. They may belong to obj, so sort a copy.
	if len(values) > 1 {
		values = slices.Clone(values)
		slices.Sort(values)
		values = slices.Compact(values)
	}
	found, _ := x.find(name, values...) // the index exists

	// An object is found once for each of its values, so remove the duplicates.
	if len(values) > 1 {
		slices.SortFunc(found, func(a, b *wire.Object) int { return a.Key().Compare(b.Key()) })
		found = slices.Compact(found)
	}
	return x.valuesOf(found), nil
}

func (x indexer) ListIndexFuncValues(name string) []string {
	x.awaitWrites(watch.Key{})
	return x.informer.core.Store().IndexValues(name)
}

// all waits for the process's writes, and returns all stored objects.
func (x indexer) all() []*wire.Object {
	x.awaitWrites(watch.Key{})
	objects, _ := x.informer.Select(nil, nil, NoLimit) // only a term can make it fail
	return objects
}

// find waits for the process's writes, and returns the objects that an index
// holds under any of the values, which must be sorted and have no repeats.
func (x indexer) find(index string, values ...string) ([]*wire.Object, error) {
	// A write cannot change the namespace of its object, so a lookup by namespace
	// waits only for the writes in that namespace. In any other index, any write
	// may matter, and the zero key waits for all of them.
	var awaited watch.Key
	if len(values) == 1 && indexesNamespaces(x.GetIndexers()[index]) {
		awaited.Namespace = values[0]
	}
	x.awaitWrites(awaited)

	return x.informer.Select([]informer.Term{{Index: index, Values: values}}, nil, NoLimit)
}

// List returns what cache.ListAllByNamespace finds. If the indexer is Hark's,
// List applies the selector to the stored bytes, and so decodes only the
// objects that it returns. That includes an indexer whose method Unwrap returns Hark's.
func List(from cache.Indexer, namespace string, selector labels.Selector) (values []any, err error) {
	if wrapper, isWrapper := from.(interface{ Unwrap() cache.Indexer }); isWrapper {
		from = wrapper.Unwrap()
	}

	x, isHarks := from.(indexer)
	if !isHarks {
		err = cache.ListAllByNamespace(from, namespace, selector, func(value any) {
			values = append(values, value)
		})
		return values, err
	}

	// Unlike controller-runtime, client-go trusts this method of any selector.
	if selector.Empty() {
		selector = nil
	}

	var terms []informer.Term
	if namespace != "" && indexesNamespaces(x.GetIndexers()[cache.NamespaceIndex]) {
		terms = []informer.Term{{Index: cache.NamespaceIndex, Values: []string{namespace}}}
	}
	x.awaitWrites(watch.Key{Namespace: namespace})
	found, err := x.informer.Select(terms, NewSelector(selector), NoLimit)

	// Without an index of namespaces, Select also finds the objects of others.
	found = slices.DeleteFunc(found, func(object *wire.Object) bool {
		return namespace != "" && object.Key().Namespace != namespace
	})
	return x.valuesOf(found), err
}

// indexesNamespaces reports whether f is cache.MetaNamespaceIndexFunc. The name
// of an index would not prove that, because a program can register any function
// under it. f may be nil.
func indexesNamespaces(f cache.IndexFunc) bool {
	return reflect.ValueOf(f).Pointer() == reflect.ValueOf(cache.MetaNamespaceIndexFunc).Pointer()
}

// valuesOf decodes the objects of a list. The values are shared among readers.
func (x indexer) valuesOf(objects []*wire.Object) []any {
	values := make([]any, len(objects))
	for at, object := range objects {
		values[at] = x.informer.Read(object, len(objects))
	}
	return values
}

func keysOf(objects []*wire.Object) []string {
	keys := make([]string, len(objects))
	for at, object := range objects {
		keys[at] = object.Key().String()
	}
	return keys
}
