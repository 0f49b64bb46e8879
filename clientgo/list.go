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
// List returns the same objects as a generated lister, and as with a lister,
// you must not modify them. The difference is in the cost. A lister reads every
// object in the namespace before it applies the selector, so Hark has to decode
// them all, whereas List decodes only those that match. If a selector uses a
// label with "=" or "in", and there are many objects to search, List also
// builds an index for that label, up to a limited number of labels.
//
// indexer is the result of an informer's GetIndexer. It may be client-go's own,
// for example in a unit test. List returns an error if it finds an object that is
// not a *T. It is safe for concurrent use.
func List[T any](indexer cache.Indexer, namespace string, selector labels.Selector) ([]*T, error) {
	if selector == nil {
		selector = labels.Everything()
	}
	found, err := dropin.List(indexer, namespace, selector)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, nil // a lister also returns nil rather than an empty slice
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
