package harkinformers

import (
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/dropin"
)

// A lister of client-go takes every object of a namespace from the indexer before it
// applies the selector, so Hark would have to decode them all. These types override
// List for the result of ForResource. The generated ones do so for each typed lister.

type genericInformer struct {
	informers.GenericInformer

	// none is what List returns if nothing matches. It is nil for typed objects, but not for
	// the dynamic and metadata listers.
	none []runtime.Object
}

func (i genericInformer) Lister() cache.GenericLister {
	return genericLister{i.GenericInformer.Lister(), i.Informer().GetIndexer(), i.none}
}

type genericLister struct {
	cache.GenericLister
	indexer cache.Indexer
	none    []runtime.Object
}

func (l genericLister) List(selector labels.Selector) ([]runtime.Object, error) {
	return l.list("", selector)
}

func (l genericLister) ByNamespace(namespace string) cache.GenericNamespaceLister {
	return genericNamespaceLister{l.GenericLister.ByNamespace(namespace), l, namespace}
}

func (l genericLister) list(namespace string, selector labels.Selector) ([]runtime.Object, error) {
	found, err := list[runtime.Object](l.indexer, namespace, selector)
	if found == nil && err == nil {
		return l.none, nil
	}
	return found, err
}

type genericNamespaceLister struct {
	cache.GenericNamespaceLister
	all       genericLister
	namespace string
}

func (l genericNamespaceLister) List(selector labels.Selector) ([]runtime.Object, error) {
	return l.all.list(l.namespace, selector)
}

// list is the List of all listers. Like client-go's, it returns nil if nothing
// matches, and panics if a transform has changed the type of an object.
func list[T runtime.Object](indexer cache.Indexer, namespace string, selector labels.Selector) ([]T, error) {
	found, err := dropin.List(indexer, namespace, selector)
	if len(found) == 0 {
		return nil, err
	}

	objects := make([]T, len(found))
	for at, value := range found {
		objects[at] = value.(T)
	}
	return objects, err
}
