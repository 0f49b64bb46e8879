// Package adapter connects the drop-in informer to the clients and informer
// factories that Kubernetes' code generators make. clientgo and harkinformers
// share it.
package adapter

import (
	"context"
	"fmt"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/watchlist"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/dropin"
)

// ClientFunc returns the client of one resource in one namespace, such as
// clientset.CoreV1().Pods(namespace). It has the usual methods List and Watch. No
// interface can say so, because the result of List differs between kinds.
type ClientFunc func() any

type watcher interface {
	Watch(context.Context, metav1.ListOptions) (apiwatch.Interface, error)
}

// Source returns the ListerWatcher for the informer of a factory. Like a generated one,
// it leaves the clientset alone until the start. resource may be zero: see
// dropin.Deferred.
//
// If the client is direct (see LendingCopy), the informer decodes the responses itself.
// From any other client it takes only what that client returns.
func Source(
	clientset any, resource schema.GroupVersionResource, clientOf ClientFunc, tweak func(*metav1.ListOptions),
) dropin.Deferred {
	connect := func() cache.ListerWatcher {
		client := clientOf()
		if lending, isDirect := LendingCopy(client); isDirect {
			return dropin.Direct{ListerWatcherWithContext: ListWatch(func() any { return lending }, tweak)}
		}

		// The advice to use a real client is of no use in a unit test. A fake clientset is
		// recognized by declaring that it cannot stream lists.
		if isFake := watchlist.DoesClientNotSupportWatchListSemantics(clientset); !isFake {
			LogIndirect(client)
		}
		return cache.ToListWatcherWithWatchListSemantics(ListWatch(clientOf, tweak), clientset)
	}
	return dropin.Deferred{Make: connect, Resource: resource}
}

// ListWatch returns a cache.ListWatch that asks for the client of each request, and
// applies tweak to its options. tweak may be nil.
func ListWatch(clientOf ClientFunc, tweak func(*metav1.ListOptions)) *cache.ListWatch {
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
			return callList(ctx, clientOf(), o)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (apiwatch.Interface, error) {
			tweak(&o)
			return clientOf().(watcher).Watch(ctx, o)
		},
	}
}

func callList(ctx context.Context, client any, o metav1.ListOptions) (runtime.Object, error) {
	// With a name that is not a constant, the linker would keep all methods of the program.
	method := reflect.ValueOf(client).MethodByName("List")
	results := method.Call([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(o)})
	list, _ := reflect.TypeAssert[runtime.Object](results[0])
	err, _ := reflect.TypeAssert[error](results[1])
	return list, err
}

// ItemTypeOf returns T if list points to a struct whose field Items is a []T or
// a []*T. Otherwise it returns nil.
func ItemTypeOf(list reflect.Type) reflect.Type {
	if list.Kind() != reflect.Pointer || list.Elem().Kind() != reflect.Struct {
		return nil
	}
	items, exists := list.Elem().FieldByName("Items")
	if !exists || items.Type.Kind() != reflect.Slice {
		return nil
	}

	item := items.Type.Elem()
	if item.Kind() == reflect.Pointer {
		return item.Elem()
	}
	return item
}

// LogIndirect tells the user that the informer of a client lacks
// read-your-writes and the low peak, because the client is not direct: see
// LendingCopy.
func LogIndirect(client any) {
	const message = "A list can need more memory than in client-go, and ReadYourWrites has no effect; " +
		"to avoid both, use a dynamic client, a metadata client " +
		"or one of client-gen 0.31 or later, without a wrapper"
	klog.Background().Info(message, "client", fmt.Sprintf("%T", client))
}
