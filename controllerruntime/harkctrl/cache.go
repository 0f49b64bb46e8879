package harkctrl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/go-logr/logr"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/internal/logs"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
)

// settings are what NewManager passes to the cache and the controllers.
type settings struct {
	client       *kube.Client
	clientCache  client.CacheOptions // says which reads of the manager's client reach the cache
	logger       logr.Logger
	observers    []observe.Observer
	metrics      observe.Observer
	electsLeader bool // the manager's option LeaderElection
}

// sharedCache is the cache of a manager. It implements cache.Cache.
type sharedCache struct {
	settings
	options  cache.Options
	byObject map[schema.GroupVersionKind]cache.ByObject
	factory  *factory.Factory
	log      *slog.Logger
	started  chan struct{} // closed under mu by Start

	mu sync.Mutex
	// kinds has the kinds that are in use. Their informers run from Start until it returns.
	kinds map[kindID]*kind
	// uses has what the setups of controllers need of a kind, also before it is in kinds.
	uses      map[kindID]use
	isStopped bool
}

// kindID names a kind in one of its forms: typed, unstructured or metadata.
type kindID struct {
	pointer reflect.Type // such as *corev1.Pod
	gvk     schema.GroupVersionKind
}

func (id kindID) String() string { return fmt.Sprintf("%s (%s)", id.gvk.GroupKind(), id.pointer) }

// use is what is needed of a kind.
type use uint8

const (
	// needsIdentity is met by any informer of the kind.
	needsIdentity use = iota + 1
	needsObjects
	needsOnDemand
)

// newSharedCache gets the options from a manager, which has set Scheme and Mapper.
func newSharedCache(s settings, o cache.Options) (*sharedCache, error) {
	c := &sharedCache{
		settings: s,
		options:  o,
		byObject: map[schema.GroupVersionKind]cache.ByObject{},
		log:      slogOf(s.logger.WithName("cache")),
		started:  make(chan struct{}),
		kinds:    map[kindID]*kind{},
		uses:     map[kindID]use{},
	}
	c.factory = factory.New(s.client, c.log)
	for object, config := range o.ByObject {
		isNamespaced, err := apiutil.IsObjectNamespaced(object, o.Scheme, o.Mapper)
		if err != nil {
			return nil, fmt.Errorf("harkctrl: Cache.ByObject has %T: %w", object, err)
		}
		if !isNamespaced && config.Namespaces != nil {
			return nil, fmt.Errorf("harkctrl: Cache.ByObject has Namespaces for %T, which is cluster-scoped", object)
		}
		gvk, _ := apiutil.GVKForObject(object, o.Scheme) // IsObjectNamespaced has found it
		c.byObject[gvk] = config
	}
	return c, nil
}

func slogOf(logger logr.Logger) *slog.Logger {
	return logs.FromContext(logr.NewContext(context.Background(), logger))
}

func (c *sharedCache) idOf(object runtime.Object) (kindID, error) {
	gvk, err := apiutil.GVKForObject(object, c.options.Scheme)
	return kindID{reflect.TypeOf(object), gvk}, err
}

// declare notes what a setup needs of a kind. It returns an error if that contradicts an earlier need.
func (c *sharedCache) declare(id kindID, needed use) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	earlier := c.uses[id]
	if k := c.kinds[id]; k != nil && !k.objects.OnDemand {
		earlier = needsObjects
	}
	if min(earlier, needed) == needsObjects && earlier != needed {
		return errNeedsObjects(id)
	}
	c.uses[id] = max(earlier, needed)
	return nil
}

func errNeedsObjects(id kindID) error {
	return fmt.Errorf("harkctrl: %s is read on demand, but an index, a predicate or a handler needs all of its objects: "+
		"give that watch the option builder.OnlyMetadata, or use Reads instead of ReadsOnDemand", id)
}

var errStopped = errors.New("harkctrl: the cache has stopped")

// lookUp returns a kind that is in use, or nil.
func (c *sharedCache) lookUp(id kindID) *kind {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.kinds[id]
}

// kindOf returns a kind, and adds it if necessary. It does not wait for its first list. The errors are those of the
// mapper, such as meta.NoKindMatchError, or say that an option is invalid.
func (c *sharedCache) kindOf(id kindID) (*kind, error) {
	if k := c.lookUp(id); k != nil {
		return k, nil
	}
	mapping, err := c.options.Mapper.RESTMapping(id.gvk.GroupKind(), id.gvk.Version) // it may ask the server
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isStopped {
		return nil, errStopped
	}
	if k := c.kinds[id]; k != nil {
		return k, nil
	}
	k, err := c.newKind(id, mapping, c.uses[id] == needsOnDemand)
	if err != nil {
		return nil, err
	}
	c.kinds[id] = k
	if chans.IsClosed(c.started) {
		k.start()
	}
	return k, nil
}

// Start implements cache.Informers.
func (c *sharedCache) Start(ctx context.Context) error {
	if err := c.start(); err != nil {
		return err
	}
	<-ctx.Done()
	c.mu.Lock()
	c.isStopped = true
	kinds := c.kinds
	c.kinds = nil
	c.mu.Unlock()
	for _, k := range kinds {
		k.release()
	}
	return nil
}

func (c *sharedCache) start() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if chans.IsClosed(c.started) {
		return errors.New("harkctrl: the cache was started twice")
	}
	close(c.started)
	for _, k := range c.kinds {
		k.start()
	}
	return nil
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (c *sharedCache) NeedLeaderElection() bool { return false }

// WaitForCacheSync implements cache.Informers.
func (c *sharedCache) WaitForCacheSync(ctx context.Context) bool {
	select {
	case <-c.started:
	case <-ctx.Done():
		return false
	}
	c.mu.Lock()
	kinds := slices.Collect(maps.Values(c.kinds))
	c.mu.Unlock()
	for _, k := range kinds {
		if k.awaitSync(ctx) != nil && ctx.Err() != nil { // otherwise the kind has been removed
			return false
		}
	}
	return true
}

// isSynced reports whether the cache has started, and has the first lists of all kinds that are in use.
func (c *sharedCache) isSynced() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.kinds {
		if !k.isSynced() {
			return false
		}
	}
	return chans.IsClosed(c.started) && !c.isStopped
}

// GetInformer implements cache.Informers.
func (c *sharedCache) GetInformer(ctx context.Context, object client.Object, options ...cache.InformerGetOption) (cache.Informer, error) {
	id, err := c.idOf(object)
	if err != nil {
		return nil, err
	}
	return c.informerOf(ctx, id, nil, options)
}

// GetInformerForKind implements cache.Informers.
func (c *sharedCache) GetInformerForKind(ctx context.Context, gvk schema.GroupVersionKind, options ...cache.InformerGetOption) (cache.Informer, error) {
	object, err := c.options.Scheme.New(gvk)
	if err != nil {
		return nil, err
	}
	return c.informerOf(ctx, kindID{reflect.TypeOf(object), gvk}, nil, options)
}

// informerOf returns the informer of a kind for a watch of a Builder, or for anybody if that is nil.
func (c *sharedCache) informerOf(ctx context.Context, id kindID, w *kindWatch, options []cache.InformerGetOption) (cache.Informer, error) {
	k, err := c.kindOf(id)
	if err != nil {
		return nil, err
	}
	if k.objects.OnDemand && w == nil {
		return nil, errNeedsObjects(id)
	}
	var o cache.InformerGetOptions
	for _, option := range options {
		option(&o)
	}
	if chans.IsClosed(c.started) && ptr.Deref(o.BlockUntilSynced, true) {
		if err := k.awaitSync(ctx); err != nil {
			return nil, timeoutError(id, err)
		}
	}
	return &kindInformer{kind: k, watch: w}, nil
}

// timeoutError is the error of a wait for a first list. apierrors.IsTimeout reports true for it, as with the stock cache.
func timeoutError(id kindID, reason error) error {
	return apierrors.NewTimeoutError(fmt.Sprintf("failed waiting for the informer of %s to sync: %v", id, reason), 0)
}

// RemoveInformer implements cache.Informers. It refuses a kind that the setup of a controller has named.
func (c *sharedCache) RemoveInformer(_ context.Context, object client.Object) error {
	id, err := c.idOf(object)
	if err != nil {
		return err
	}
	c.mu.Lock()
	k := c.kinds[id]
	isNeeded := c.uses[id] != 0
	if !isNeeded {
		delete(c.kinds, id)
	}
	c.mu.Unlock()
	if isNeeded {
		return fmt.Errorf("harkctrl: the informer of %s cannot be removed, because the setup of a controller names it: add that watch with Controller.Watch", id)
	}
	if k != nil {
		go k.release() // it waits for the handlers, and one of them may be the caller
	}
	return nil
}

// IndexField implements client.FieldIndexer.
func (c *sharedCache) IndexField(_ context.Context, object client.Object, field string, values client.IndexerFunc) error {
	id, err := c.idOf(object)
	if err != nil {
		return err
	}
	k, err := c.kindOf(id)
	if err != nil {
		return err
	}
	if k.objects.OnDemand {
		return errNeedsObjects(id)
	}
	return k.addIndex(field, func(object client.Object) ([]string, error) { return values(object), nil })
}
