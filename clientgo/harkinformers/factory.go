// Package harkinformers puts Hark's informers into client-go's informer factories,
// with one line for each:
//
//	factory = harkinformers.Wrap(factory)
//	dynamicFactory = harkinformers.WrapDynamic(dynamicFactory)
//	metadataFactory = harkinformers.WrapMetadata(metadataFactory)
//
// Your program sees the same objects and events as before, but its cache needs
// much less memory. Changes to a cached object, which client-go forbids, are lost.
// For step-by-step instructions, see
// https://github.com/gocampus/hark/blob/main/docs/start/client-go.md.
//
// This package is apart from package clientgo because it links the informers of
// all built-in kinds. For the generated factory of a CRD, call clientgo.Use.
package harkinformers

//go:generate go run ./internal/generate kinds_generated.go

import (
	"reflect"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/informers/internalinterfaces"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/dropin/adapter"
)

// Wrap returns a factory that makes Hark's informer wherever the given one would
// make client-go's, through the typed accessors or ForResource. The informers have
// the factory's client and options. Their listers find objects through an index of
// labels, and decode only those that match.
//
// Pass the result of one of client-go's constructors, and use only the result of
// Wrap from then on. Both share their informers, and whoever asks for a kind first
// decides which informer it gets. The client may be a fake, and is not touched
// before the start. It may come from clientgo.ReadYourWrites.
//
// These keep client-go's informer:
//
//   - informers that the program defines itself, through InformerFor or a
//     group's New(factory, namespace, tweak)
//   - Secrets, which hardly shrink, and ComponentStatuses, which cannot be watched
//   - alpha and beta versions, and kinds that are newer than this package
//
// If Wrap cannot read the factory's options, as with a wrapper type of yours, it
// logs that once and returns the factory as it is.
func Wrap(factory informers.SharedInformerFactory) informers.SharedInformerFactory {
	if _, isWrapped := factory.(*wrappedFactory); isWrapped {
		return factory
	}

	f := &wrappedFactory{SharedInformerFactory: factory}
	if !f.readOptions() || !adapter.CanCopyClients() {
		logUnreadable(factory)
		return factory
	}
	return f
}

func logUnreadable(factory any) {
	adapter.LogInactive(factory, "it cannot read the options of the factory or its client; "+
		"wrap the result of client-go's constructor, or upgrade Hark")
}

// wrappedFactory overrides ForResource and the accessors of groups. The embedded
// factory holds, configures, starts and stops all informers.
type wrappedFactory struct {
	informers.SharedInformerFactory

	namespace        string
	tweakListOptions internalinterfaces.TweakListOptionsFunc
}

// readOptions copies the options that the embedded factory keeps private. It fails
// for any other type than client-go's, whose accessors might select other objects.
func (f *wrappedFactory) readOptions() bool {
	stock := f.SharedInformerFactory
	return reflect.TypeOf(stock) == reflect.TypeOf(informers.NewSharedInformerFactory(nil, 0)) &&
		adapter.ReadField(&f.namespace, stock, "namespace") &&
		adapter.ReadField(&f.tweakListOptions, stock, "tweakListOptions")
}

// ForResource implements informers.SharedInformerFactory.
func (f *wrappedFactory) ForResource(resource schema.GroupVersionResource) (informers.GenericInformer, error) {
	k := findKind(func(k kind) bool { return k.resource == resource })
	if k == nil {
		return f.SharedInformerFactory.ForResource(resource)
	}

	// The embedded factory then finds that informer, instead of making its own.
	f.informerOf(k)
	stock, err := f.SharedInformerFactory.ForResource(resource)
	if err != nil {
		return nil, err
	}
	return &genericInformer{GenericInformer: stock}, nil
}

// informerOf returns the informer of a kind, and adds Hark's if there is none yet.
func (f *wrappedFactory) informerOf(k *kind) cache.SharedIndexInformer {
	return f.InformerFor(k.example, func(c kubernetes.Interface, resync time.Duration) cache.SharedIndexInformer {
		clientOf := func() any { return k.clientOf(c, f.namespace) }
		lw := adapter.Source(c, k.resource, clientOf, f.tweakListOptions)
		informer := adapter.NewInformer(f.SharedInformerFactory, lw, k.example, resync)
		informer.AssumeSelectingListers()
		return informer
	})
}

// accessorFactory is the factory as its own accessors see it. They ask only for
// informers with the factory's namespace and selectors, so Hark's can take their
// place. A program's call of InformerFor never arrives here.
type accessorFactory struct{ *wrappedFactory }

// StockValue implements adapter.Wrapper.
func (f accessorFactory) StockValue() any { return f.SharedInformerFactory }

func (f accessorFactory) InformerFor(
	example runtime.Object, newStock internalinterfaces.NewInformerFunc,
) cache.SharedIndexInformer {
	goType := reflect.TypeOf(example)
	if k := findKind(func(k kind) bool { return reflect.TypeOf(k.example) == goType }); k != nil {
		return f.informerOf(k)
	}
	return f.wrappedFactory.InformerFor(example, newStock)
}
