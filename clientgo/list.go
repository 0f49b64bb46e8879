package clientgo

import (
	"fmt"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/dropin"
)

// List returns the cached objects of a namespace that match a selector, in no
// particular order. The namespace "" means all, and so does a nil selector.
//
// The result is that of a generated lister's List, so you must not modify the
// objects. But a lister takes every object of the namespace before it applies the
// selector, and Hark would have to decode them all. List decodes only its result,
// and indexes a label when a selector first uses it with = or in.
//
// indexer is the result of an informer's GetIndexer. It may be client-go's own,
// for example in a unit test. List returns an error if it finds an object that is
// not a *T. It is safe for concurrent use.
func List[T any](indexer cache.Indexer, namespace string, selector labels.Selector) ([]*T, error) {
	if selector == nil {
		selector = labels.Everything()
	}
	found, err := dropin.List(indexer, namespace, selector)
	if err != nil || len(found) == 0 {
		return nil, err
	}

	objects := make([]*T, len(found))
	for at, value := range found {
		object, ok := value.(*T)
		if !ok {
			return nil, fmt.Errorf("clientgo: the indexer has a %T, but List was called for a %T",
				value, object)
		}
		objects[at] = object
	}
	return objects, nil
}
