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
// on unchanged (see informersBehind). contributing/undocumented.md names their test. An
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

	// Two errors only mean that there is no informer of Hark's. The caller then
	// repeats the read on the stock cache, whose answer does not mention
	// routeName:
	//
	//   - An informer that is not Hark's takes routeName for an ordinary name, and
	//     does not find it.
	//   - The namespace is not cached. That error has no type to test for, so the
	//     options are asked instead.
	//
	// The error of GVKForObject is ignored, because err already reports a kind
	// that the scheme lacks.
	gvk, _ := apiutil.GVKForObject(example, c.options.Scheme)
	isNotHarks := apierrors.IsNotFound(err) && !meta.IsNoMatchError(err)
	if isNotHarks || c.lacksNamespace(gvk, namespace) {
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

// Unwrap lets clientgo.List find Hark's indexer, and so its index of labels.
func (x routingIndexer) Unwrap() toolscache.Indexer { return x.Indexer }

func (x routingIndexer) GetByKey(key string) (item any, exists bool, err error) {
	if strings.HasSuffix(key, routeName) {
		return nil, false, routeError{x.informer}
	}
	return x.Indexer.GetByKey(key)
}

// informersFor is like informerFor, but returns all informers that a list must
// read. The namespace "" means all namespaces. The result is empty if
// informerFor returns nil for any of them, so that the stock reader answers the
// whole list.
func (c *harkCache) informersFor(
	ctx context.Context, gvk schema.GroupVersionKind, example client.Object, namespace string,
) (all []*dropin.SharedIndexInformer, err error) {
	namespaces := []string{namespace}
	if named := c.namespacesOf(gvk); namespace == "" && len(named) > 0 {
		namespaces = slices.Collect(maps.Keys(named))
	}

	for _, namespace := range namespaces {
		i, err := c.informerFor(ctx, example, namespace)
		if err != nil {
			return nil, err
		}
		if i == nil {
			return nil, nil
		}

		// A cluster-scoped kind has the same informer for every namespace.
		if len(all) > 0 && i == all[0] {
			break
		}
		all = append(all, i)
	}
	return all, nil
}

// informersBehind returns Hark's informers behind a result of GetInformer,
// which may combine one informer for each namespace in a private type. That
// type passes AddIndexers on to each of them. So informersBehind pretends to
// add an index named routeName, and cachedInformer.AddIndexers answers by
// calling the index function with the informer itself.
func informersBehind(combined cache.Informer) (informers []*dropin.SharedIndexInformer) {
	// Only an informer that is not Hark's can return an error.
	_ = combined.AddIndexers(toolscache.Indexers{routeName: func(reported any) ([]string, error) {
		if i, isHarks := reported.(*dropin.SharedIndexInformer); isHarks {
			informers = append(informers, i)
		}
		return nil, nil
	}})
	return informers
}

// AddIndexers implements toolscache.SharedIndexInformer. A call from informersBehind
// adds no index, and only reports the informer.
func (i *cachedInformer) AddIndexers(indexers toolscache.Indexers) error {
	if report := indexers[routeName]; report != nil {
		_, err := report(i.SharedIndexInformer)
		return err
	}
	return i.SharedIndexInformer.AddIndexers(indexers)
}
