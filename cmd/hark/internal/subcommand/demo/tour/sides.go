package tour

import (
	"context"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
)

// side is one of the two informers that the last parts compare. Its two
// functions are all that differs between them.
type side struct {
	name        string
	wrapConfig  func(*rest.Config) *rest.Config
	newInformer func(
		cache.ListerWatcher, runtime.Object, time.Duration, cache.Indexers,
	) cache.SharedIndexInformer
}

var (
	clientGoSide = side{
		name:        "client-go",
		wrapConfig:  rest.CopyConfig,
		newInformer: cache.NewSharedIndexInformer,
	}
	harkSide = side{
		name:        "Hark",
		wrapConfig:  clientgo.WrapConfig,
		newInformer: clientgo.NewSharedIndexInformer,
	}
)

// newPrivateServer returns an API server for one comparison. Its faults and
// pods must not reach the other parts, the dashboard or the user's kubectl.
func newPrivateServer() (*harktest.Server, error) {
	return harktest.New(harktest.Options{InMemory: true})
}

// connect returns the side's client for a private server.
func (s side) connect(server *harktest.Server) (*coreclient.CoreV1Client, error) {
	config := server.Config()
	config.ContentType = runtime.ContentTypeProtobuf
	config.Proxy = http.ProxyURL(nil) // HTTP_PROXY does not apply within the process
	return coreclient.NewForConfig(s.wrapConfig(config))
}

// cachePods starts the informer of a side, and returns its cache once that has
// synced. The informer runs until ctx ends.
func (p *player) cachePods(
	ctx context.Context, tasks *taskGroup, s side, pods coreclient.PodInterface,
) (cache.Indexer, error) {
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	informer := s.newInformer(clientgo.ListWatch(pods, nil), &corev1.Pod{}, 0, indexers)
	if err := informer.SetTransform(stripManagedFields); err != nil {
		return nil, err
	}

	tasks.start(ctx, func(ctx context.Context) error {
		informer.RunWithContext(ctx)
		return nil
	})
	return informer.GetIndexer(), p.await(ctx, informer.HasSyncedChecker().Done())
}

// stripManagedFields is the usual way to shrink a cache of client-go. Without
// it, the comparison would flatter Hark.
func stripManagedFields(object any) (any, error) {
	if metadata, ok := object.(metav1.Object); ok {
		metadata.SetManagedFields(nil)
	}
	return object, nil
}
