package cached

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/watch"
)

// List returns the objects that match a query, sorted by key. If an index has
// failed for an object that may match, it returns the others and an error. After
// any other error it returns no objects. The query of a cluster-scoped kind must
// have no namespace.
func (k *Kind) List(ctx context.Context, r Reader, q *reads.Query) ([]*wire.Object, error) {
	if q.Namespace != "" && !k.CoversNamespace(q.Namespace) {
		return nil, fmt.Errorf("hark: list %s: namespace %q: %w",
			k.Kind, q.Namespace, informer.ErrOutsideSelection)
	}

	// Record the read first, so that a change just after it finds the record.
	record := k.Reads.RecordList(r.Run, q)
	end, err := k.beginRead(ctx, r, q.Namespace)
	if k.Informers[0].MeansNoObjects(err) {
		// A required kind was removed from the server, and its objects with it.
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("hark: list %s: %w", k.Kind, err)
	}
	defer end()

	found, indexErr := k.find(q)
	if k.OnDemand {
		found, err = k.listOnDemand(ctx, record, q, found)
		if err != nil {
			return nil, err
		}
	}

	factory.SortByKey(found)
	return found, indexErr
}

// CoversNamespace reports whether the selection of an informer can have objects
// of a namespace.
func (k *Kind) CoversNamespace(namespace string) bool {
	return slices.ContainsFunc(k.Informers, func(i *factory.Shared) bool {
		return i.Source.CoversNamespace(namespace)
	})
}

// find returns the objects that match, each once, and the first error of an index.
func (k *Kind) find(q *reads.Query) (found []*wire.Object, failure error) {
	// An object can be found twice: in overlapping informers, or as unindexed for
	// several fields. Only then does positions record its index in found.
	mayRepeat := len(k.Informers) > 1 || len(q.Fields) > 1
	positions := map[watch.Key]int{}
	add := func(object *wire.Object) {
		switch at, isDuplicate := positions[object.Key()]; {
		case !isDuplicate:
			if mayRepeat {
				positions[object.Key()] = len(found)
			}
			found = append(found, object)
		case isNewer(object, found[at]):
			found[at] = object
		}
	}

	for _, i := range k.Informers {
		for object := range q.Candidates(i) {
			if q.MatchesMetadata(object) {
				add(object)
			}
		}

		// An index lacks the objects for which its function has failed. Check them
		// one by one, which may fail again.
		for _, f := range q.Fields {
			for object := range i.Informer.Store().Unindexed(f.Index.ID) {
				matches, err := q.Matches(object)
				failure = cmp.Or(failure, err)
				if matches {
					add(object)
				}
			}
		}
	}
	return found, failure
}

// listOnDemand completes the objects that a query found in an informer that
// does not cache their content. It returns those that still match.
func (k *Kind) listOnDemand(
	ctx context.Context, record reads.Record, q *reads.Query, found []*wire.Object,
) ([]*wire.Object, error) {
	names := make([]watch.Key, len(found))
	for i, object := range found {
		names[i] = object.Key()
	}
	whole, err := k.Reads.Complete(ctx, record, names, q)
	if err != nil {
		return nil, fmt.Errorf("hark: list %s: %w", k.Kind, &controller.RequestError{Err: err})
	}

	// The server may have sent newer objects, with other labels or owners.
	return slices.DeleteFunc(whole, func(object *wire.Object) bool {
		return !q.MatchesMetadata(object)
	}), nil
}

// beginRead keeps a namespace in the informers until end is called. "" stands
// for all namespaces. It returns an error if the informers do not know the
// answer to a List.
func (k *Kind) beginRead(ctx context.Context, r Reader, namespace string) (end func(), err error) {
	if len(k.Informers) == 1 {
		return r.beginRead(ctx, k.Informers[0], namespace)
	}

	var ends []func()
	end = func() {
		for _, endOne := range ends {
			endOne()
		}
	}

	// A namespace that is outside the scope of one informer is an error only if
	// no other informer has it.
	var outside error
	for _, i := range k.Informers {
		if namespace != "" && !i.Source.CoversNamespace(namespace) {
			continue
		}
		endOne, err := r.beginRead(ctx, i, namespace)
		switch {
		case err == nil:
			ends = append(ends, endOne)
		case errors.As(err, new(*informer.OutsideScopeError)):
			outside = err
		default:
			end()
			return nil, err
		}
	}

	if len(ends) == 0 && outside != nil {
		return nil, outside
	}
	return end, nil
}

// beginRead is Kind.beginRead for one informer. A sharded cache refuses a
// reconcile's list of all namespaces, because it would be incomplete. A mapping
// may get that partial list, since only keys in these namespaces run here.
func (r Reader) beginRead(
	ctx context.Context, i *factory.Shared, namespace string,
) (end func(), err error) {
	needsAll := namespace == "" && i.Source.Namespaced() && !r.Read.Partial
	if needsAll && i.IsSharded() {
		const advice = "this process has only the namespaces of its shards; " +
			"add hark.InNamespace, or use Watch.InNamespaces"
		return nil, fmt.Errorf("%w: %s", informer.ErrOutsideSelection, advice)
	}
	return i.BeginRead(ctx, r.readOf(watch.Key{Namespace: namespace}))
}

// UseIndex adds an index to an informer until remove is called.
func UseIndex(i *factory.Shared, index *reads.Index) (remove func(), err error) {
	return i.UseIndex(index.ID, func(dst []string, object *wire.Object) ([]string, error) {
		values, err := index.Values(object)
		return append(dst, values...), err
	})
}
