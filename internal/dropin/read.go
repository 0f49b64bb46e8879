package dropin

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/encoding/flat"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// AwaitWrites returns when Get and Select show the writes of the process to a key.
// A key without a name stands for all objects of its namespace, and the zero key
// for all objects. It never waits for the server. The error is that of ctx.
func (i *SharedIndexInformer) AwaitWrites(ctx context.Context, k watch.Key) error {
	return i.ownWrites.await(ctx, k)
}

// Get returns the object of a key, or nil. A reader calls AwaitWrites first.
func (i *SharedIndexInformer) Get(k watch.Key) *watch.Object {
	object, _ := i.core.Store().Get(k)
	return object
}

// Select returns the objects that match all terms and a selector, in no particular order. The selector may be nil, and
// the limit 0 means none. Select returns an error if the index of a term does not exist.
// A reader calls AwaitWrites first.
func (i *SharedIndexInformer) Select(terms []informer.Term, selector labels.Selector, limit int) ([]*watch.Object, error) {
	for _, t := range terms {
		if _, err := i.indexFunc(t.Index); err != nil {
			return nil, err
		}
	}

	if selector == nil || selector.Empty() {
		return i.core.Store().Select(terms, limit), nil
	}
	terms = i.labelIndexes.Narrow(i.core, "", slices.Clip(terms), "", selector)
	candidates := i.core.Store().Select(terms, 0)
	found := candidates[:0]
	for _, object := range candidates {
		if limit > 0 && len(found) == limit {
			break
		}
		if selector.Matches((*wire.Object)(object).Labels()) {
			found = append(found, object)
		}
	}
	return found, nil
}

// Read returns the shared value of an object for a read without a copy. It stays decoded while such reads go on.
func (i *SharedIndexInformer) Read(object *watch.Object) any {
	if value := flat.Unwrap((*wire.Object)(object)); value != nil {
		return value
	}
	value, _ := i.values.Read(object, i.decodeShared)
	return value
}

// Share returns the shared value of an object for a handler or an index.
func (i *SharedIndexInformer) Share(object *watch.Object) any {
	if value := flat.Unwrap((*wire.Object)(object)); value != nil {
		return value
	}
	value, _, _ := i.values.Borrow(object, i.decodeShared) // no release, because a handler may keep it
	return value
}

// decodeShared is a decoded.DecodeFunc that never fails.
func (i *SharedIndexInformer) decodeShared(object *watch.Object) (any, error) {
	value := flat.Value((*wire.Object)(object))
	i.mutations.AddObject(value)
	return value, nil
}

// Copy returns a value that the caller may modify, unless a transform has made it no runtime.Object.
func (i *SharedIndexInformer) Copy(object *watch.Object) any {
	shared := flat.Unwrap((*wire.Object)(object))
	if shared == nil {
		shared = i.values.Peek(object)
	}
	if copyable, ok := shared.(runtime.Object); ok {
		return copyable.DeepCopyObject()
	}
	return flat.Value((*wire.Object)(object))
}
