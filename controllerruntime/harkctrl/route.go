package harkctrl

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/gocampus/hark/internal/dropin"
)

// controller-runtime's own cache, the "stock" cache, has an informer for each
// kind and configured namespace. A read needs the right one, in order to wait
// for the process's writes, to be tracked, and to decode only what it returns.
// But the cache's API cannot name that informer:
//
//   - GetInformer returns the informers of all namespaces inside a private type.
//     It also starts them all and waits for them, so one forbidden namespace
//     would block the reads of the others. And it ignores the option
//     ReaderFailOnMissingInformer.
//   - The option NewInformer is not told the namespace, so this package cannot
//     keep a table of the informers that it has made.
//   - With a stock cache for each namespace, this package would have to repeat
//     how controller-runtime merges options, and joins informers and handlers.
//
// Only Get does exactly what a read needs, so informerFor calls it with a
// reserved name:
//
//	informerFor    calls Get for "web/%route"
//	stock cache    picks the informer for "web", starts it, and waits for its sync
//	stock reader   calls GetByKey("web/%route") on that informer's indexer
//	routingIndexer returns a routeError that holds the informer
//
// The answer is an error because GetByKey has no context, and the reader rejects
// any value that is not an object of the kind.
//
// This file relies on two things that controller-runtime does not promise: Get
// returns the error of GetByKey, and the result of GetInformer passes AddIndexers
// on unchanged (see partsOf). contributing/undocumented.md names their test. An
// accessor for the informer of one namespace would replace both.

// routeName cannot be the name of an object, because the API server forbids "%"
// in names.
const routeName = "%route"

// routeError carries an informer through the stock cache to informerFor.
type routeError struct{ informer *dropin.SharedIndexInformer }

func (routeError) Error() string { return "harkctrl: " + routeName + " is no name of an object" }

// informerFor returns the synced informer of a kind in a namespace, or nil if
// the cache lacks the namespace or the informer is not Hark's. The errors are
// those of the stock cache's Get.
func (c *harkCache) informerFor(
	ctx context.Context, example client.Object, namespace string,
) (*dropin.SharedIndexInformer, error) {
	err := c.Cache.Get(ctx, client.ObjectKey{Namespace: namespace, Name: routeName}, example)
	if route, isFound := errors.AsType[routeError](err); isFound {
		return route.informer, nil
	}

	// An informer that is not Hark's takes routeName for an ordinary name, and
	// does not find it. The error for a namespace that is not cached has no type
	// to test for, so the options are asked instead. In both cases the caller
	// repeats the read on the stock cache, whose answer then does not mention
	// routeName. If the scheme lacks the kind, err already says so.
	gvk, _ := apiutil.GVKForObject(example, c.options.Scheme)
	isForeign := apierrors.IsNotFound(err) && !meta.IsNoMatchError(err)
	if isForeign || c.lacksNamespace(gvk, namespace) {
		return nil, nil
	}
	return nil, err
}

// GetIndexer implements toolscache.SharedIndexInformer.
func (i *cachedInformer) GetIndexer() toolscache.Indexer {
	return routingIndexer{
		Indexer:  i.SharedIndexInformer.GetIndexer(),
		informer: i.SharedIndexInformer,
	}
}

// routingIndexer answers a lookup of routeName with a routeError.
type routingIndexer struct {
	toolscache.Indexer
	informer *dropin.SharedIndexInformer
}

func (x routingIndexer) GetByKey(key string) (item any, exists bool, err error) {
	if strings.HasSuffix(key, routeName) {
		return nil, false, routeError{x.informer}
	}
	return x.Indexer.GetByKey(key)
}

// informersFor is like informerFor for a list, for which "" means all
// namespaces. It returns none if one is not Hark's.
func (c *harkCache) informersFor(
	ctx context.Context, gvk schema.GroupVersionKind, example client.Object, namespace string,
) (all []*dropin.SharedIndexInformer, err error) {
	namespaces := []string{namespace}
	if named := c.namespacesOf(gvk); namespace == "" && len(named) > 0 {
		namespaces = slices.Collect(maps.Keys(named))
	}

	for _, namespace := range namespaces {
		i, err := c.informerFor(ctx, example, namespace)
		if i == nil {
			return nil, err
		}

		// A cluster-scoped kind has the same informer for every namespace.
		if len(all) > 0 && i == all[0] {
			break
		}
		all = append(all, i)
	}
	return all, nil
}

// partsOf returns Hark's informers behind a result of GetInformer, which may
// hide one for each namespace. Such a result passes AddIndexers on to all of
// them, and each cachedInformer calls the indexer named routeName with its
// informer.
func partsOf(all cache.Informer) (parts []*dropin.SharedIndexInformer) {
	// Only an informer that is not Hark's can return an error.
	_ = all.AddIndexers(toolscache.Indexers{routeName: func(part any) ([]string, error) {
		if i, isHarks := part.(*dropin.SharedIndexInformer); isHarks {
			parts = append(parts, i)
		}
		return nil, nil
	}})
	return parts
}

// AddIndexers implements toolscache.SharedIndexInformer. A call from partsOf
// adds no index, and only reports the informer.
func (i *cachedInformer) AddIndexers(indexers toolscache.Indexers) error {
	if report := indexers[routeName]; report != nil {
		_, err := report(i.SharedIndexInformer)
		return err
	}
	return i.SharedIndexInformer.AddIndexers(indexers)
}
