// Package harkcache makes the cache of a controller-runtime manager smaller:
//
//	mgr, err := ctrl.NewManager(cfg, ctrl.Options{NewCache: harkcache.New})
//
// The cache is still controller-runtime's, with client-go's informers. They store compact bytes, and a
// read decodes an object instead of copying it. docs/harkcache.md has the gains and the differences.
package harkcache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/gocampus/hark/controllerruntime/internal/stock"
	"github.com/gocampus/hark/informer/compact"
)

// New is like cache.New, with the same options and errors. These kinds are stored decoded, as in the stock cache, so
// they save no memory, and the logger "harkcache" says so once for each:
//   - objects of custom types that cannot be copied exactly, such as those with private pointers;
//   - kinds whose transform adds over 512 bytes of text to an object, as interning does;
//   - kinds with UnsafeDisableDeepCopy in the options;
//   - kinds for which Options.NewInformer does not return the result of NewInformer;
//   - all kinds while client-go's mutation detector or inconsistency detector is on.
//
// A read with UnsafeDisableDeepCopy keeps the objects that it returns decoded, until they change.
func New(config *rest.Config, options cache.Options) (_ cache.Cache, err error) {
	if options.HTTPClient == nil {
		named := rest.CopyConfig(config)
		named.UserAgent = cmp.Or(named.UserAgent, rest.DefaultKubernetesUserAgent())
		options.HTTPClient, err = rest.HTTPClientFor(named)
		if err != nil {
			return nil, fmt.Errorf("create the HTTP client: %w", err)
		}
	}
	httpClient := *options.HTTPClient
	if httpClient.Transport == nil {
		httpClient.Transport = http.DefaultTransport
	}
	httpClient.Transport = compact.Transport(httpClient.Transport)
	c := &compactCache{
		scheme: cmp.Or(options.Scheme, scheme.Scheme), userInformer: options.NewInformer,
		noCopy: map[schema.GroupVersionKind]bool{}, defaultNoCopy: disablesDeepCopy(options, cache.ByObject{}),
	}
	for obj, byObject := range options.ByObject {
		gvk, _ := apiutil.GVKForObject(obj, c.scheme) // cache.New returns the error
		c.noCopy[gvk] = c.noCopy[gvk] || disablesDeepCopy(options, byObject)
	}
	options.HTTPClient = &httpClient
	options.NewInformer = c.newInformer
	c.Cache, err = cache.New(config, options)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// disablesDeepCopy reports whether a kind may be read without a copy in any namespace, or in the cluster scope.
func disablesDeepCopy(o cache.Options, kind cache.ByObject) bool {
	namespaces := kind.Namespaces
	if len(namespaces) == 0 && ptr.Deref(cmp.Or(kind.UnsafeDisableDeepCopy, o.DefaultUnsafeDisableDeepCopy), false) {
		return true
	}
	if namespaces == nil {
		namespaces = o.DefaultNamespaces
	}
	for name, config := range namespaces {
		if ptr.Deref(cmp.Or(config.UnsafeDisableDeepCopy, kind.UnsafeDisableDeepCopy,
			o.DefaultNamespaces[name].UnsafeDisableDeepCopy, o.DefaultUnsafeDisableDeepCopy), false) {
			return true
		}
	}
	return false
}

// NewInformer is for programs that set cache.Options.NewInformer beside New. Their function calls it
// instead of client-go's NewSharedIndexInformer, and returns the result. It may change lw, so each object is
// encoded again. If it wraps the result, a List decodes all objects before it matches their labels.
func NewInformer(lw toolscache.ListerWatcher, example runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
	return NewInformerWithOptions(lw, example, toolscache.SharedIndexInformerOptions{ResyncPeriod: resync, Indexers: indexers})
}

// NewInformerWithOptions is like NewInformer, in the place of client-go's NewSharedIndexInformerWithOptions.
func NewInformerWithOptions(lw toolscache.ListerWatcher, example runtime.Object, o toolscache.SharedIndexInformerOptions) toolscache.SharedIndexInformer {
	k := &kindState{name: fmt.Sprintf("%T", example)}
	return k.newInformer(lw, example, compact.Options{SharedIndexInformerOptions: o})
}

// newInformer returns a compact informer where it can, and otherwise client-go's.
func (k *kindState) newInformer(lw toolscache.ListerWatcher, example runtime.Object, o compact.Options) toolscache.SharedIndexInformer {
	o.StripsManagedFields = stock.StripsManagedFields
	o.OnKeptDecoded = k.logOnce
	informer, err := compact.New(lw, example, o)
	if k.noCopy {
		err = errors.New(reasonNoCopy)
	}
	if err != nil {
		k.logOnce(err.Error())
		return toolscache.NewSharedIndexInformerWithOptions(lw, example, o.SharedIndexInformerOptions)
	}
	return informer
}

const reasonNoCopy = "UnsafeDisableDeepCopy is set"

// kindState is shared by a kind's informers for several namespaces.
type kindState struct {
	name   string
	noCopy bool // the options say that the kind is read without a copy
	// noCopyGets counts the running Gets with UnsafeDisableDeepCopy. The store cannot tell its callers
	// apart, so an ordinary Get at the same moment also keeps its object decoded.
	noCopyGets atomic.Int32
	logged     sync.Once
}

func (k *kindState) logOnce(reason string) {
	k.logged.Do(func() {
		log.Log.WithName("harkcache").Info("Keeping decoded objects, as the stock cache does", "kind", k.name, "reason", reason)
	})
}

type compactCache struct {
	cache.Cache
	scheme        *runtime.Scheme
	userInformer  func(toolscache.ListerWatcher, runtime.Object, time.Duration, toolscache.Indexers) toolscache.SharedIndexInformer
	noCopy        map[schema.GroupVersionKind]bool // for the kinds in Options.ByObject
	defaultNoCopy bool
	kinds         sync.Map // *kindState by name
	lists         runningLists
}

// kindOf returns the state for an object. Typed, unstructured and metadata-only objects have one each.
// All kinds of one Go type share a state, because an informer's example does not say which one it is.
func (c *compactCache) kindOf(obj runtime.Object) *kindState {
	gvks := []schema.GroupVersionKind{obj.GetObjectKind().GroupVersionKind()}
	var form string
	switch obj.(type) {
	case runtime.Unstructured:
		form = " (unstructured)"
	case *metav1.PartialObjectMetadata:
		form = " (metadata)"
	default:
		if registered, _, err := c.scheme.ObjectKinds(obj); err == nil { // the wrapped cache returns the error
			gvks = registered
		}
	}
	name := gvks[0].GroupVersion().String() + " " + gvks[0].Kind + form
	known, _ := c.kinds.LoadOrStore(name, &kindState{name: name, noCopy: slices.ContainsFunc(gvks, c.isNoCopy)})
	return known.(*kindState)
}

// isNoCopy reports whether the options say that a kind is read without a copy.
func (c *compactCache) isNoCopy(gvk schema.GroupVersionKind) bool {
	// controller-runtime looks up ByObject without this suffix, even if the kind's own name has it.
	noCopy, configured := c.noCopy[gvk.GroupVersion().WithKind(strings.TrimSuffix(gvk.Kind, "List"))]
	isNoCopyByDefault := !configured && c.defaultNoCopy
	return noCopy || c.noCopy[gvk] || isNoCopyByDefault
}

func (c *compactCache) newInformer(lw toolscache.ListerWatcher, example runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
	k := c.kindOf(example)
	var informer toolscache.SharedIndexInformer
	if c.userInformer != nil {
		informer = c.userInformer(lw, example, resync, indexers)
	} else {
		o := toolscache.SharedIndexInformerOptions{ResyncPeriod: resync, Indexers: indexers}
		informer = k.newInformer(lw, example, compact.Options{SharedIndexInformerOptions: o, ReadResponses: true})
	}
	if _, isCompact := informer.(*compact.Informer); isCompact {
		if k.noCopy {
			k.logOnce(reasonNoCopy)
		}
	} else {
		k.logOnce("Options.NewInformer has returned no compact informer; see harkcache.NewInformer")
	}
	return readerInformer{informer, k, &c.lists}
}

// readerInformer gives handles and indexes of labels to controller-runtime's reader. Users get the informer inside.
type readerInformer struct {
	toolscache.SharedIndexInformer
	kind  *kindState
	lists *runningLists
}

func (r readerInformer) GetIndexer() toolscache.Indexer {
	informer, isCompact := r.SharedIndexInformer.(*compact.Informer)
	if !isCompact {
		return readerIndexer{Indexer: r.SharedIndexInformer.GetIndexer(), kind: r.kind, lists: r.lists}
	}
	return readerIndexer{informer.LazyIndexer(), informer, r.kind, r.lists}
}

func unwrapInformer(informer cache.Informer, err error) (cache.Informer, error) {
	if r, ok := informer.(readerInformer); ok {
		informer = r.SharedIndexInformer
	}
	return informer, err
}

func (c *compactCache) GetInformer(ctx context.Context, obj client.Object, opts ...cache.InformerGetOption) (cache.Informer, error) {
	return unwrapInformer(c.Cache.GetInformer(ctx, obj, opts...))
}

func (c *compactCache) GetInformerForKind(ctx context.Context, gvk schema.GroupVersionKind, opts ...cache.InformerGetOption) (cache.Informer, error) {
	return unwrapInformer(c.Cache.GetInformerForKind(ctx, gvk, opts...))
}

// NeedLeaderElection makes a manager treat this cache like the wrapped one.
func (c *compactCache) NeedLeaderElection() bool {
	runnable, ok := c.Cache.(interface{ NeedLeaderElection() bool })
	return !ok || runnable.NeedLeaderElection()
}
