package dropin

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// A watch error handler takes one of client-go's Reflectors as an argument, and may
// ask it for its type and its last version. For example, a handler may end the
// process unless that version shows that the informer has synced. So each informer
// has a dummy Reflector, which sends no requests and holds no objects.

// newDummyReflector returns the Reflector for an informer. description may be "".
func newDummyReflector(i *SharedIndexInformer, description string) *cache.Reflector {
	store := cache.NewStore(cache.MetaNamespaceKeyFunc)

	// Its log would claim that the program's client does not support streaming lists.
	options := cache.ReflectorOptions{Name: "hark", TypeDescription: description, Logger: &klog.Logger{}}
	return cache.NewReflectorWithOptions(emptySource{i}, i.example, store, options)
}

// updateVersion gives a dummy Reflector the version of its informer. A Reflector has
// no setter for that, but takes the version of each list.
func updateVersion(ctx context.Context, dummy *cache.Reflector) {
	silent := klog.NewContext(ctx, klog.Logger{})
	_ = dummy.ListAndWatchWithContext(silent) // it ends with the error of Watch
}

// emptySource is a cache.ListerWatcher that has only the version of an informer.
type emptySource struct{ informer *SharedIndexInformer }

func (s emptySource) List(metav1.ListOptions) (runtime.Object, error) {
	return &metav1.List{ResourceVersion: s.informer.LastSyncResourceVersion()}, nil
}

func (emptySource) Watch(metav1.ListOptions) (apiwatch.Interface, error) {
	return nil, errors.ErrUnsupported
}

func (emptySource) IsWatchListSemanticsUnSupported() bool { return true }
