package server

import (
	"cmp"
	"context"
	"net"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcdclient "go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/apiserver/pkg/registry/generic"
	"k8s.io/apiserver/pkg/server/egressselector"
	genericoptions "k8s.io/apiserver/pkg/server/options"
	apistorage "k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	"k8s.io/apiserver/pkg/storage/storagebackend"
	"k8s.io/apiserver/pkg/storage/storagebackend/factory"
	"k8s.io/apiserver/pkg/storage/value/encrypt/identity"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/etcd"
)

// registry is the prefix of all keys.
const registry = "/registry"

// storage connects all resources to the etcd in memory. They share one connection and have no watch
// cache, because both would cost memory and save no time here.
type storage struct {
	etcd   *etcd.Server
	client *etcdclient.Client

	mu        sync.Mutex // guards the maps, which have the built-in resources
	resources map[schema.GroupResource]storedResource
	tables    map[string]schema.GroupResource
}

// storedResource says how the objects of a resource are stored.
type storedResource struct {
	prefix string // of their keys, with a final slash
	codec  runtime.Codec
}

// endpoint is never resolved.
const endpoint = "http://127.0.0.1:2379"

func newStorage(memory *etcd.Server) (*storage, error) {
	dial := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return memory.Dial(ctx, "", "") })
	client, err := etcdclient.New(clientv3.Config{Endpoints: []string{endpoint}, DialOptions: []grpc.DialOption{dial}, Logger: zap.NewNop()})
	return &storage{etcd: memory, client: client, resources: map[schema.GroupResource]storedResource{}, tables: map[string]schema.GroupResource{}}, err
}

// configure overrides the flags of etcd. The allocator of node ports dials by these options.
func (s *storage) configure(o *genericoptions.EtcdOptions) {
	o.EnableWatchCache = false
	o.SkipHealthEndpoints = true
	o.EtcdServersOverrides = nil
	o.EncryptionProviderConfigFilepath = ""
	c := &o.StorageConfig
	c.Prefix = registry
	c.CompactionInterval = 0
	c.CountMetricPollPeriod = 0
	c.Transport.ServerList = []string{endpoint}
	c.Transport.CertFile = ""
	c.Transport.KeyFile = ""
	c.Transport.TrustedCAFile = ""
	c.Transport.EgressLookup = func(egressselector.NetworkContext) (utilnet.DialFunc, error) { return s.etcd.Dial, nil }
}

// redirect makes the resources of each getter use s.
func (s *storage) redirect(getters ...*generic.RESTOptionsGetter) {
	for _, getter := range getters {
		*getter = redirectedOptions{*getter, s}
	}
}

type redirectedOptions struct {
	generic.RESTOptionsGetter
	storage *storage
}

// GetRESTOptions implements generic.RESTOptionsGetter.
func (r redirectedOptions) GetRESTOptions(resource schema.GroupResource, example runtime.Object) (generic.RESTOptions, error) {
	o, err := r.RESTOptionsGetter.GetRESTOptions(resource, example)
	o.Decorator = r.storage.open
	return o, err
}

// open is a generic.StorageDecorator. Destroying a resource's store ends its watches.
func (s *storage) open(c *storagebackend.ConfigForResource, prefix string, _ func(runtime.Object) (string, error), newObject, newList func() runtime.Object,
	_ apistorage.AttrFunc, _ apistorage.IndexerFuncs, _ *cache.Indexers,
) (apistorage.Interface, factory.DestroyFunc, error) {
	if _, custom := newObject().(runtime.Unstructured); !custom {
		s.mu.Lock()
		s.resources[c.GroupResource] = storedResource{registry + prefix + "/", c.Codec}
		table := etcd.TableOf(registry + prefix)
		s.tables[table] = cmp.Or(s.tables[table], c.GroupResource) // two groups share the Events
		s.mu.Unlock()
	}
	own := clientv3.NewCtxClient(context.Background())
	own.KV = s.client.KV
	own.Lease = s.client.Lease
	own.Watcher = clientv3.NewWatcher(s.client.Client)
	versioner := apistorage.APIObjectVersioner{}
	store, err := etcd3.New(&etcdclient.Client{Client: own, Kubernetes: s.client}, nil, c.Codec, newObject, newList, registry, prefix, c.GroupResource,
		identity.NewEncryptCheckTransformer(), c.LeaseManagerConfig, etcd3.NewDefaultDecoder(c.Codec, versioner), versioner)
	return likeWatchCache{store}, func() { _ = own.Watcher.Close() }, err
}

// resource returns how a resource is stored. The codec of a custom resource is nil.
func (s *storage) resource(r schema.GroupResource) storedResource {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := s.resources[r]
	stored.prefix = cmp.Or(stored.prefix, registry+"/"+r.Group+"/"+r.Resource+"/")
	return stored
}

// resourceOf returns the resource of a table. known is false if the table has no objects of the API.
func (s *storage) resourceOf(table string) (r schema.GroupResource, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, known = s.tables[table]
	if known {
		return r, true
	}
	r.Group, r.Resource, known = strings.Cut(table, "/")
	return r, known
}

// likeWatchCache adds the effects of the watch cache that clients notice.
type likeWatchCache struct{ apistorage.Interface }

// GetList answers a list of any version in one page.
func (s likeWatchCache) GetList(ctx context.Context, key string, o apistorage.ListOptions, list runtime.Object) error {
	if o.ResourceVersion == "0" && o.Predicate.Continue == "" {
		o.Predicate.Limit = 0
	}
	return s.Interface.GetList(ctx, key, o, list)
}

// stallTimeout is how long a watch waits for its client. The client of etcd buffers without a limit meanwhile.
const stallTimeout = 5 * time.Second

// nextBookmark returns when the watch cache would send the next bookmark: in a minute, or 2 s before the watch ends.
func nextBookmark(ctx context.Context) time.Time {
	wait := time.Minute
	if deadline, ok := ctx.Deadline(); ok {
		if untilLast := time.Until(deadline) - 2*time.Second; untilLast > 0 {
			wait = min(wait, untilLast)
		}
	}
	return time.Now().Add(wait)
}

func endsInitialEvents(bookmark watch.Event) bool {
	ends, _ := apistorage.HasInitialEventsEndBookmarkAnnotation(bookmark.Object) // each bookmark has metadata
	return ends
}

// Watch sends bookmarks, and ends if its client does not read.
func (s likeWatchCache) Watch(ctx context.Context, key string, o apistorage.ListOptions) (watch.Interface, error) {
	o.ProgressNotify = o.Predicate.AllowWatchBookmarks
	source, err := s.Interface.Watch(ctx, key, o)
	if err != nil {
		return nil, err
	}
	events := make(chan watch.Event, 100)
	go func() {
		defer close(events)
		defer source.Stop()
		bookmarkDue := nextBookmark(ctx)
		for event := range source.ResultChan() {
			if event.Type == watch.Bookmark && !endsInitialEvents(event) {
				if time.Now().Before(bookmarkDue) {
					continue
				}
				bookmarkDue = nextBookmark(ctx)
			}
			select {
			case events <- event:
			case <-time.After(stallTimeout):
				return
			}
		}
	}()
	return forwardedWatch{source, events}, nil
}

type forwardedWatch struct {
	watch.Interface
	events chan watch.Event
}

// ResultChan implements watch.Interface.
func (w forwardedWatch) ResultChan() <-chan watch.Event { return w.events }
