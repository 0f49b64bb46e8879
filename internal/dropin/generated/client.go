// Package generated connects the drop-in informer to the clients and informer
// factories that Kubernetes' code generators make. clientgo and harkinformers
// share it.
package generated

import (
	"context"
	"fmt"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/watchlist"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/dropin"
)

// Client is the client of one kind, whose lists have the type L.
type Client[L runtime.Object] interface {
	List(context.Context, metav1.ListOptions) (L, error)
	Watch(context.Context, metav1.ListOptions) (apiwatch.Interface, error)
}

// Source returns the ListerWatcher for the informer of a factory. If the
// client returns the server's responses unchanged, the result is a
// dropin.Direct, which lets the informer decode the responses itself. Any other
// client may filter or change objects, so the informer takes only what that client
// returns.
func Source[L runtime.Object](
	clientset any, client Client[L], tweak func(*metav1.ListOptions),
) cache.ListerWatcher {
	lw := ListWatch(client, tweak)
	if IsDirect(client) {
		return dropin.Direct{ListerWatcherWithContext: lw}
	}

	// Tell the user that this client lacks the low peak, unless it is a
	// fake: the advice to use a real client is of no use in a unit test. A
	// generated fake clientset is recognized by declaring that it cannot stream
	// lists.
	if isFake := watchlist.DoesClientNotSupportWatchListSemantics(clientset); !isFake {
		LogIndirect(client)
	}
	return cache.ToListWatcherWithWatchListSemantics(lw, clientset)
}

// ListWatch returns a cache.ListWatch that lists and watches through a
// client, and applies tweak to the options of each request. tweak may be nil.
func ListWatch[L runtime.Object](
	client Client[L], tweak func(*metav1.ListOptions),
) *cache.ListWatch {
	if tweak == nil {
		tweak = func(*metav1.ListOptions) {}
	}
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			tweak(&o)

			// client-go's first list has a version, but Hark's asks for the newest state.
			// The server would refuse a match that the tweak has set for that version.
			if o.ResourceVersion == "" {
				o.ResourceVersionMatch = ""
			}
			return client.List(ctx, o)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (apiwatch.Interface, error) {
			tweak(&o)
			return client.Watch(ctx, o)
		},
	}
}

// IsDirect reports whether a client is "direct": known to return the server's
// responses unchanged. That is true of generated, dynamic and metadata clients,
// but not of fakes and wrappers, which may filter or change objects.
func IsDirect(client any) bool {
	// The clients of client-gen 0.31 and later have this method. Their interfaces
	// do not, so a wrapper that embeds such an interface lacks it.
	if _, isGenerated := client.(interface{ GetClient() rest.Interface }); isGenerated {
		return true
	}

	// Dynamic and metadata clients have no method that tells them from a fake or
	// a wrapper. Their types are private, so only their constructors can name them.
	var resource schema.GroupVersionResource
	dynamicType := reflect.TypeOf(dynamic.New(nil).Resource(resource))
	metadataType := reflect.TypeOf(new(metadata.Client).Resource(resource))
	return reflect.TypeOf(client) == dynamicType || reflect.TypeOf(client) == metadataType
}

// LogIndirect tells the user that the informer of a client lacks
// read-your-writes and the low peak, because the client is not direct: see
// IsDirect.
func LogIndirect(client any) {
	const message = "A list can need more memory than in client-go, and ReadYourWrites has no effect; " +
		"to avoid both, use a dynamic client, a metadata client " +
		"or one of client-gen 0.31 or later, without a wrapper"
	klog.Background().Info(message, "client", fmt.Sprintf("%T", client))
}
